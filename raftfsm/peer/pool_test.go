package peer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"holt/internal/base/background"
	"holt/raftfsm/peer/peertest"
	"holt/tests/testutil"
)

// pool is a pool that the test closes, before the members it uses.
func pool(t *testing.T, m *Mux, cfg PoolConfig) *Pool {
	t.Helper()
	p := NewPool(m, cfg)
	t.Cleanup(func() { p.Close() })
	return p
}

func TestAPoolReusesOneConnectionForAMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := peertest.New()
		p := pool(t, member(t, n, "birch", nil), PoolConfig{})
		if c, ok := p.Try(at("ash")); ok {
			t.Errorf("Try() = %v before the member started, want no connection", c)
		}
		synctest.Wait()
		member(t, n, "ash", echoRoutes())
		first, err := p.Get(t.Context(), at("ash"))
		if err != nil {
			t.Fatalf("Get() after the member started = %v, want a connection", err)
		}
		for range 10 {
			if c, err := p.Get(t.Context(), at("ash")); c != first || err != nil {
				t.Errorf("a repeated Get() = %p, %v, want the first connection %p", c, err, first)
			}
		}
		if c, ok := p.Try(at("ash")); !ok || c != first {
			t.Errorf("Try() = %p, %t, want the first connection %p", c, ok, first)
		}
		if n.Conns() != 1 {
			t.Errorf("after repeated Get() calls, %d connections are open, want 1", n.Conns())
		}
	})
}

func TestAPoolWarnsAboutAMemberThatIsNotServingOnlyAfterAGracePeriod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, logged := peertest.New(), new(testutil.Buffer)
		start := func(name string) *Mux {
			cfg := configOf(t, n, name)
			cfg.Logger = slog.New(slog.NewTextHandler(logged, &slog.HandlerOptions{Level: slog.LevelWarn}))
			return listen(t, cfg)
		}
		start("ash") // It listens, but does not serve yet.
		pool(t, start("birch"), PoolConfig{}).Try(at("ash"))
		time.Sleep(startGrace / 2)
		if got := logged.String(); got != "" {
			t.Errorf("the pool logged warnings during the grace period, want none:\n%s", got)
		}
		time.Sleep(startGrace)
		if got := logged.String(); !strings.Contains(got, "ash cannot be reached") {
			t.Errorf("the pool logged %q, want a warning once the member is overdue", got)
		}
	})
}

// When a member is killed, the pool calls OnDown once, Refused is true for the member's address, and Get waits until
// its context expires. After the member restarts, Get returns a new, working connection within BackoffMax.
func TestPoolReportsALostConnectionAndRedials(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := peertest.New()
		ash := member(t, n, "ash", echoRoutes())
		var birch *Mux
		downs := make(chan Target, 10)
		dead := make(chan bool, 10)
		birch = member(t, n, "birch", nil)
		p := pool(t, birch, PoolConfig{OnDown: func(to Target) {
			downs <- to
			dead <- birch.Refused(context.Background(), to.Addr)
		}})
		old, err := p.Get(t.Context(), at("ash"))
		if err != nil {
			t.Fatal(err)
		}
		n.Kill("ash")
		ash.Close()
		if to := <-downs; to != at("ash") {
			t.Errorf("OnDown was called for %v, want ash", to)
		}
		if !<-dead {
			t.Error("Refused() = false for the killed member, want true")
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if _, err := p.Get(ctx, at("ash")); !errors.Is(err, context.DeadlineExceeded) || !errors.Is(err, ErrNotSent) {
			t.Errorf("Get() while the member is down = %v, want DeadlineExceeded and ErrNotSent", err)
		}

		member(t, n, "ash", echoRoutes())
		start := time.Now()
		c, err := p.Get(t.Context(), at("ash"))
		if err != nil || c == old {
			t.Fatalf("Get() after the restart: same connection = %v, error %v, want a new connection", c == old, err)
		}
		if took := time.Since(start); took > BackoffMax {
			t.Errorf("the pool redialed after %v, want at most %v", took, BackoffMax)
		}
		if _, err := c.Call(t.Context(), kindEcho, nil); err != nil {
			t.Errorf("Call() on the new connection failed: %v", err)
		}
		if len(downs) != 0 {
			t.Errorf("unexpected second OnDown call for %v", <-downs)
		}
	})
}

func TestAPoolRedialsWithExponentialBackoff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := peertest.New()
		cfg := configOf(t, n, "birch")
		var dials []time.Duration
		start := time.Now()
		inner := cfg.Dial
		cfg.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
			dials = append(dials, time.Since(start))
			return inner(ctx, network, addr)
		}
		p := pool(t, listen(t, cfg), PoolConfig{})
		p.Try(at("ash"))
		time.Sleep(10 * time.Second) // virtual
		p.Close()
		want := BackoffMin
		for i := 1; i < len(dials); i++ {
			if gap := dials[i] - dials[i-1]; gap < want/2 || gap > want {
				t.Errorf("dial %d came after %v, want %v to %v", i, gap, want/2, want)
			}
			want = min(2*want, BackoffMax)
		}
		if len(dials) < 20 || len(dials) > 50 {
			t.Errorf("%d dials in 10 s, want 20 to 50", len(dials))
		}
	})
}

// Pool.Drop closes the connection to a member, and neither reconnects nor calls OnDown. A Get that is waiting for a
// dropped member returns ErrClosed.
func TestDropClosesTheConnectionWithoutCallingOnDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := peertest.New()
		member(t, n, "ash", echoRoutes())
		var downs atomic.Int64
		p := pool(t, member(t, n, "birch", nil), PoolConfig{OnDown: func(Target) { downs.Add(1) }})
		c, err := p.Get(t.Context(), at("ash"))
		if err != nil {
			t.Fatal(err)
		}
		p.Drop(at("ash"))
		p.Drop(at("nobody"))
		<-c.Closed()
		time.Sleep(time.Minute) // virtual
		if n.Conns() != 0 || downs.Load() != 0 {
			t.Errorf("after Drop(), got %d connections and %d OnDown calls, want 0", n.Conns(), downs.Load())
		}
		waiting := make(chan error)
		go func() {
			_, err := p.Get(t.Context(), at("nobody"))
			waiting <- err
		}()
		synctest.Wait()
		p.Drop(at("nobody"))
		if err := <-waiting; !errors.Is(err, ErrClosed) {
			t.Errorf("a waiting Get() = %v after its target was dropped, want ErrClosed", err)
		}
	})
}

func TestAPoolLimitsItsTargetsAndFailsAfterClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := peertest.New()
		p := pool(t, member(t, n, "birch", nil), PoolConfig{})
		for i := range MaxTargets {
			p.Try(at(fmt.Sprint("m", i)))
		}
		if _, err := p.Get(t.Context(), at("ash")); !errors.Is(err, ErrTooManyTargets) {
			t.Errorf("Get() beyond the limit = %v, want ErrTooManyTargets", err)
		}
		p.Close()
		if _, err := p.Get(t.Context(), at("m1")); !errors.Is(err, ErrClosed) {
			t.Errorf("Get() after Close() = %v, want ErrClosed", err)
		}
		if _, ok := p.Try(at("m1")); ok {
			t.Error("Try() returned a connection after Close()")
		}
	})
}

func TestOnPushIdentifiesTheMemberThatSentTheMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := peertest.New()
		member(t, n, "ash", map[byte]Route{kindOrdered: {Ordered: true, Handler: func(ctx context.Context, from Peer, kind byte, p []byte) ([]byte, error) {
			return nil, from.Send(ctx, 7, p)
		}}})
		got := make(chan string, 1)
		p := pool(t, member(t, n, "birch", nil), PoolConfig{OnPush: func(from Target, kind byte, p []byte) {
			got <- fmt.Sprint(from, kind, string(p))
		}})
		c, err := p.Get(t.Context(), at("ash"))
		if err != nil {
			t.Fatal(err)
		}
		c.Send(t.Context(), kindOrdered, []byte("hi"))
		if s := <-got; s != "ash@ash:7 7hi" {
			t.Errorf("OnPush received %q, want \"ash@ash:7 7hi\"", s)
		}
	})
}

// Refused is false while a port has a listener, and closes its probe connection without sending data. It is true once the
// listener is closed. For that closed port, it is still false if the context is canceled, if the dial fails with an error
// other than ECONNREFUSED, or if the link is silent, in which case it returns after DialTimeout.
func TestRefusedIsTrueOnlyForAClosedPort(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const addr = "ash:7"
		n := peertest.New()
		cfg := configOf(t, n, "birch")
		var dialErr error // if not nil, every dial fails with this error
		inner := cfg.Dial
		cfg.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
			if dialErr != nil {
				return nil, &net.OpError{Op: "dial", Net: network, Err: dialErr}
			}
			return inner(ctx, network, addr)
		}
		birch := listen(t, cfg)
		ln, err := n.Listen(addr)
		if err != nil {
			t.Fatal(err)
		}
		if birch.Refused(t.Context(), addr) {
			t.Error("Refused() = true for a listening port, want false")
		}
		defer time.AfterFunc(time.Second, func() { ln.Close() }).Stop() // This ends Accept if Refused did not connect.
		probe, err := ln.Accept()
		if err != nil {
			t.Fatalf("Accept() after Refused() = %v, want the probe connection", err)
		}
		probe.SetReadDeadline(time.Now().Add(time.Second))
		if got, err := io.ReadAll(probe); len(got) != 0 || err != nil {
			t.Errorf("reading the probe connection returned %q, %v, want a close without data", got, err)
		}
		probe.Close()
		ln.Close()

		// Each later case starts from a port that is refused, so that only its own condition can make Refused false.
		requireRefused := func(when string) {
			t.Helper()
			if !birch.Refused(t.Context(), addr) {
				t.Fatalf("Refused() = false for a closed port %s, want true", when)
			}
		}
		requireRefused("after its listener was closed")
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if birch.Refused(ctx, addr) {
			t.Error("Refused() = true with a canceled context, want false")
		}

		requireRefused("after a canceled call")
		for _, dialErr = range []error{
			syscall.EHOSTUNREACH, syscall.ENETUNREACH, syscall.ECONNRESET, syscall.ETIMEDOUT,
			&net.DNSError{Err: "no such host", Name: "ash", IsNotFound: true},
		} {
			if birch.Refused(t.Context(), addr) {
				t.Errorf("Refused() = true for a dial that failed with %q, want false", dialErr)
			}
		}
		dialErr = nil

		requireRefused("after the failed dials")
		n.Cut("ash", "birch")
		start := time.Now()
		if got := birch.Refused(t.Context(), addr); got || time.Since(start) != DialTimeout {
			t.Errorf("Refused() on a silent link = %t after %v, want false after %v", got, time.Since(start), DialTimeout)
		}
	})
}

func TestAPoolRecordsAnUnreachableMemberAsAFailureOnlyAfterAGracePeriod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tasks := background.NewList()
		cfg := configOf(t, peertest.New(), "birch")
		cfg.Logger = tasks.Logger(slog.DiscardHandler)
		pool(t, listen(t, cfg), PoolConfig{}).Try(at("ash"))
		for want := range 2 {
			time.Sleep(startGrace - time.Second)
			if got := tasks.Failures(); len(got) != want {
				t.Errorf("check %d: Failures() = %v, want %d failures (the grace period ends between checks 1 and 2)", want+1, got, want)
			}
		}
	})
}
