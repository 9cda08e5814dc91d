package raftfsm

import (
	"bytes"
	"errors"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

func sampleAppend() *raft.AppendEntriesRequest {
	return &raft.AppendEntriesRequest{
		ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("m1"), Addr: []byte("m1:7"),
		Term: 7, PrevLogEntry: 300, PrevLogTerm: 6, LeaderCommitIndex: 299,
		Entries: []*raft.Log{
			{Index: 301, Term: 6, Type: raft.LogCommand, Data: []byte("data"), Extensions: []byte("x"), AppendedAt: time.Unix(1700000000, 5)},
			{Index: 302, Term: 7, Type: raft.LogNoop, AppendedAt: time.Unix(1700000001, 0)},
		},
	}
}

func encodeAppend(req *raft.AppendEntriesRequest) []byte {
	return bytes.Join(new(appendEncoder).encode(req), nil)
}

// AppendEntries requests and responses are unchanged by a round trip, and a truncated request is rejected.
func TestAppendsSurviveEncoding(t *testing.T) {
	want := sampleAppend()
	b := encodeAppend(want)
	if got, err := decodeAppend(b); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("decodeAppend() = %+v, %v, want %+v", got, err, want)
	}
	for n := range len(b) {
		if got, err := decodeAppend(b[:n]); err == nil {
			t.Errorf("the first %d of %d bytes were decoded as %+v, want an error", n, len(b), got)
		}
	}
	for flags := range 8 {
		want, waiting := raft.AppendEntriesResponse{Term: 7, LastLog: 300, Success: flags&1 != 0, NoRetryBackoff: flags&2 != 0}, flags&4 != 0
		var got raft.AppendEntriesResponse
		gotWaiting, err := decodeAppendResponse(encodeAppendResponse(&want, waiting), &got)
		if err != nil || gotWaiting != waiting || !reflect.DeepEqual(got, want) {
			t.Errorf("decodeAppendResponse() = %+v, %t, %v, want %+v, %t", got, gotWaiting, err, want, waiting)
		}
	}
}

// The Raft types that an append contains must have as many fields as when the encoding was written. A later version of
// the library may add a field that the encoding would silently drop.
func TestTheEncodingOfAppendsKnowsEveryField(t *testing.T) {
	for typ, want := range map[reflect.Type]int{
		reflect.TypeFor[raft.AppendEntriesRequest]():  7,
		reflect.TypeFor[raft.AppendEntriesResponse](): 5,
		reflect.TypeFor[raft.RPCHeader]():             3,
		reflect.TypeFor[raft.Log]():                   6,
	} {
		if got := typ.NumField(); got != want {
			t.Errorf("%v has %d fields, but the encoding was written for %d", typ, got, want)
		}
	}
}

// FuzzDecodeAppend checks that decoding never panics, and that a decoded request is unchanged by a round trip.
func FuzzDecodeAppend(f *testing.F) {
	f.Add(encodeAppend(sampleAppend()))
	f.Fuzz(func(t *testing.T, b []byte) {
		req, err := decodeAppend(b)
		if err != nil {
			return
		}
		if again, err := decodeAppend(encodeAppend(req)); err != nil || !reflect.DeepEqual(again, req) {
			t.Errorf("a round trip of %+v returned %+v, %v, want it unchanged", req, again, err)
		}
	})
}

// Another leader may have truncated a member's log, so a handover must not rely on what it acknowledged in an earlier term.
func TestAcknowledgmentsOfAnEarlierTermAreForgotten(t *testing.T) {
	_, n := newTestFSM()
	f := &follower{node: n, id: "m1"}
	n.followers.all = []*follower{f}
	f.appended(&raft.AppendEntriesRequest{Term: 2, PrevLogEntry: 20}, true)
	f.appended(&raft.AppendEntriesRequest{Term: 4, PrevLogEntry: 10}, true)
	if got := n.followers.acknowledged(server{Name: "m1"}, 4); got != 10 {
		t.Errorf("acknowledged() = %d in the later term, want 10", got)
	}
}

// A member of version 7 or earlier has no call for appends. They must reach it on the library's transport, because only the entry
// that raises the version stops it from serving stale reads.
func TestAnAppendUsesTheLibrarysTransportIfAMemberLacksTheCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, _ := newForwardingNode(t) // Its peer knows only kindForward.
		n.cfg.RPCTimeout = time.Second
		f := &follower{node: n, id: "leader", at: "leader:7", ctx: t.Context()}
		if err := f.appendOnLine(sampleAppend(), new(raft.AppendEntriesResponse)); !errors.Is(err, errNoLine) {
			t.Errorf("appendOnLine() = %v, want %v", err, errNoLine)
		}
	})
}
