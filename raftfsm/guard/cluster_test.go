package guard

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"holt/raftfsm/guard/guardtest"
	"holt/tests/testutil"
)

// The Raft timeouts in these tests, which are holt's defaults.
const (
	testHeartbeat = 500 * time.Millisecond
	testLease     = 400 * time.Millisecond
)

// recordingFSM is an FSM that remembers the data of every command and how often it was restored.
type recordingFSM struct {
	restoreTime time.Duration
	mu          sync.Mutex // guards applied and restores
	applied     []string
	restores    int
}

func (f *recordingFSM) Apply(l *raft.Log) any {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.applied = append(f.applied, string(l.Data))
	return nil
}

func (f *recordingFSM) Snapshot() (raft.FSMSnapshot, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return recordedSnapshot(append([]string(nil), f.applied...)), nil
}

// Restore takes at least a millisecond. Otherwise a loop of snapshot installations would stop virtual time.
func (f *recordingFSM) Restore(r io.ReadCloser) error {
	<-time.After(max(f.restoreTime, time.Millisecond))
	b, err := io.ReadAll(r)
	if err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.restores++
	f.applied = nil
	for len(b) > 0 {
		n := binary.BigEndian.Uint32(b)
		f.applied = append(f.applied, string(b[4:4+n]))
		b = b[4+n:]
	}
	return nil
}

func (f *recordingFSM) seen() (applied []string, restores int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return append([]string(nil), f.applied...), f.restores
}

type recordedSnapshot []string

func (s recordedSnapshot) Persist(sink raft.SnapshotSink) error {
	var b bytes.Buffer
	for _, v := range s {
		b.Write(binary.BigEndian.AppendUint32(nil, uint32(len(v))))
		b.WriteString(v)
	}
	_, err := sink.Write(b.Bytes())
	return err
}

func (recordedSnapshot) Release() {}

// copyingTransport sends a copy of each append, as a network does. The in-memory transport would share the request with the
// receiver, which may read it after the call has timed out. By then, the sender is writing to it for its next heartbeat.
type copyingTransport struct{ Underlying }

func (c copyingTransport) AppendEntries(id raft.ServerID, at raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	sent := *req
	return c.Underlying.AppendEntries(id, at, &sent, resp)
}

func TestAMemberDoesNotShareAnAppendWithItsReceiver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sender := newMember(t, "a", nil, memberOptions{guarded: true})
		defer sender.stop(t)
		_, receiver := raft.NewInmemTransport("b")
		sender.inmem.Connect("b", receiver)

		req := &raft.AppendEntriesRequest{Term: 1}
		if err := sender.guard.AppendEntries("b", "b", req, &raft.AppendEntriesResponse{}); err == nil {
			t.Fatal("AppendEntries() succeeded without a response, want a timeout")
		}
		req.Term = 2
		if got := (<-receiver.Consumer()).Command.(*raft.AppendEntriesRequest).Term; got != 1 {
			t.Errorf("the receiver read term %d after the sender had reused the request, want 1", got)
		}
	})
}

// member is one Raft instance on an in-memory transport, with or without the guards.
type member struct {
	id    raft.ServerID
	inmem *raft.InmemTransport
	guard *Transport // nil when not guarded
	raw   Raw
	fsm   *recordingFSM
	raft  *raft.Raft
}

// memberOptions configures a member. Zero values select the defaults.
type memberOptions struct {
	guarded  bool
	raw      Raw                         // default: an empty raft.InmemStore
	carrier  func(Underlying) Underlying // wraps the in-memory transport, below the guard
	hide     bool                        // hides the transport's optional interfaces from Raft
	trailing uint64
	restore  time.Duration // how long the FSM takes to restore a snapshot
	patience time.Duration // see TransportConfig
}

func newMember(t *testing.T, id string, servers []raft.Server, p memberOptions) *member {
	t.Helper()
	if p.raw == nil {
		p.raw = raft.NewInmemStore()
	}
	_, inmem := raft.NewInmemTransport(raft.ServerAddress(id))
	m := &member{id: raft.ServerID(id), inmem: inmem, raw: p.raw, fsm: &recordingFSM{restoreTime: p.restore}}
	var (
		carrier Underlying         = inmem
		logs    raft.LogStore      = p.raw
		stable  raft.StableStore   = p.raw
		snaps   raft.SnapshotStore = &guardtest.Snapshots{}
	)
	if p.carrier != nil {
		carrier = p.carrier(inmem)
	}
	var trans raft.Transport = carrier
	var opened atomic.Pointer[raft.Raft]
	term := func() uint64 {
		if r := opened.Load(); r != nil {
			return r.CurrentTerm()
		}
		return 0
	}
	if p.guarded {
		stall := &Stall{}
		l, s, err := NewStores(Config{Raw: p.raw, Stall: stall, Fatal: func(err error) { t.Errorf("%s: fatal: %v", id, err) }})
		noError(t, err)
		guardedSnaps, err := NewSnaps(snaps, l)
		noError(t, err)
		m.guard, err = NewTransport(TransportConfig{
			Inner: copyingTransport{carrier}, Stall: stall, MaxStall: time.Second, Term: term, Patience: p.patience, Logs: l,
		})
		noError(t, err)
		logs, stable, snaps, trans = l, s, guardedSnaps, m.guard
	}
	if p.hide {
		trans = struct{ raft.Transport }{trans}
	}
	conf := raft.DefaultConfig()
	conf.LocalID = m.id
	conf.HeartbeatTimeout, conf.ElectionTimeout, conf.LeaderLeaseTimeout = testHeartbeat, testHeartbeat, testLease
	conf.CommitTimeout = 5 * time.Millisecond
	conf.TrailingLogs = p.trailing
	conf.SnapshotInterval, conf.SnapshotThreshold = time.Hour, 1<<40
	conf.Logger = hclog.NewNullLogger()
	if len(servers) > 0 {
		noError(t, raft.BootstrapCluster(conf, logs, stable, snaps, trans, raft.Configuration{Servers: servers}))
	}
	r, err := raft.NewRaft(conf, m.fsm, logs, stable, snaps, trans)
	noError(t, err)
	opened.Store(r)
	m.raft = r
	return m
}

// stop shuts the member down and waits until it has stopped.
func (m *member) stop(t *testing.T) {
	t.Helper()
	noError(t, m.raft.Shutdown().Error())
	if m.guard != nil {
		noError(t, m.guard.Close())
	}
}

// newCluster starts n connected members, named a, b, c and so on.
func newCluster(t *testing.T, n int, choose func(i int) memberOptions) []*member {
	t.Helper()
	var servers []raft.Server
	for i := range n {
		id := string(rune('a' + i))
		servers = append(servers, raft.Server{ID: raft.ServerID(id), Address: raft.ServerAddress(id)})
	}
	var all []*member
	for i := range n {
		all = append(all, newMember(t, string(servers[i].ID), servers, choose(i)))
	}
	for _, m := range all {
		connect(m, all)
	}
	return all
}

// connect connects m with all others, both ways.
func connect(m *member, all []*member) {
	for _, o := range all {
		if o != m {
			m.inmem.Connect(o.inmem.LocalAddr(), o.inmem)
			o.inmem.Connect(m.inmem.LocalAddr(), m.inmem)
		}
	}
}

// disconnect cuts m off from all others, both ways.
func disconnect(m *member, all []*member) {
	m.inmem.DisconnectAll()
	for _, o := range all {
		o.inmem.Disconnect(m.inmem.LocalAddr())
	}
}

// awaitLeader waits up to limit for one of the members to lead, and returns nil if none does.
func awaitLeader(limit time.Duration, among ...*member) *member {
	var found *member
	eventually(limit, func() bool {
		for _, m := range among {
			if m.raft.State() == raft.Leader {
				found = m
			}
		}
		return found != nil
	})
	return found
}

func without(all []*member, m *member) []*member {
	var rest []*member
	for _, o := range all {
		if o != m {
			rest = append(rest, o)
		}
	}
	return rest
}

// write proposes n commands named after prefix and waits for them all.
func write(t *testing.T, m *member, prefix string, n int) {
	t.Helper()
	for i := range n {
		if err := m.raft.Apply(fmt.Appendf(nil, "%s%d", prefix, i), time.Second).Error(); err != nil {
			t.Fatalf("applying %s%d on member %s = %v, want nil", prefix, i, m.id, err)
		}
	}
}

// eventually polls condition until it is true or limit has passed, and returns its last result.
func eventually(limit time.Duration, condition func() bool) bool {
	return testutil.Poller{Timeout: limit, Interval: 5 * time.Millisecond}.Until(condition)
}

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
