package guard

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"holt/raftfsm/guard/guardtest"
)

// The tests named TestLibrary... pin behavior of hashicorp/raft that holt relies on but that the library does not
// document. They use no guard. If one fails after an upgrade of the library, review the code that its comment names.
// docs/design/README.md lists them.

// spyStore is an in-memory store that records its writes and lets a test intercept them.
type spyStore struct {
	*raft.InmemStore

	mu     sync.Mutex // guards the fields below
	writes []string
	hook   func(write string) error // runs before each write, which fails if it returns an error
}

func (s *spyStore) intercept(hook func(write string) error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.hook = hook
}

// takeWrites returns the writes since the last call.
func (s *spyStore) takeWrites() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	writes := s.writes
	s.writes = nil
	return writes
}

func (s *spyStore) write(name string, do func() error) error {
	s.mu.Lock()
	s.writes = append(s.writes, name)
	hook := s.hook
	s.mu.Unlock()
	if hook != nil {
		if err := hook(name); err != nil {
			return err
		}
	}
	return do()
}

func (s *spyStore) Set(key, val []byte) error {
	return s.write(fmt.Sprintf("%s=%s", key, val), func() error { return s.InmemStore.Set(key, val) })
}

func (s *spyStore) SetUint64(key []byte, val uint64) error {
	return s.write(fmt.Sprintf("%s=%d", key, val), func() error { return s.InmemStore.SetUint64(key, val) })
}

func (s *spyStore) StoreLog(entry *raft.Log) error { return s.StoreLogs([]*raft.Log{entry}) }

func (s *spyStore) StoreLogs(run []*raft.Log) error {
	return s.write(fmt.Sprintf("append %d", run[0].Index), func() error { return s.InmemStore.StoreLogs(run) })
}

// bareVoter is the unguarded library as voter "a" of three. The test plays voter "b", and "c" is unreachable.
type bareVoter struct {
	*raft.Raft
	t     *testing.T
	store *spyStore
	fsm   *recordingFSM
	b     *raft.InmemTransport
}

// bareServers lists "b" first, so that a candidate asks it before storing its own vote.
var bareServers = raft.Configuration{Servers: []raft.Server{{ID: "b", Address: "b"}, {ID: "a", Address: "a"}, {ID: "c", Address: "c"}}}

func bareConfig() *raft.Config {
	conf := raft.DefaultConfig()
	conf.LocalID, conf.Logger = "a", hclog.NewNullLogger()
	conf.HeartbeatTimeout, conf.ElectionTimeout, conf.LeaderLeaseTimeout = testHeartbeat, testHeartbeat, testLease
	return conf
}

// withBareVoter runs test in a synctest bubble with a follower in term 1, whose log holds only the configuration.
func withBareVoter(t *testing.T, test func(t *testing.T, v *bareVoter)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		v := &bareVoter{t: t, store: &spyStore{InmemStore: raft.NewInmemStore()}, fsm: &recordingFSM{}}
		_, a := raft.NewInmemTransportWithTimeout("a", time.Minute)
		_, v.b = raft.NewInmemTransportWithTimeout("b", time.Minute)
		a.Connect("b", v.b)
		v.b.Connect("a", a)
		snaps := &guardtest.Snapshots{}
		noError(t, raft.BootstrapCluster(bareConfig(), v.store, v.store, snaps, a, bareServers))
		var err error
		v.Raft, err = raft.NewRaft(bareConfig(), v.fsm, v.store, v.store, snaps, unpipelined{a})
		noError(t, err)
		defer func() { noError(t, v.Shutdown().Error()) }()
		synctest.Wait()
		v.store.takeWrites()
		test(t, v)
	})
}

// unpipelined is a transport on which the library sends one append at a time, as it does in holt.
type unpipelined struct{ *raft.InmemTransport }

func (unpipelined) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

func bareHeader(id, addr string) raft.RPCHeader {
	return raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(id), Addr: []byte(addr)}
}

// requestVote reports whether the voter grants its vote to a candidate whose last entry has term 1 and the given index.
func (v *bareVoter) requestVote(from raft.RPCHeader, term, lastIndex uint64) bool {
	v.t.Helper()
	var resp raft.RequestVoteResponse
	noError(v.t, v.b.RequestVote("a", "a", &raft.RequestVoteRequest{RPCHeader: from, Term: term, LastLogTerm: 1, LastLogIndex: lastIndex}, &resp))
	return resp.Granted
}

// appendEntries sends req from "b".
func (v *bareVoter) appendEntries(req raft.AppendEntriesRequest) (resp raft.AppendEntriesResponse) {
	v.t.Helper()
	req.RPCHeader = bareHeader("b", "b")
	noError(v.t, v.b.AppendEntries("a", "a", &req, &resp))
	return resp
}

// timeoutNow sends the request that Transport.ElectNow injects.
func (v *bareVoter) timeoutNow() {
	v.t.Helper()
	req := &raft.TimeoutNowRequest{ProtocolVersion: raft.ProtocolVersionMax}
	noError(v.t, v.b.TimeoutNow("a", "a", req, &raft.TimeoutNowResponse{}))
}

// receive returns the voter's next request to "b", which must have the type R.
func receive[R any](v *bareVoter) (*R, raft.RPC) {
	v.t.Helper()
	select {
	case rpc := <-v.b.Consumer():
		req, ok := rpc.Command.(*R)
		if !ok {
			v.t.Fatalf("the library sent a %T, want a %T", rpc.Command, req)
		}
		return req, rpc
	case <-time.After(time.Minute):
		v.t.Fatalf("the library sent no request within a minute, want a %T", new(R))
		return nil, raft.RPC{}
	}
}

// elect makes the voter the leader of term 2.
func (v *bareVoter) elect() {
	v.t.Helper()
	v.timeoutNow()
	req, rpc := receive[raft.RequestVoteRequest](v)
	rpc.Respond(&raft.RequestVoteResponse{Term: req.Term, Granted: true}, nil)
	synctest.Wait()
	v.wantState(raft.Leader)
}

// blockWrites makes the store's writes wait until unblock is called.
func (v *bareVoter) blockWrites() (unblock func()) {
	blocked := make(chan struct{})
	v.store.intercept(func(string) error { <-blocked; return nil })
	return sync.OnceFunc(func() { close(blocked) })
}

// reload changes the election timeout and lowers the heartbeat timeout by a nanosecond.
func (v *bareVoter) reload(electionTimeout time.Duration) {
	v.t.Helper()
	conf := v.ReloadableConfig()
	conf.HeartbeatTimeout--
	conf.ElectionTimeout = electionTimeout
	noError(v.t, v.ReloadConfig(conf))
}

func (v *bareVoter) wantState(want raft.RaftState) {
	v.t.Helper()
	if got := v.State(); got != want {
		v.t.Fatalf("State() = %v, want %v", got, want)
	}
}

func (v *bareVoter) wantWrites(want ...string) {
	v.t.Helper()
	if got := v.store.takeWrites(); !slices.Equal(got, want) {
		v.t.Errorf("the library wrote %q, want %q", got, want)
	}
}
