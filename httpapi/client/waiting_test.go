package client_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"holt/httpapi"
	"holt/httpapi/apitest"
	"holt/httpapi/client"
	"holt/httpapi/client/recipes"
	"holt/httpapi/wire"
	"holt/tests/tier"
)

// waitRig has a session that holds the lock /lock and whose connections no fault affects, and a client under test.
type waitRig struct {
	*memCluster
	t            *testing.T
	holder       *client.Session
	held         *client.Held
	client       *client.Client
	session      *client.Session // of client; nil for calls that need none
	passwordFile string
}

// waitingCall blocks until waitRig.release has been called. It returns nil if it noticed the release.
type waitingCall struct {
	name       string
	useSession bool
	wait       func(ctx context.Context, r *waitRig) error
}

func waitingCalls() []waitingCall {
	calls := []waitingCall{
		{"Lock", true, func(ctx context.Context, r *waitRig) error {
			_, err := r.session.Mutex("/lock").Lock(ctx)
			return err
		}},
		{"Campaign", true, func(ctx context.Context, r *waitRig) error {
			_, err := r.session.Election("/lock").Campaign(ctx, nil)
			return err
		}},
		{"Events", true, func(ctx context.Context, r *waitRig) error {
			if _, err := r.session.SetWatch(ctx, "/new", client.WatchExists); err != nil {
				return err
			}
			for m, err := range r.session.Events(ctx, 0) {
				if err != nil || m.Kind == client.Changed {
					return err
				}
			}
			return errors.New("the stream ended")
		}},
	}
	for name, wait := range map[string]func(context.Context, *waitRig) error{
		"Await": func(ctx context.Context, r *waitRig) error {
			_, err := r.client.Await(ctx, "/new", "", time.Hour)
			return err
		},
		"AwaitChildren": func(ctx context.Context, r *waitRig) error {
			_, err := r.client.AwaitChildren(ctx, "/new", client.ChildrenQuery{}, "", time.Hour)
			return err
		},
		"Watch": func(ctx context.Context, r *waitRig) error {
			for m, err := range r.client.Watch(ctx, client.WatchOptions{Paths: []string{"/new"}}) {
				if err != nil || m.Kind == client.Changed {
					return err
				}
			}
			return errors.New("the stream ended")
		},
		"Leaders": func(ctx context.Context, r *waitRig) error {
			for leader, err := range r.client.Leaders(ctx, "/lock") {
				if err != nil || leader.Path == "" {
					return err
				}
			}
			return errors.New("the stream ended")
		},
	} {
		calls = append(calls, waitingCall{name, false, wait}, waitingCall{name + " in a session", true, wait})
	}
	return calls
}

// must returns v. It panics on an error, which fails the test.
func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// newWaitRig connects the client under test to the given members. A sessionTimeout of zero opens no session.
func newWaitRig(t *testing.T, sessionTimeout time.Duration, members ...string) *waitRig {
	r := &waitRig{memCluster: newMemCluster(t), t: t, passwordFile: filepath.Join(t.TempDir(), "password")}
	r.savePassword("old")
	r.holder = must(r.connect(t, client.Config{Endpoints: []string{"c"}}).OpenSession(t.Context(), time.Minute))
	t.Cleanup(r.holder.Leave)
	r.held = must(r.holder.Mutex("/lock").Lock(t.Context()))
	r.client = r.connect(t, client.Config{Endpoints: members, Unreachable: 2 * time.Second, User: "bob", PasswordFile: r.passwordFile})
	if sessionTimeout > 0 {
		r.session = must(r.client.OpenSession(t.Context(), sessionTimeout))
		t.Cleanup(r.session.Leave)
		r.client = r.session.Client()
	}
	return r
}

func (r *waitRig) savePassword(password string) {
	if err := os.WriteFile(r.passwordFile, []byte(password+"\n"), 0o600); err != nil {
		r.t.Fatal(err)
	}
}

// release ends the wait of every waitingCall.
func (r *waitRig) release() {
	must(r.holder.Client().Put(r.t.Context(), "/new", nil, client.Any()))
	if err := r.held.Unlock(r.t.Context()); err != nil {
		r.t.Fatal(err)
	}
}

// forEachWaitingCall starts every waiting call in its own rig and runs the scenario. done delivers the call's result.
func forEachWaitingCall(t *testing.T, sessionTimeout time.Duration, members []string, scenario func(r *waitRig, done <-chan error)) {
	for _, call := range waitingCalls() {
		t.Run(call.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				timeout := sessionTimeout
				if !call.useSession {
					timeout = 0
				}
				r, done := newWaitRig(t, timeout, members...), make(chan error, 1)
				go func() { done <- call.wait(t.Context(), r) }()
				scenario(r, done)
			})
		})
	}
}

// expect checks that the waiting call ends within limit with the wanted error, which may be nil.
func (r *waitRig) expect(done <-chan error, limit time.Duration, want error) {
	r.t.Helper()
	select {
	case err := <-done:
		if !errors.Is(err, want) {
			r.t.Errorf("the call returned %v, want %v", err, want)
		}
	case <-time.After(limit):
		r.t.Errorf("the call did not return within %v, want it to return %v", limit, want)
	}
}

// Each blocking call moves from a frozen member to another one and completes within DefaultSilenceTimeout, or within a
// third of its session's timeout.
func TestWaitersLeaveAFrozenMember(t *testing.T) {
	for _, after := range []time.Duration{100 * time.Millisecond, 4501 * time.Millisecond, 29 * time.Second, 95 * time.Second} {
		forEachWaitingCall(t, 6*time.Second, []string{"a", "b"}, func(r *waitRig, done <-chan error) {
			r.t.Logf("the member freezes after %v", after)
			time.Sleep(after)
			r.members["a"].frozen.Store(true)
			r.release()
			limit := client.DefaultSilenceTimeout
			if r.session != nil {
				limit = r.session.Timeout / 3
			}
			r.expect(done, limit, nil)
		})
	}
}

// A watch moves to another member as soon as its stream has been silent for 20 s, without relying on health checks. Behind
// a balancer, those can succeed while the stream's member is frozen.
func TestSilentStreamReconnectsWithoutAPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := newMemCluster(t)
		c := cluster.connect(t, client.Config{Endpoints: []string{"a", "b"}, SilenceTimeout: time.Hour})
		go listen(t.Context(), c, client.WatchOptions{Paths: []string{"/a"}}, 100)
		synctest.Wait()
		cluster.members["a"].frozen.Store(true)
		time.Sleep(20 * time.Second)
		synctest.Wait()
		if n := cluster.members["b"].waiting.Load(); n != 1 {
			t.Errorf("the other member has %d streams, want 1", n)
		}
	})
}

// Blocking calls, such as Lock, Await and Watch, keep waiting for two minutes after their member freezes, and return as
// soon as the awaited change happens.
func TestWaitersKeepWaitingAfterAFailover(t *testing.T) {
	forEachWaitingCall(t, 6*time.Second, []string{"a", "b"}, func(r *waitRig, done <-chan error) {
		time.Sleep(25 * time.Second)
		r.members["a"].frozen.Store(true)
		time.Sleep(2 * time.Minute)
		if len(done) > 0 {
			r.t.Fatalf("the call returned %v before the awaited change, want it to keep waiting", <-done)
		}
		r.release()
		r.expect(done, time.Millisecond, nil)
	})
}

// Blocking calls, such as Lock, Await and Watch, complete after their only member has been down for 45 s.
func TestWaitersSurviveARestart(t *testing.T) {
	for _, after := range []time.Duration{time.Second, 29 * time.Second} {
		forEachWaitingCall(t, time.Minute, []string{"a"}, func(r *waitRig, done <-chan error) {
			r.t.Logf("the member stops after %v", after)
			time.Sleep(after)
			r.members["a"].stop()
			time.Sleep(45 * time.Second) // longer than Config.Timeout, but the session survives it
			r.members["a"].down.Store(false)
			r.release()
			r.expect(done, 7*time.Second, nil) // A member asks streams to pause for up to 5 s, plus jitter.
		})
	}
}

// Blocking calls, such as Lock, Await and Watch, complete after a password change, whether the member or the client's
// password file changes first.
func TestWaitersSurviveAPasswordRotation(t *testing.T) {
	for _, memberFirst := range []bool{true, false} {
		forEachWaitingCall(t, 30*time.Second, []string{"a", "b"}, func(r *waitRig, done <-chan error) {
			r.t.Logf("the member's password changes first: %t", memberFirst)
			steps := []func(){func() { r.savePassword("new") }, func() { r.password.Store("new") }}
			if memberFirst {
				steps[0], steps[1] = steps[1], steps[0]
			}
			for _, step := range steps {
				time.Sleep(8 * time.Second)
				step()
				r.members["a"].breakConnections()
				r.members["b"].breakConnections()
			}
			time.Sleep(time.Minute)
			r.release()
			r.expect(done, time.Millisecond, nil)
		})
	}
}

func TestBlockingCallsFailAfterTheirPasswordIsRevoked(t *testing.T) {
	forEachWaitingCall(t, 6*time.Second, []string{"a"}, func(r *waitRig, done <-chan error) {
		time.Sleep(time.Second)
		r.password.Store("new")
		r.members["a"].breakConnections()
		select {
		case err := <-done:
			if !errors.Is(err, client.AuthFailed) && !errors.Is(err, client.SessionExpired) {
				r.t.Errorf("the call returned %v, want auth_failed or session_expired", err)
			}
		case <-time.After(time.Minute):
			r.t.Errorf("the call is still waiting a minute after the password changed, want auth_failed or session_expired")
		}
	})
}

func TestAwaitFailsQuicklyIfItStartsWithAWrongPasswordOrAStoppedMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newWaitRig(t, 0, "a")
		r.password.Store("other")
		start := time.Now()
		if _, err := r.client.Await(t.Context(), "/new", "", time.Hour); !errors.Is(err, client.AuthFailed) {
			t.Errorf("with a wrong password, Await() = %v, want auth_failed", err)
		}
		r.members["a"].stop()
		if _, err := r.client.Await(t.Context(), "/new", "", time.Hour); !errors.Is(err, client.Unreachable) {
			t.Errorf("with the member stopped, Await() = %v, want Unreachable", err)
		}
		if took := time.Since(start); took > 4*time.Second {
			t.Errorf("the two calls took %v, want at most 4s", took)
		}
	})
}

// Await with a limit of 20 s returns no_node after exactly 20 s, although its member freezes during the wait.
func TestAFailoverDoesNotExtendAWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newWaitRig(t, 0, "a", "b")
		time.AfterFunc(5*time.Second, func() { r.members["a"].frozen.Store(true) })
		start := time.Now()
		if _, err := r.client.Await(t.Context(), "/new", "", 20*time.Second); !errors.Is(err, client.NoNode) || time.Since(start) != 20*time.Second {
			t.Errorf("after %v, Await() = %v, want no_node after 20s", time.Since(start), err)
		}
	})
}

// Blocking calls stay at a member that fails its readiness check while the other member fails it too, and move once the
// other member is ready.
func TestWaitersLeaveAnIsolatedMemberOnlyForAReadyOne(t *testing.T) {
	forEachWaitingCall(t, 6*time.Second, []string{"a", "b"}, func(r *waitRig, done <-chan error) {
		a, b := r.members["a"], r.members["b"]
		a.isolated.Store(true)
		b.isolated.Store(true)
		time.Sleep(12 * time.Second)
		synctest.Wait()
		if a.waiting.Load() != 1 || b.waiting.Load() != 0 {
			r.t.Errorf("with no member ready, %d calls wait at member a and %d at b, want 1 and 0", a.waiting.Load(), b.waiting.Load())
		}
		b.isolated.Store(false)
		time.Sleep(client.DefaultSilenceTimeout / 2)
		synctest.Wait()
		if a.waiting.Load() != 0 || b.waiting.Load() != 1 {
			r.t.Errorf("with b ready, %d calls wait at member a and %d at b, want 0 and 1", a.waiting.Load(), b.waiting.Load())
		}
		r.release()
		r.expect(done, time.Millisecond, nil)
	})
}

// 2,000 concurrent Await calls cause only four health checks in 20 s. After a failover has completed the calls, the new
// member gets no health checks.
func TestWaitersShareTheirHealthChecks(t *testing.T) {
	tier.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		r := newWaitRig(t, 0, "a", "b")
		var waiters sync.WaitGroup
		for range 2000 {
			waiters.Go(func() {
				if _, err := r.client.Await(t.Context(), "/new", "", time.Hour); err != nil {
					t.Errorf("Await() = %v, want nil", err)
				}
			})
		}
		time.Sleep(20 * time.Second)
		if probes := r.members["a"].probes.Load(); probes != 4 {
			t.Errorf("%d health checks in 20 s, want 4", probes)
		}
		r.members["a"].frozen.Store(true)
		r.release()
		waiters.Wait()
		time.Sleep(time.Minute)
		if probes := r.members["b"].probes.Load(); probes != 0 {
			t.Errorf("%d health checks after the last wait ended, want 0", probes)
		}
	})
}

// A write whose response is lost during a password change returns an unknown outcome and is applied once. Later writes use
// the new password. Members scope idempotency keys by password, so a retry with the new password would create a second
// znode.
func TestARotationNeitherRepeatsNorFailsAnUnknownWrite(t *testing.T) {
	for name, write := range map[string]func(context.Context, *client.Client) error{
		"Create": func(ctx context.Context, c *client.Client) error {
			_, err := c.Create(ctx, "/job-", nil, client.PersistentSequential)
			return err
		},
		"Pipeline": func(ctx context.Context, c *client.Client) error {
			p := c.Pipeline(ctx)
			defer p.Close()
			must(0, p.Send(wire.PipelineLine{Op: wire.Op{Op: "create", Path: "/job-", Mode: "persistent_sequential"}}))
			p.CloseSend()
			_, err := p.Receive()
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newWaitRig(t, 0, "http://a") // With a scheme, the write is the first request.
				r.members["a"].frozen.Store(true)
				r.members["a"].loseResponse.Store(new(func() {
					r.password.Store("new")
					r.savePassword("new")
					r.members["a"].breakConnections()
					r.members["a"].frozen.Store(false)
				}))
				if err := write(t.Context(), r.client); !errors.Is(err, client.OutcomeUnknown) {
					t.Errorf("the interrupted write returned %v, want an unknown outcome", err)
				}
				r.password.Store("newer")
				r.savePassword("newer")
				if err := write(t.Context(), r.client); err != nil {
					t.Errorf("the first write after another rotation returned %v, want nil", err)
				}
				if root := must(r.client.Children(t.Context(), "/", client.ChildrenQuery{})); len(root.Children) != 3 {
					t.Errorf("children %v, want the lock and two jobs", root.Children)
				}
			})
		})
	}
}

func TestAWatchWarnsOnceAboutALongOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster, log := newMemCluster(t), new(strings.Builder)
		c := cluster.connect(t, client.Config{Endpoints: []string{"a"}, Logger: slog.New(slog.NewTextHandler(log, nil))})
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
		defer cancel()
		time.AfterFunc(time.Second, cluster.members["a"].stop)
		_, _ = listen(ctx, c, client.WatchOptions{Paths: []string{"/a"}}, 2)
		if strings.Count(log.String(), "level=WARN") != 1 || !strings.Contains(log.String(), "connection refused") {
			t.Errorf("logged %q, want one warning about the refused connection", log)
		}
	})
}

// After every member has been replaced, the client still reaches the cluster only if DiscoverMembers is set.
func TestDiscoveryFollowsTheMembers(t *testing.T) {
	for _, discover := range []bool{true, false} {
		t.Run(fmt.Sprint(discover), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cluster := newMemCluster(t)
				c := cluster.connect(t, client.Config{Endpoints: []string{"a"}, DiscoverMembers: discover})
				go c.Await(t.Context(), "/new", "", time.Hour) // The client does nothing but wait.
				for _, step := range [][2]string{{"a", "b"}, {"b", "c"}} {
					cluster.node.Fail(apitest.Faults{Others: []httpapi.Member{{ID: step[1], URL: "http://" + step[1]}}})
					time.Sleep(2 * client.DiscoveryInterval)
					cluster.members[step[0]].stop()
				}
				if _, err := c.Sync(t.Context()); (err == nil) != discover {
					t.Errorf("after every member was replaced, Sync() = %v, want success = %t", err, discover)
				}
			})
		})
	}
}

func TestBarrierWaitOutlastsALongOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := newMemCluster(t)
		barrier := recipes.NewBarrier(cluster.connect(t, client.Config{Endpoints: []string{"a"}}), "/barrier")
		if err := barrier.Raise(t.Context()); err != nil {
			t.Fatal(err)
		}
		waited := make(chan error, 1)
		go func() { waited <- barrier.Wait(t.Context()) }()
		time.Sleep(time.Minute)
		cluster.members["a"].stop()
		time.Sleep(20 * time.Minute)
		if len(waited) > 0 {
			t.Fatalf("Wait() = %v while the barrier was raised, want it to keep waiting", <-waited)
		}
		cluster.members["a"].down.Store(false)
		if err := barrier.Lift(t.Context()); err != nil {
			t.Fatalf("after the outage, Lift() = %v, want nil", err)
		}
		if err := <-waited; err != nil {
			t.Errorf("Wait() = %v, want success", err)
		}
	})
}
