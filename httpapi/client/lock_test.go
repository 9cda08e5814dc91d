package client_test

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"holt/httpapi/apitest"
	"holt/httpapi/client"
	"holt/httpapi/client/clienttest"
	"holt/httpapi/wire"
	"holt/internal/base/background"
	"holt/raftfsm/acl"
	"holt/raftfsm/znode"
	"holt/tests/testutil"
)

// A held lock's context stays active while keepalives succeed. Once they fail, it ends with session_expired at most one
// session timeout after the last successful one.
func TestLockContextEndsBeforeTheSessionCanExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newFakeSessionCluster()
		others := h.answer
		h.answer = func(host string, r *http.Request) (*http.Response, error) {
			switch {
			case r.Method == "POST" && strings.HasPrefix(r.URL.Path, "/v1/locks/"):
				return jsonOf(r, 200, `{"path":"/a/s17-lock-0000000000","held":true,"fencing_token":18,"expires_in_ms":6000,"position":0}`)
			case r.Method == "GET": // the poll of the queue entry, which never changes
				<-r.Context().Done()
				return nil, r.Context().Err()
			}
			return others(host, r)
		}
		s := opened(t, h)
		lock, err := s.Mutex("/a").Lock(t.Context())
		if err != nil || lock.Token != 18 {
			t.Fatalf("Lock() = %+v, %v, want token 18", lock, err)
		}
		var lastRenewal time.Time
		h.renewals(func(_ string, r *http.Request) (*http.Response, error) {
			lastRenewal = time.Now()
			return renewed(r)
		})
		time.Sleep(time.Minute)
		if lock.Context().Err() != nil {
			t.Errorf("the lock was lost although keepalives succeed: %v", context.Cause(lock.Context()))
		}
		h.renewals(func(string, *http.Request) (*http.Response, error) { return nil, errReset })
		<-lock.Context().Done()
		if late := time.Since(lastRenewal) - s.Timeout; late > 0 || !errors.Is(context.Cause(lock.Context()), client.SessionExpired) {
			t.Errorf("the context ended %v after the timeout with %v, want no delay and session_expired", late, context.Cause(lock.Context()))
		}
	})
}

// After a failed TryLock, the client keeps trying to delete its lock queue entry despite no_leader or no_auth, and
// stops when the session is closed.
func TestRemovalOfAQueueEntryIsRetriedUntilTheSessionCloses(t *testing.T) {
	for status, code := range map[int]wire.Code{503: wire.NoLeader, 403: wire.NoAuth} {
		synctest.Test(t, func(t *testing.T) {
			const many = 1000
			var tries atomic.Int64
			h := newFakeSessionCluster()
			others := h.answer
			h.answer = func(host string, r *http.Request) (*http.Response, error) {
				switch {
				case !strings.HasPrefix(r.URL.Path, "/v1/locks/"):
					return others(host, r)
				case r.Method == "POST":
					return jsonOf(r, 202, `{"path":"/a/s17-lock-0000000001","held":false,"position":1}`)
				case tries.Add(1) >= many:
					return problemOf(r, 404, wire.NoNode, "")
				}
				return problemOf(r, status, code, "")
			}
			s := opened(t, h)
			if _, err := s.Mutex("/a").TryLock(t.Context()); !errors.Is(err, client.Locked) {
				t.Fatalf("%s: TryLock() = %v, want Locked", code, err)
			}
			time.Sleep(3 * time.Second)
			if err := s.Close(t.Context()); err != nil {
				t.Fatalf("%s: Close() during the retries = %v, want nil", code, err)
			}
			synctest.Wait()
			before := tries.Load()
			time.Sleep(time.Minute)
			if before < 2 || before >= many || tries.Load() != before {
				t.Errorf("%s: got %d attempts in 3s and %d after Close, want between 2 and %d, and then none", code, before, tries.Load()-before, many-1)
			}
		})
	}
}

func TestALockKeepsWaitingAfter423(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const entry = `"path":"/a/s17-lock-0000000001"`
		var polls atomic.Int64
		h := newFakeSessionCluster()
		others := h.answer
		h.answer = func(host string, r *http.Request) (*http.Response, error) {
			switch {
			case r.Method != "POST" || r.URL.Path != "/v1/locks/a":
				return others(host, r)
			case polls.Add(1) <= 3:
				return jsonOf(r, 423, `{"status":423,"code":"locked",`+entry+`,"held":false,"position":2}`)
			}
			return jsonOf(r, 200, `{`+entry+`,"held":true,"fencing_token":9,"expires_in_ms":6000}`)
		}
		s := opened(t, h)
		_, err := s.Lock(t.Context(), "/a", client.LockOptions{Try: true})
		if !errors.Is(err, client.Locked) || !strings.Contains(err.Error(), "ahead: 2") {
			t.Errorf("with Try, Lock() = %v, want Locked with the position 2", err)
		}
		if held, err := s.Lock(t.Context(), "/a", client.LockOptions{}); err != nil || held.Token != 9 {
			t.Errorf("Lock() = %+v, %v, want the token 9", held, err)
		}
	})
}

// queueLength returns the number of entries in the lock queue of /a.
func queueLength(s *clienttest.Server) int64 {
	n := s.State().Tree.Get(znode.MustPath("/a"))
	if n == nil {
		return 0
	}
	return int64(n.NumChildren())
}

// awaitQueueLength waits until the lock queue of /a has the given length.
func awaitQueueLength(t *testing.T, s *clienttest.Server, want int64) {
	t.Helper()
	var got int64
	poller := testutil.Poller{Timeout: time.Minute, Interval: time.Millisecond}
	if !poller.Until(func() bool { got = queueLength(s); return got == want }) {
		t.Fatalf("after %v, the lock queue has %d entries, want %d", poller.Timeout, got, want)
	}
}

// A failed TryLock and a cancelled Lock each delete their entry from the lock queue, where it would block all later
// waiters.
func TestAbandonedLockRequestLeavesTheQueue(t *testing.T) {
	s, c := serve(t)
	session, err := c.OpenSession(t.Context(), time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	defer session.Leave()
	m := session.Mutex("/a")
	if _, err := m.Lock(t.Context()); err != nil {
		t.Fatal(err)
	}
	if _, err := m.TryLock(t.Context()); !errors.Is(err, client.Locked) {
		t.Errorf("TryLock() of a held lock = %v, want %v", err, client.Locked)
	}
	awaitQueueLength(t, s, 1)
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() {
		_, err := m.Lock(ctx)
		ended <- err
	}()
	awaitQueueLength(t, s, 2)
	cancel()
	if err := <-ended; !errors.Is(err, context.Canceled) {
		t.Errorf("a cancelled Lock() = %v, want context.Canceled", err)
	}
	awaitQueueLength(t, s, 1)
}

func TestLockAndUnlockSurviveLostResponses(t *testing.T) {
	s, c := serve(t)
	session, err := c.OpenSession(t.Context(), time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	defer session.Leave()
	s.Lose(1)
	held, err := session.Mutex("/a").Lock(t.Context())
	if err != nil || queueLength(s) != 1 {
		t.Fatalf("Lock() = %v with %d queue entries, want nil and 1", err, queueLength(s))
	}
	s.Lose(1)
	if err := held.Unlock(t.Context()); err != nil || queueLength(s) != 0 {
		t.Errorf("Unlock() = %v with %d queue entries, want nil and 0", err, queueLength(s))
	}
}

func TestExclusiveLockWaitsForAllSharedHolders(t *testing.T) {
	s, c := serve(t)
	session, err := c.OpenSession(t.Context(), time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	defer session.Leave()
	for name, lock := range map[string]func(context.Context) (*client.Held, error){
		"readers": session.RWMutex("/a").RLock, "semaphore": session.Semaphore("/a", 2).Acquire,
	} {
		var held []*client.Held
		for range 2 {
			h, err := lock(t.Context())
			if err != nil {
				t.Fatalf("%s: acquiring a shared lock failed: %v, want it to succeed", name, err)
			}
			held = append(held, h)
		}
		exclusive := make(chan *client.Held)
		go func() {
			h, err := session.RWMutex("/a").Lock(t.Context())
			if err != nil {
				t.Errorf("%s: the exclusive Lock() = %v, want nil", name, err)
			}
			exclusive <- h
		}()
		awaitQueueLength(t, s, 3)
		for _, h := range held {
			select {
			case <-exclusive:
				t.Fatalf("%s: the exclusive lock was granted while a shared one was held", name)
			default:
			}
			if err := h.Unlock(t.Context()); err != nil {
				t.Errorf("%s: Unlock() of a shared lock = %v, want nil", name, err)
			}
		}
		if err := (<-exclusive).Unlock(t.Context()); err != nil {
			t.Errorf("%s: Unlock() of the exclusive lock = %v, want nil", name, err)
		}
		awaitQueueLength(t, s, 0)
	}
}

// A cancelled Lock deletes its queue entry in the background. Session.Close waits for that request for up to a second,
// and aborts it if it takes longer.
func TestSessionCloseWaitsUpToASecondForTheRemovalOfALockQueueEntry(t *testing.T) {
	for delay, wantAborted := range map[time.Duration]bool{100 * time.Millisecond: false, time.Hour: true} {
		synctest.Test(t, func(t *testing.T) {
			aborted := make(chan bool, 1)
			n := &network{answer: func(_ string, r *http.Request) (*http.Response, error) {
				w := httptest.NewRecorder()
				w.Header().Set("Holt-Zxid", "1")
				w.Header().Set("Content-Type", "application/json")
				switch r.Method + " " + r.URL.Path {
				case "POST /v1/sessions":
					w.WriteString(`{"id":"s","owner":"o","timeout_ms":60000}`)
				case "POST /v1/locks/a":
					<-r.Context().Done()
				case "DELETE /v1/locks/a":
					aborted <- !background.Sleep(r.Context(), delay)
				}
				if err := r.Context().Err(); err != nil {
					return nil, err
				}
				res := w.Result()
				res.Request = r
				return res, nil
			}}
			s, err := watching(t, n).OpenSession(t.Context(), time.Minute)
			if err != nil {
				t.Fatal(err)
			}
			ctx, cancel := context.WithCancel(t.Context())
			time.AfterFunc(time.Second, cancel)
			if _, err := s.Lock(ctx, "/a", client.LockOptions{}); !errors.Is(err, context.Canceled) {
				t.Fatalf("a removal that takes %v: Lock() = %v, want context.Canceled", delay, err)
			}
			synctest.Wait()
			began := time.Now()
			err = s.Close(t.Context())
			if took, want := time.Since(began), min(delay, time.Second); err != nil || took != want {
				t.Errorf("a removal that takes %v: Close() = %v after %v, want nil after %v", delay, err, took, want)
			}
			if got := <-aborted; got != wantAborted {
				t.Errorf("a removal that takes %v: aborted = %t, want %t", delay, got, wantAborted)
			}
		})
	}
}

func TestHeldErrReportsTheExpiryImmediatelyAfterAProcessPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, err := newMemCluster(t).connect(t, client.Config{Endpoints: []string{"a"}}).OpenSession(t.Context(), 0)
		if err != nil {
			t.Fatal(err)
		}
		defer s.Leave()
		lock, err := s.Mutex("/a").Lock(t.Context())
		if err != nil || lock.Err() != nil {
			t.Fatalf("Lock() = %+v, %v, want no error and a lock whose Err() is nil", lock, err)
		}
		synctest.Wait()
		client.SimulatePause(s, s.Timeout)
		if err := lock.Err(); !errors.Is(err, client.SessionExpired) || lock.Context().Err() == nil {
			t.Errorf("after a pause, Err() = %v and Context().Err() = %v, want both to report the loss", err, lock.Context().Err())
		}
	})
}

// If a lock holder's reads of its queue entry are rejected, the client logs one warning, slows to one read a minute per
// holder, and still notices the entry's deletion. Unless the very first read was denied by an ACL, it first retries at
// the normal rate for a minute.
func TestHolderThatMayNotReadItsEntryWarnsOnceAndAsksRarely(t *testing.T) {
	const (
		holders = 2
		warning = "lacks the read permission"
	)
	for _, tt := range []struct {
		name   string
		status int
		code   wire.Code
		from   time.Duration // when the rejections begin
		grace  time.Duration // how long the holder keeps its pace after that
	}{
		{"the first read is denied", 403, wire.NoAuth, 0, 0},
		{"the first read has a rejected login", 401, wire.AuthFailed, 0, time.Minute},
		{"the first long poll is denied", 403, wire.NoAuth, 5 * time.Second, time.Minute},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				var rejections atomic.Int64
				var deleted atomic.Bool
				h := newFakeSessionCluster()
				others := h.answer
				h.answer = func(host string, r *http.Request) (*http.Response, error) {
					switch {
					case r.Method == "POST" && strings.HasPrefix(r.URL.Path, "/v1/locks/"):
						return jsonOf(r, 200, `{"path":"/a/s17-lock-0000000000","held":true,"fencing_token":18,"position":0}`)
					case strings.HasSuffix(r.URL.Path, "/events"):
						return problemOf(r, 403, wire.NoAuth, "")
					case !strings.HasPrefix(r.URL.Path, "/v1/znodes/"):
						return others(host, r)
					case deleted.Load():
						return problemOf(r, 404, wire.NoNode, "")
					case time.Since(began) < tt.from && r.URL.Query().Get("wait") == "0s":
						return jsonOf(r, 304, "")
					}
					time.Sleep(tt.from - time.Since(began))
					rejections.Add(1)
					return problemOf(r, tt.status, tt.code, "")
				}
				var log testutil.Buffer
				c := connect(t, client.Config{Endpoints: []string{"a"}, HTTP: &http.Client{Transport: h}, Logger: slog.New(slog.NewTextHandler(&log, nil))})
				s, err := c.OpenSession(t.Context(), 6*time.Second)
				if err != nil {
					t.Fatal(err)
				}
				defer s.Leave()
				var held *client.Held
				for range holders {
					if held, err = s.Lock(t.Context(), "/a", client.LockOptions{}); err != nil {
						t.Fatal(err)
					}
				}

				time.Sleep(tt.from + tt.grace)
				warnedEarly := tt.grace > 0 && strings.Contains(log.String(), warning)
				if n := rejections.Load(); n < holders*int64(tt.grace/time.Second)/2 || warnedEarly {
					t.Errorf("the first %v had %d rejected reads and the log %q, want one a second and no warning", tt.grace, n, log.String())
				}
				time.Sleep(10 * time.Second)
				if n := strings.Count(log.String(), warning); n != 1 {
					t.Errorf("the client warned %d times, want once; the log is %q", n, log.String())
				}
				rejections.Store(0)
				time.Sleep(10 * time.Minute)
				if n, warnings := rejections.Load(), strings.Count(log.String(), warning); n != holders*10 || warnings != 1 {
					t.Errorf("ten more minutes had %d rejected reads and %d warnings in all, want %d and 1", n, warnings, holders*10)
				}
				deleted.Store(true)
				time.Sleep(time.Minute)
				if err := held.Err(); !errors.Is(err, client.NoNode) {
					t.Errorf("Err() = %v a minute after the queue entry was deleted, want %v", err, client.NoNode)
				}
			})
		})
	}
}

func TestLockHolderWithoutReadPermissionLearnsThatItsSessionWasKilled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := newMemCluster(t, func(c *apitest.Config) { c.Login.Super = acl.DigestOf("root", "root").Name })
		root := cluster.connect(t, client.Config{Endpoints: []string{"a"}, User: "root", Password: "root"})
		if _, err := root.SetPolicy(t.Context(), "/a", []wire.ACLEntry{{Scheme: "world", ID: "anyone", Perms: "cd"}}); err != nil {
			t.Fatal(err)
		}
		s, err := cluster.connect(t, client.Config{Endpoints: []string{"a"}}).OpenSession(t.Context(), 10*time.Minute)
		if err != nil {
			t.Fatal(err)
		}
		defer s.Leave()
		held, err := s.Lock(t.Context(), "/a", client.LockOptions{})
		if err != nil {
			t.Fatalf("Lock() without the read permission = %v, want nil", err)
		}
		time.Sleep(10 * time.Second)
		if err := root.KillSession(t.Context(), s.Owner); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		if err := held.Err(); !errors.Is(err, client.SessionExpired) {
			t.Errorf("Err() = %v a second after the kill, want %v", err, client.SessionExpired)
		}
	})
}

// The probes of a holder that may not read its entry write nothing, and leave the lock held until the entry is deleted.
func TestLockHolderWithoutReadPermissionLearnsThatItsEntryWasDeleted(t *testing.T) {
	for _, tt := range []struct {
		name          string
		initialPerms  string
		deletionAfter time.Duration
	}{
		{"soon", "cd", 2 * time.Second},
		{"between two denied reads", "cd", 57 * time.Second},
		{"after the permission was revoked", "crd", 40 * time.Second},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cluster := newMemCluster(t, func(c *apitest.Config) { c.Login.Super = acl.DigestOf("root", "root").Name })
				root := cluster.connect(t, client.Config{Endpoints: []string{"a"}, User: "root", Password: "root"})
				grant := func(perms string) {
					if _, err := root.SetPolicy(t.Context(), "/a", []wire.ACLEntry{{Scheme: "world", ID: "anyone", Perms: perms}}); err != nil {
						t.Fatal(err)
					}
				}
				grant(tt.initialPerms)
				s, err := cluster.connect(t, client.Config{Endpoints: []string{"a"}}).OpenSession(t.Context(), 10*time.Minute)
				if err != nil {
					t.Fatal(err)
				}
				defer s.Leave()
				held, err := s.Lock(t.Context(), "/a", client.LockOptions{})
				if err != nil {
					t.Fatal(err)
				}
				time.Sleep(tt.deletionAfter / 10)
				grant("cd")
				before := root.Zxid()
				time.Sleep(tt.deletionAfter * 9 / 10)
				if _, err := root.Stat(t.Context(), held.Path, client.Linearizable); err != nil || held.Err() != nil || root.Zxid() != before {
					t.Fatalf("before the deletion, Stat() = %v and Err() = %v at zxid %d; want nil and nil at %d", err, held.Err(), root.Zxid(), before)
				}
				if _, err := root.Delete(t.Context(), held.Path, client.Any()); err != nil {
					t.Fatal(err)
				}
				time.Sleep(6 * time.Second)
				if err := held.Err(); !errors.Is(err, client.NoNode) {
					t.Errorf("Err() = %v six seconds after the deletion, want %v", err, client.NoNode)
				}
			})
		})
	}
}

// A transaction with CheckOp is applied only while its lock is held, even if a later entry has the same path.
func TestCheckOpFencesATransaction(t *testing.T) {
	_, c := serve(t)
	session, err := c.OpenSession(t.Context(), time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	defer session.Leave()
	held, err := session.Mutex("/a").Lock(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	write := func(data string) error {
		_, err := c.Txn(t.Context(), []wire.Op{held.CheckOp(), client.PutOp("/fenced", []byte(data), client.Making{})})
		return err
	}
	if err := write("held"); err != nil {
		t.Fatalf("Txn() under the lock = %v, want nil", err)
	}
	if _, err := c.Delete(t.Context(), held.Path, client.Any()); err != nil {
		t.Fatal(err)
	}
	if err := write("deleted"); !errors.Is(err, client.NoNode) {
		t.Errorf("Txn() after the entry was deleted = %v, want %v", err, client.NoNode)
	}
	if _, err := c.Create(t.Context(), held.Path, nil, client.Persistent); err != nil {
		t.Fatal(err)
	}
	if err := write("replaced"); !errors.Is(err, client.BadVersion) {
		t.Errorf("Txn() after the entry was replaced = %v, want %v", err, client.BadVersion)
	}
	if z, err := c.Get(t.Context(), "/fenced", client.Local); err != nil || string(z.Data) != "held" {
		t.Errorf("Get() = %+v, %v, want the data \"held\"", z, err)
	}
}
