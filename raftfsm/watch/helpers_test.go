package watch

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"holt/raftfsm/znode"
	"holt/tests/testutil"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// rig is a state machine and the hub to which it publishes.
type rig struct {
	testing.TB
	*znode.Machine
	hub *Hub
}

func newRig(t testing.TB) *rig {
	t.Helper()
	r := &rig{t, znode.NewMachine(), NewHub(Config{})}
	t.Cleanup(r.hub.Close)
	return r
}

func paths(names ...string) (ps []znode.Path) {
	for _, n := range names {
		ps = append(ps, znode.MustPath(n))
	}
	return ps
}

func create(p string) znode.Op { return znode.CreateOp(znode.MustPath(p), "", znode.Persistent) }
func write(p string) znode.Op  { return znode.SetOp(znode.MustPath(p), "d") }
func remove(p string) znode.Op { return znode.DeleteOp(znode.MustPath(p)) }

// do applies a transaction that must succeed, without publishing it.
func (r *rig) do(ops ...znode.Op) znode.Zxid { return r.doAs(nil, ops...) }

func (r *rig) doAs(k *znode.SessionKey, ops ...znode.Op) znode.Zxid {
	r.Helper()
	res := r.Apply(&znode.Txn{Ops: ops, Session: k})
	if res.Code != znode.OK {
		r.Fatalf("Apply() = %s at op %d, want ok", res.Code, res.Failed)
	}
	return res.Zxid
}

// publish publishes the state and waits until the hub has dispatched it.
func (r *rig) publish() znode.Zxid {
	r.Helper()
	r.hub.Publish(r.State())
	r.awaitDispatch(r.Zxid())
	return r.Zxid()
}

func (r *rig) awaitDispatch(z znode.Zxid) {
	r.Helper()
	if !eventually(func() bool { return r.hub.upTo() >= z }) {
		r.Fatalf("timed out with the hub at zxid %d, want it to dispatch zxid %d", r.hub.upTo(), z)
	}
}

func (r *rig) doAndPublish(ops ...znode.Op) znode.Zxid {
	r.Helper()
	r.do(ops...)
	return r.publish()
}

// open opens a session whose key starts with the given byte.
func (r *rig) open(key byte) (*znode.SessionKey, znode.Owner) {
	r.Helper()
	k := &znode.SessionKey{key}
	return k, znode.Owner(r.do(znode.OpenSessionOp(*k, 1000)))
}

func (r *rig) subscribe(f Filter, after znode.Zxid) *Subscription {
	r.Helper()
	s, err := r.hub.Subscribe(f, after)
	if err != nil {
		r.Fatalf("Subscribe() with %d paths and session %d after zxid %d = %v, want a subscription", len(f.Paths), f.Session, after, err)
	}
	return s
}

// want drains s and compares its messages with lines, in the format of text. The subscription must reach the state's zxid.
func (r *rig) want(s *Subscription, lines ...string) {
	r.Helper()
	var got []string
	buf := make([]*Message, 100)
	var upTo znode.Zxid
	for {
		n, z, lost := s.Take(buf)
		if z < upTo {
			r.Errorf("upTo went back from %d to %d", upTo, z)
		}
		upTo = z
		if lost {
			got = append(got, fmt.Sprintf("lost to %d", z))
		}
		for _, m := range buf[:n] {
			got = append(got, text(m))
		}
		if !ready(s) {
			break
		}
	}
	if !slices.Equal(got, lines) {
		r.Errorf("the subscription returned\n  %s\nwant\n  %s", strings.Join(got, "\n  "), strings.Join(lines, "\n  "))
	}
	if upTo < r.Zxid() {
		r.Errorf("the drained subscription is at zxid %d, want %d", upTo, r.Zxid())
	}
	s.Sent(upTo)
}

func ready(s *Subscription) bool {
	select {
	case <-s.Ready():
		return true
	default:
		return false
	}
}

// text formats a message: + created, - deleted, = data changed, * children changed, ! session ended.
func text(m *Message) string {
	b := fmt.Sprintf("%d:", m.Zxid)
	for _, e := range m.Events {
		b += " " + " +-=*!"[e.Type:e.Type+1] + e.Path.String()
		if e.Cause != 0 {
			b += "(" + e.Cause.String() + ")"
		}
	}
	return b
}

// eventually reports whether ok returns true within 30 seconds.
func eventually(ok func() bool) bool {
	for range 1000 {
		if ok() {
			return true
		}
		runtime.Gosched()
	}
	return testutil.Poller{Timeout: 30 * time.Second, Interval: time.Millisecond}.Until(ok)
}
