package client_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"holt/httpapi/apitest"
	"holt/httpapi/client"
	"holt/httpapi/wire"
)

// leaseServer is a fake cluster that opens any number of sessions and records their renewals.
type leaseServer struct {
	network
	t      *testing.T
	client *client.Client

	// onRenewal runs before a renewal is processed. It may block, and a result that is not nil replaces the response.
	onRenewal func(host string, r *http.Request, ids []string) (*http.Response, error)

	mu       sync.Mutex // guards the fields below
	timeouts map[string]time.Duration
	killed   map[string]bool
	requests []int // the number of sessions in each renewal request
}

func newLeaseServer(t *testing.T) *leaseServer {
	s := &leaseServer{t: t, timeouts: map[string]time.Duration{}, killed: map[string]bool{}}
	s.answer = s.serve
	s.client = connect(t, client.Config{Endpoints: []string{"a", "b", "c"}, HTTP: &http.Client{Transport: s}})
	return s
}

func (s *leaseServer) serve(host string, r *http.Request) (*http.Response, error) {
	if r.URL.Path == "/v1/sessions" {
		s.mu.Lock()
		defer s.mu.Unlock()
		id := fmt.Sprint("id", len(s.timeouts))
		s.timeouts[id] = must(time.ParseDuration(r.URL.Query().Get("timeout")))
		return jsonOf(r, 201, fmt.Sprintf(`{"id":%q,"owner":"s1","timeout_ms":%d}`, id, s.timeouts[id].Milliseconds()))
	}
	var ids []string
	bulk := r.URL.Path == "/v1/keepalive"
	if !bulk {
		ids = strings.Split(r.URL.Path, "/")[3:4]
	} else if err := json.NewDecoder(r.Body).Decode(&ids); err != nil {
		return nil, err
	}
	s.mu.Lock()
	s.requests = append(s.requests, len(ids))
	s.mu.Unlock()
	if s.onRenewal != nil {
		if res, err := s.onRenewal(host, r, ids); res != nil || err != nil {
			return res, err
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	results := make([]wire.KeepaliveResult, len(ids))
	for i, id := range ids {
		ms := s.timeouts[id].Milliseconds()
		results[i] = wire.KeepaliveResult{ID: id, Kept: &wire.Kept{TimeoutMs: ms, ExpiresInMs: ms, NextKeepaliveMs: ms / 3}}
		if s.killed[id] {
			results[i] = wire.KeepaliveResult{ID: id, Code: wire.SessionExpired, Reason: "killed"}
		}
	}
	if bulk {
		return jsonOf(r, 200, string(must(json.Marshal(results))))
	}
	return jsonOf(r, 200, string(must(json.Marshal(results[0].Kept))))
}

// open opens n sessions at the same instant.
func (s *leaseServer) open(n int, timeout time.Duration) (sessions []*client.Session) {
	for range n {
		session := must(s.client.OpenSession(s.t.Context(), timeout))
		s.t.Cleanup(session.Leave)
		sessions = append(sessions, session)
	}
	return sessions
}

// requestsDuring lets time pass, and returns the sizes of the renewal requests that were sent meanwhile.
func (s *leaseServer) requestsDuring(d time.Duration) string {
	time.Sleep(d)
	synctest.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	sizes := fmt.Sprint(s.requests)
	s.requests = nil
	return sizes
}

func (s *leaseServer) requireRequests(d time.Duration, want string) {
	s.t.Helper()
	if got := s.requestsDuring(d); got != want {
		s.t.Errorf("the numbers of sessions in the keepalive requests within %v were %s, want %s", d, got, want)
	}
}

func (s *leaseServer) requireAlive(sessions []*client.Session) {
	s.t.Helper()
	for i, session := range sessions {
		if err := session.Err(); err != nil {
			s.t.Fatalf("Err() of session %d = %v, want the session to be alive", i, err)
		}
	}
}

func neverRespond(r *http.Request) (*http.Response, error) {
	<-r.Context().Done()
	return nil, r.Context().Err()
}

// A client that opens 100 sessions within a second renews all of them with one keepalive request per interval.
func TestSessionsOfAClientShareOneRenewal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newLeaseServer(t)
		var sessions []*client.Session
		for range 100 {
			sessions = append(sessions, s.open(1, 6*time.Second)...)
			time.Sleep(10 * time.Millisecond)
		}
		s.requireRequests(8*time.Second, "[100 100 100 100]")
		s.requireAlive(sessions)
	})
}

func TestKeepaliveBatchIsSplitAtTenThousandSessions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newLeaseServer(t)
		// After a response that takes no time, the first batch's sessions could be due soon enough to join the second batch too.
		s.onRenewal = func(string, *http.Request, []string) (*http.Response, error) {
			time.Sleep(time.Millisecond)
			return nil, nil
		}
		s.open(10_002, 6*time.Second)
		if got := s.requestsDuring(2 * time.Second); got != "[10000 2]" && got != "[2 10000]" {
			t.Errorf("the requests had %s sessions, want 10000 and 2", got)
		}
	})
}

// A session with a longer timeout joins the others' batch only when its own keepalive is nearly due.
func TestLongSessionJoinsOnlyWhenNearlyDue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newLeaseServer(t)
		sessions := append(s.open(2, 6*time.Second), s.open(1, 21*time.Second)...)
		s.requireRequests(12*time.Second, "[2 2 3 2 2 3]")
		s.requireAlive(sessions)
	})
}

// Two sessions with different timeouts share a keepalive request. When responses stop, each is lost exactly its own
// timeout after the last successful request was sent.
func TestBatchedSessionsAreLostAtTheirOwnDeadlines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, start := newLeaseServer(t), time.Now()
		s.onRenewal = func(_ string, r *http.Request, _ []string) (*http.Response, error) {
			if time.Since(start) > 2*time.Second {
				return neverRespond(r)
			}
			time.Sleep(time.Second) // The lease counts from the request, and not from this late response.
			return nil, nil
		}
		for _, session := range append(s.open(1, 6*time.Second), s.open(1, 9*time.Second)...) {
			<-session.Lost()
			if got, want := time.Since(start), 2*time.Second+session.Timeout; got != want {
				t.Errorf("the session of %v was lost after %v, want %v", session.Timeout, got, want)
			}
		}
	})
}

// If a batched keepalive reports one session as killed, that session is lost and later batches contain only the others.
func TestEndedSessionLeavesItsBatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newLeaseServer(t)
		s.killed["id0"] = true
		sessions := s.open(3, 6*time.Second)
		s.requireRequests(2*time.Second, "[3]")
		if e, ok := errors.AsType[*client.Error](sessions[0].Err()); !isLost(sessions[0]) || !ok || e.Problem.Reason != "killed" {
			t.Errorf("the killed session has Err() = %#v and lost = %t, want a loss with the reason killed", sessions[0].Err(), isLost(sessions[0]))
		}
		s.requireRequests(8*time.Second, "[2 2 2 2]")
		s.requireAlive(sessions[1:])
	})
}

// If every keepalive that names one session hangs, the client renews the sessions separately. Only that session is lost,
// and the others are batched again.
func TestSlowSessionDoesNotHoldUpItsBatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newLeaseServer(t)
		s.onRenewal = func(_ string, r *http.Request, ids []string) (*http.Response, error) {
			if slices.Contains(ids, "id0") {
				return neverRespond(r)
			}
			return nil, nil
		}
		sessions := s.open(3, 6*time.Second)
		s.requireRequests(3500*time.Millisecond, "[3 3 3 3 1 1 1]") // The unanswered batch has three copies.
		s.requestsDuring(2500 * time.Millisecond)
		if !isLost(sessions[0]) {
			t.Error("the session that was never renewed is not lost")
		}
		s.requireRequests(8*time.Second, "[2 2 2 2]")
		s.requireAlive(sessions[1:])
	})
}

// Sessions stay alive if their shared keepalive request hangs at two members, is throttled, or returns results for
// other sessions.
func TestSessionsSurviveFailedBatches(t *testing.T) {
	for name, fault := range map[string]func(host string, r *http.Request, ids []string) (*http.Response, error){
		"two members are frozen": func(host string, r *http.Request, _ []string) (*http.Response, error) {
			if host != "c" {
				return neverRespond(r)
			}
			return nil, nil
		},
		"batches are throttled": func(_ string, r *http.Request, ids []string) (*http.Response, error) {
			if len(ids) > 1 {
				return problemOf(r, 429, wire.Throttled, "")
			}
			return nil, nil
		},
		"the results are for other sessions": func(_ string, r *http.Request, ids []string) (*http.Response, error) {
			if len(ids) > 1 {
				return jsonOf(r, 200, `[{"id":"x","code":"session_expired"},{"id":"y","code":"session_expired"}]`)
			}
			return nil, nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newLeaseServer(t)
				s.onRenewal = fault
				sessions := s.open(2, 6*time.Second)
				time.Sleep(time.Minute)
				s.requireAlive(sessions)
			})
		})
	}
}

// Session.Leave returns immediately while a batched keepalive is in flight. The batch continues for the remaining
// sessions, and keepalives stop once all have left.
func TestLeavingDuringABatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newLeaseServer(t)
		s.onRenewal = func(_ string, r *http.Request, _ []string) (*http.Response, error) {
			select {
			case <-time.After(time.Second):
			case <-r.Context().Done():
			}
			return nil, r.Context().Err()
		}
		first := s.open(1, 6*time.Second)[0]
		time.Sleep(time.Second)
		others := s.open(2, 6*time.Second)
		s.requireRequests(1500*time.Millisecond, "[3 3]") // Each batch is slow enough to get two copies.
		start := time.Now()
		first.Leave() // It has started the batch, which must continue for the others.
		s.requireRequests(2*time.Second, "[3 2 2]")
		others[0].Leave()
		others[1].Leave()
		if waited := time.Since(start) - 2*time.Second; waited != 0 {
			t.Errorf("Leave() took %v, want 0", waited)
		}
		s.requireRequests(time.Minute, "[]")
	})
}

// Three sessions share their keepalives. One is killed, and the member that they use stops responding. A minute later,
// only the killed session is lost.
func TestBatchedKeepalivesSurviveAFrozenMemberAndReportAKill(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := newMemCluster(t)
		c := cluster.connect(t, client.Config{Endpoints: []string{"a", "b", "c"}})
		var sessions []*client.Session
		for range 3 {
			session := must(c.OpenSession(t.Context(), 6*time.Second))
			defer session.Leave()
			sessions = append(sessions, session)
		}
		if err := c.KillSession(t.Context(), sessions[0].Owner); err != nil {
			t.Fatal(err)
		}
		cluster.members["a"].frozen.Store(true)
		time.Sleep(time.Minute)
		if !isLost(sessions[0]) || sessions[1].Err() != nil || sessions[2].Err() != nil {
			t.Errorf("the sessions report %v, %v and %v, and lost = %t for the first; want only the first to be lost",
				sessions[0].Err(), sessions[1].Err(), sessions[2].Err(), isLost(sessions[0]))
		}
	})
}

// A killed session and one that a restore has ended both report the reason "killed", but IsOutage is true only for the
// latter.
func TestARestoreIsDistinguishedFromAKill(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := func(_ any, err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		cluster, ctx := newMemCluster(t), t.Context()
		c := cluster.connect(t, client.Config{Endpoints: []string{"a"}})
		killed, err := c.OpenSession(ctx, time.Minute)
		must(killed, err)
		killed.Leave()
		restored, err := c.OpenSession(ctx, time.Minute)
		must(restored, err)
		restored.Leave()
		before, err := cluster.node.State()
		must(before, err)
		must(nil, c.KillSession(ctx, killed.Owner))
		for _, situation := range []string{"after a restore", "after a second restore", "on a lagging member"} {
			must(cluster.node.Restore(ctx, before, true))
			if situation == "on a lagging member" {
				cluster.node.Fail(apitest.Faults{Old: before})
			}
			for _, s := range []*client.Session{killed, restored} {
				renewals, err := c.Keepalive(ctx, s.ID)
				must(renewals, err)
				_, readErr := c.As(s.ID).Get(ctx, "/", client.Linearizable)
				for _, err := range []error{renewals[0].Err, readErr} {
					if e, ok := errors.AsType[*client.Error](err); !ok || e.Problem.Reason != "killed" || client.IsOutage(err) != (s == restored) {
						t.Errorf("%s: a call in the ended session %s returned %v (%#v) with IsOutage() = %t, want the reason killed and %t",
							situation, s.Owner, err, e, client.IsOutage(err), s == restored)
					}
				}
			}
		}
	})
}
