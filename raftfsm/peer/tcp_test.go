package peer

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"net"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"holt/internal/base/background"
)

// overTCP starts a member on its own loopback port.
func overTCP(t testing.TB, name string, table map[byte]Route) *Mux {
	t.Helper()
	m, err := Listen(Config{
		Name: name, Secret: []byte(secret), BindAddr: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { m.Close() })
	if err := m.Serve(table); err != nil {
		t.Fatal(err)
	}
	return m
}

func TestConcurrentCallsOverTCPReturnIntactPayloads(t *testing.T) {
	ash := overTCP(t, "ash", echoRoutes())
	birch := overTCP(t, "birch", echoRoutes())
	to := Target{Name: "ash", Addr: ash.Addr().String()}
	c, err := birch.Dial(t.Context(), to, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	var wg sync.WaitGroup
	for g := range 8 {
		wg.Go(func() {
			payload := bytes.Repeat([]byte{byte(g)}, 1+g*100_000)
			for range 20 {
				if got, err := c.Call(t.Context(), kindEcho, payload); err != nil || !bytes.Equal(got, payload) {
					t.Errorf("Call() returned %d of %d bytes, error %v, want an identical echo", len(got), len(payload), err)
					return
				}
			}
		})
	}
	wg.Wait()
}

// When a member on a loopback port closes, the pool calls OnDown and Refused changes from false to true. After the
// member restarts on the same port, Get connects to it again.
func TestPoolReconnectsToARestartedMemberOverTCP(t *testing.T) {
	ash := overTCP(t, "ash", echoRoutes())
	birch := overTCP(t, "birch", echoRoutes())
	to := Target{Name: "ash", Addr: ash.Addr().String()}
	down := make(chan Target, 100)
	p := NewPool(birch, PoolConfig{OnDown: func(to Target) { down <- to }})
	defer p.Close()
	if _, err := p.Get(t.Context(), to); err != nil {
		t.Fatal(err)
	}
	if birch.Refused(t.Context(), to.Addr) {
		t.Error("Refused() = true while the member is listening")
	}
	ash.Close()
	<-down
	if !birch.Refused(t.Context(), to.Addr) {
		t.Error("Refused() = false after the member closed")
	}
	var ln net.Listener
	eventually(t, "the port can be bound again", func() (ok bool) {
		var err error
		ln, err = net.Listen("tcp", to.Addr)
		return err == nil
	})
	back, err := Listen(Config{Name: "ash", Secret: []byte(secret), Listener: ln, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer back.Close()
	back.Serve(echoRoutes())
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	if c, err := p.Get(ctx, to); err != nil || c.Name() != "ash" {
		t.Errorf("Get() after the restart = %v, want a connection to ash", err)
	}
}

// With LoopbackOnly and no secret, members connect over loopback. Listening on all interfaces fails, as does a dial
// whose connection leads to another machine.
func TestMemberWithoutASecretUsesOnlyLoopback(t *testing.T) {
	open := Config{Name: "ash", LoopbackOnly: true, Logger: slog.New(slog.DiscardHandler)}
	open.BindAddr = "0.0.0.0:0"
	if m, err := Listen(open); err == nil {
		m.Close()
		t.Error("Listen() on all interfaces succeeded without a secret")
	}
	open.BindAddr = "127.0.0.1:0"
	ash, err := Listen(open)
	if err != nil {
		t.Fatalf("Listen() on loopback without a secret = %v, want nil", err)
	}
	defer ash.Close()
	ash.Serve(echoRoutes())
	open.Name = "birch"
	// Simulate a name that resolves to another machine, which only the connection's remote address reveals.
	open.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
		c, err := new(net.Dialer).DialContext(ctx, network, ash.Addr().String())
		if addr == "far:7" && err == nil {
			return remoteConn{c}, nil
		}
		return c, err
	}
	birch, err := Listen(open)
	if err != nil {
		t.Fatal(err)
	}
	defer birch.Close()
	c, err := birch.Dial(t.Context(), Target{Name: "ash", Addr: "near:7"}, nil)
	if err != nil {
		t.Fatalf("Dial() over loopback without a secret = %v, want a connection", err)
	}
	c.Close()
	if _, err := birch.Dial(t.Context(), Target{Addr: "far:7"}, nil); err == nil || !strings.Contains(err.Error(), "another machine") {
		t.Errorf("Dial() = %v, want an error about another machine", err)
	}
}

// remoteConn is a connection that claims to lead to another machine.
type remoteConn struct{ net.Conn }

func (remoteConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1), Port: 7} }

func TestSetUserTimeoutSucceedsOnAnOpenConnectionAndFailsOnAClosedOne(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux has TCP_USER_TIMEOUT")
	}
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	c, err := net.Dial("tcp", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if err := setUserTimeout(c.(*net.TCPConn)); err != nil {
		t.Errorf("setUserTimeout() failed: %v", err)
	}
	c.Close()
	if err := setUserTimeout(c.(*net.TCPConn)); !errors.Is(err, net.ErrClosed) {
		t.Errorf("setUserTimeout() on a closed connection = %v, want ErrClosed", err)
	}
}

func TestFailedAcceptIsReportedAndRetried(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	tasks := background.NewList()
	ash, err := Listen(Config{Name: "ash", Secret: []byte(secret), Listener: &flakyListener{Listener: ln, failures: 3}, Logger: tasks.Logger(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer ash.Close()
	ash.Serve(echoRoutes())
	c, err := overTCP(t, "birch", nil).Dial(t.Context(), Target{Addr: ln.Addr().String()}, nil)
	if err != nil {
		t.Fatalf("Dial() after three failed accepts = %v, want a connection", err)
	}
	c.Close()
	if got := tasks.Failures(); len(got) != 1 || got[0].Error != "too many open files" {
		t.Errorf("Failures() = %v, want only \"too many open files\"", got)
	}
}

type flakyListener struct {
	net.Listener
	failures int // touched by the accept loop only
}

func (f *flakyListener) Accept() (net.Conn, error) {
	if f.failures > 0 {
		f.failures--
		return nil, errors.New("too many open files")
	}
	return f.Listener.Accept()
}
