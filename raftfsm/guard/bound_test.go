package guard

import (
	"errors"
	"testing"

	"github.com/hashicorp/raft"
)

// sender is a transport that records the last append and returns a fixed response.
type sender struct {
	Underlying
	got      raft.AppendEntriesRequest
	response raft.AppendEntriesResponse
}

func (s *sender) AppendEntries(_ raft.ServerID, _ raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	s.got, *resp = *req, s.response
	return nil
}

func (s *sender) Consumer() <-chan raft.RPC { return nil }
func (s *sender) Close() error              { return nil }

// send sends an append through the guard. It follows entry 10, and has term 3 and commit index 200.
func send(t *testing.T, response raft.AppendEntriesResponse, entries ...*raft.Log) (*raft.AppendEntriesRequest, raft.AppendEntriesRequest, error) {
	t.Helper()
	s := &sender{response: response}
	tr, err := NewTransport(TransportConfig{Inner: s, Stall: &Stall{}})
	noError(t, err)
	defer tr.Close()
	req := &raft.AppendEntriesRequest{Term: 3, PrevLogEntry: 10, PrevLogTerm: 2, Entries: entries, LeaderCommitIndex: 200}
	err = tr.AppendEntries("b", "b", req, &raft.AppendEntriesResponse{})
	return req, s.got, err
}

func sized(first uint64, sizes ...int) (out []*raft.Log) {
	for i, n := range sizes {
		out = append(out, &raft.Log{Index: first + uint64(i), Term: 3, Data: make([]byte, n)})
	}
	return out
}

// The transport shortens an AppendEntries request to MaxAppendBytes, but always sends its first entry. It also lowers
// the commit index to the last index that the request covers. Raft reads its progress from the request, so the caller's
// request must be shortened too.
func TestAppendIsBounded(t *testing.T) {
	for _, c := range []struct {
		name    string
		entries []*raft.Log
		sent    int
		commit  uint64
	}{
		{"nothing new", nil, 0, 10},
		{"entries", sized(11, 1, 1, 1), 3, 13},
		{"as much as fits", sized(11, MaxAppendBytes/2, MaxAppendBytes/2, 1), 2, 12},
		{"the first alone is too large", sized(11, MaxAppendBytes+1, 1), 1, 11},
		{"entries beyond the commit index", sized(200, 1, 1), 2, 200},
	} {
		t.Run(c.name, func(t *testing.T) {
			req, got, err := send(t, raft.AppendEntriesResponse{Term: 3, Success: true}, c.entries...)
			if err != nil || len(got.Entries) != c.sent || got.LeaderCommitIndex != c.commit || len(req.Entries) != c.sent {
				t.Errorf("sent %d entries and left %d in the request, with commit index %d and error %v; want %d entries in both, and index %d", len(got.Entries), len(req.Entries), got.LeaderCommitIndex, err, c.sent, c.commit)
			}
		})
	}
}

// AppendEntries returns ErrNotStored if the follower's response shows that it failed to store the entries. A rejection
// for a log mismatch or a later term is not an error, because Raft must see it.
func TestFollowerThatCannotStoreIsAnError(t *testing.T) {
	for _, c := range []struct {
		name     string
		response raft.AppendEntriesResponse
		want     error
	}{
		{"stored", raft.AppendEntriesResponse{Term: 3, Success: true}, nil},
		{"not stored", raft.AppendEntriesResponse{Term: 3}, ErrNotStored},
		{"a log mismatch", raft.AppendEntriesResponse{Term: 3, NoRetryBackoff: true}, nil},
		{"a later term", raft.AppendEntriesResponse{Term: 4}, nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			if _, _, err := send(t, c.response, sized(11, 1)...); !errors.Is(err, c.want) {
				t.Errorf("AppendEntries() = %v, want %v", err, c.want)
			}
		})
	}
}

// Fill extends an AppendEntries request with further entries from the log. It stops at the commit index, at its limits
// on size and count, at a missing entry and at an entry of a later term.
func TestFillAddsOnlyCommittedEntriesWithinItsLimits(t *testing.T) {
	const entrySize = 1 + entryChecksumBytes
	for _, tt := range []struct {
		name     string
		log      []*raft.Log
		commit   uint64
		maxBytes int
		want     int // the entries in the append, which starts with entry 1 and has term 3
	}{
		{"the commit index", entries(1, 100, 3), 70, MaxAppendBytes, 70},
		{"the caller's size", entries(1, 100, 3), 100, 10*entrySize + 1, 10},
		{"a size of zero", entries(1, 100, 3), 100, 0, 1},
		{"an entry of a later leader", append(entries(1, 20, 3), entries(21, 30, 4)...), 30, MaxAppendBytes, 20},
		{"a missing entry", entries(1, 20, 3), 30, MaxAppendBytes, 20},
		{"the most entries", entries(1, 5000, 3), 5000, MaxAppendBytes, maxFilledEntries},
		{"the most bytes", sized(1, 1, maxFilledBytes/2, maxFilledBytes/2, 1), 4, MaxAppendBytes, 2},
	} {
		t.Run(tt.name, func(t *testing.T) {
			logs := newLogs(t, raft.NewInmemStore())
			noError(t, logs.StoreLogs(tt.log))
			trans, _ := transportOver(t, logs)
			req := &raft.AppendEntriesRequest{Term: 3, LeaderCommitIndex: tt.commit, Entries: []*raft.Log{new(raft.Log)}}
			noError(t, logs.GetLog(1, req.Entries[0]))
			trans.Fill(req, tt.maxBytes)
			if n := len(req.Entries); n != tt.want || req.Entries[n-1].Index != uint64(n) {
				t.Errorf("the append has %d entries and ends at %d, want entries 1 to %d", n, req.Entries[n-1].Index, tt.want)
			}
		})
	}
}

// If Fill extends an AppendEntries request with a cached entry that has a flipped bit, AppendEntries fails and sends
// nothing.
func TestAFilledAppendWithADamagedEntryIsNotSent(t *testing.T) {
	g := guardStores(t, Config{Raw: raft.NewInmemStore()})
	noError(t, g.StoreLogs(entries(1, 3, 1)))
	g.store.(*cache).at(2).Data[0] ^= 1
	trans, inner := transportOver(t, g.Logs)
	req := &raft.AppendEntriesRequest{Term: 1, LeaderCommitIndex: 3, Entries: entries(1, 1, 1)}
	trans.Fill(req, MaxAppendBytes)
	if err := trans.AppendEntries("b", "b", req, new(raft.AppendEntriesResponse)); err == nil || inner.appends > 0 {
		t.Errorf("AppendEntries() = %v and sent %d appends, want an error and no append", err, inner.appends)
	}
}
