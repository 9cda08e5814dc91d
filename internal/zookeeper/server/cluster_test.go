package server

import (
	"context"
	"log/slog"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"holt/internal/service"
	"holt/raftfsm"
	"holt/raftfsm/acl"
	"holt/raftfsm/peer/peertest"
	"holt/raftfsm/raftfsmtest"
	watchhub "holt/raftfsm/watch"
	"holt/raftfsm/znode"
	"holt/sessions"
	"holt/tests/testutil"
)

// setup describes a test cluster. The zero value is one member with the default settings and the superuser root:secret.
type setup struct {
	raft       raftfsmtest.Config
	capacity   raftfsm.Capacity
	service    func(*service.Config)
	logsErrors bool
	server     func(*Config)
	listener   func(context.Context, net.Listener) net.Listener
	watchers   func(member int, hub raftfsm.Watchers) raftfsm.Watchers
}

var threeMembers = setup{raft: raftfsmtest.Config{Members: 3}}

// testCluster is a cluster of real Raft nodes in virtual time, each with a Server on an in-memory network.
type testCluster struct {
	*raftfsmtest.Cluster
	t       *testing.T
	setup   setup
	network *peertest.Network // between the clients and the members
	members [3]*testMember
	log     testutil.Buffer
}

type testMember struct {
	node    *raftfsm.Node
	service *service.Service
	server  *Server
	// intercept, if set, is called in place of each proposal. propose performs the real one.
	intercept atomic.Pointer[interceptor]
	proposals atomic.Int64
}

type interceptor func(propose func() ([]*znode.Result, error)) ([]*znode.Result, error)

func (m *testMember) ProposeAllUntil(ctx context.Context, txns []znode.Txn, timeUp <-chan struct{}) ([]*znode.Result, error) {
	m.proposals.Add(1)
	if intercept := m.intercept.Swap(nil); intercept != nil {
		return (*intercept)(func() ([]*znode.Result, error) { return m.node.ProposeAllUntil(ctx, txns, timeUp) })
	}
	return m.node.ProposeAllUntil(ctx, txns, timeUp)
}

func (m *testMember) interceptNext(f interceptor) { m.intercept.Store(&f) }

// holdNext delays the member's next proposal until the returned function is called.
func (m *testMember) holdNext() (release func()) {
	released := make(chan struct{})
	m.interceptNext(func(propose func() ([]*znode.Result, error)) ([]*znode.Result, error) {
		<-released
		return propose()
	})
	return sync.OnceFunc(func() { close(released) })
}

func withCluster(t *testing.T, s setup, scenario func(*testing.T, *testCluster)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		c := &testCluster{t: t, setup: s, network: peertest.New()}
		s.raft.Members, s.raft.Attach = max(1, s.raft.Members), c.attach
		c.Cluster = raftfsmtest.New(t, s.raft)
		c.WaitReady()
		scenario(t, c)
		if strings.Contains(c.log.String(), "level=ERROR") && !s.logsErrors {
			t.Error("the server logged a line with level=ERROR, want none; its log follows")
		}
		if t.Failed() {
			t.Log(c.log.String())
		}
	})
}

func (c *testCluster) attach(i int) raftfsmtest.Attachment {
	hub, leases, m := watchhub.NewHub(watchhub.Config{}), sessions.New(sessions.Config{}), &testMember{}
	opened := func(n *raftfsm.Node) {
		leases.Start(n)
		m.node = n
		log := slog.New(slog.NewTextHandler(&c.log, nil))
		cfg := service.Config{Proposer: m, Reader: n, Sessions: leases, Hub: hub, Logger: log}
		cfg.Login.Super = acl.DigestOf("root", "secret").Name
		if c.setup.service != nil {
			c.setup.service(&cfg)
		}
		m.service = must(service.New(cfg))
		serverCfg := Config{Service: m.service, Logger: log, Version: "test", Status: func() Status {
			if n.Status().Leader == "" {
				return Status{}
			}
			return Status{Mode: "leader", ServerID: i + 1, Followers: 2}
		}}
		if c.setup.server != nil {
			c.setup.server(&serverCfg)
		}
		listener := must(c.network.Listen(memberAddr(i)))
		if c.setup.listener != nil {
			listener = c.setup.listener(c.t.Context(), listener)
		}
		m.server = Start(serverCfg, listener)
		c.members[i] = m
	}
	var watchers raftfsm.Watchers = hub
	if c.setup.watchers != nil {
		watchers = c.setup.watchers(i, hub)
	}
	return raftfsmtest.Attachment{Watchers: watchers, Sessions: leases, Capacity: c.setup.capacity, Opened: opened, Closed: func() {
		m.server.Close()
		hub.Close()
		leases.Close()
	}}
}

func memberAddr(i int) string { return "member" + string(rune('0'+i)) + ":2181" }

// superuser returns a caller that stands for an administrator who uses another protocol.
func (c *testCluster) superuser() *service.Caller {
	caller := &service.Caller{}
	if err := c.members[0].service.Logins().Password(c.t.Context(), &caller.Identity, "root", "secret", caller.Address); err != nil {
		c.t.Fatal(err)
	}
	return caller
}

// write applies ops as the superuser, without using the ZooKeeper port.
func (c *testCluster) write(ops ...znode.Op) *znode.Result {
	c.t.Helper()
	res, err := c.members[0].service.Write(c.t.Context(), c.superuser(), "", ops...)
	if err != nil || res.Code != znode.OK {
		c.t.Fatalf("writing as the superuser returned %+v, %v; want success", res, err)
	}
	return res
}

// latest returns a linearizable state from member i.
func (c *testCluster) latest(i int) *znode.State {
	return must(c.members[i].service.Latest(c.t.Context(), nil)).Unchecked()
}

func (c *testCluster) wantLogged(text string) {
	c.t.Helper()
	if !strings.Contains(c.log.String(), text) {
		c.t.Errorf("the log does not contain %q", text)
	}
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func want[T comparable](t *testing.T, what string, got, expected T) {
	t.Helper()
	if got != expected {
		t.Errorf("%s: got %v, want %v", what, got, expected)
	}
}
