package sessions

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math"
	"reflect"
	"testing"

	"holt/raftfsm/command"
	"holt/raftfsm/znode"
)

func sampleReplies() []leaseReply {
	return []leaseReply{
		{statusAlive, command.Lease{Owner: 300, Alive: true, Timeout: 10_000, ExpiresIn: 9_999}},
		{statusEnded, command.Lease{Owner: 2, Reason: znode.Killed}},
		{statusEnded, command.Lease{}},
		{status: statusRetry},
	}
}

// Lease requests and replies are encoded as fixed byte sequences. Members of different releases exchange them, so the
// encoding must not change.
func TestFramesAreFixed(t *testing.T) {
	k := znode.SessionKey(bytes.Repeat([]byte{7}, 32))
	for _, tt := range []struct {
		name string
		got  []byte
		want []byte
	}{
		{"a renew request", appendKeys(nil, kindRenew, []znode.SessionKey{k}), append([]byte{1, 1, 1}, k[:]...)},
		{"a touch request", appendKeys(nil, kindTouch, []znode.SessionKey{k}), append([]byte{1, 2, 1}, k[:]...)},
		{"a lookup request", appendOwners(nil, []znode.Owner{5, 300}), []byte{1, 3, 2, 5, 0xac, 2}},
		{"a list of lease replies", appendReplies(nil, kindRenew, sampleReplies()), []byte{1, 1, 4, 1, 0xac, 2, 0x90, 0x4e, 0x8f, 0x4e, 2, 2, 3, 2, 0, 0, 3}},
	} {
		if !bytes.Equal(tt.got, tt.want) {
			t.Errorf("%s is written as %x, want %x", tt.name, tt.got, tt.want)
		}
	}
}

// Renew, touch and lookup requests with MaxBatch sessions, and lease replies, are decoded to the values that were
// encoded.
func TestFramesRoundTrip(t *testing.T) {
	keys := make([]znode.SessionKey, MaxBatch)
	owners := make([]znode.Owner, MaxBatch)
	for i := range keys {
		keys[i], owners[i] = key(i), znode.Owner(i*i)
	}
	for _, kind := range []requestKind{kindRenew, kindTouch} {
		if q, err := decodeRequest(appendKeys(nil, kind, keys)); err != nil {
			t.Errorf("decodeRequest() of kind %d = %v, want nil", kind, err)
		} else if same := reflect.DeepEqual(q.keys, keys); q.kind != kind || !same {
			t.Errorf("decodeRequest() = kind %d with %d keys (unchanged = %t), want kind %d with the original keys", q.kind, len(q.keys), same, kind)
		}
	}
	if q, err := decodeRequest(appendOwners(nil, owners)); err != nil {
		t.Errorf("decodeRequest() of a lookup = %v, want nil", err)
	} else if same := reflect.DeepEqual(q.owners, owners); q.kind != kindLookup || !same {
		t.Errorf("decodeRequest() = kind %d with %d owners (unchanged = %t), want kind %d with the original owners", q.kind, len(q.owners), same, kindLookup)
	}
	if got, err := decodeReplies(appendReplies(nil, kindLookup, sampleReplies()), kindLookup); err != nil || !reflect.DeepEqual(got, sampleReplies()) {
		t.Errorf("decodeReplies() = %+v, %v, want %+v", got, err, sampleReplies())
	}
}

// decodeRequest and decodeReplies return errMalformedFrame for a lease message that is truncated, has trailing bytes or
// contains an invalid value. decodeReplies also rejects replies to another kind of request.
func TestMalformedFramesAreRefused(t *testing.T) {
	request := appendKeys(nil, kindRenew, []znode.SessionKey{key(1), key(2)})
	replies := appendReplies(nil, kindRenew, sampleReplies())
	refused := func(what string, b []byte) {
		t.Helper()
		if _, err := decodeRequest(b); !errors.Is(err, errMalformedFrame) {
			t.Errorf("%s: decodeRequest(%x) = %v, want errMalformedFrame", what, b, err)
		}
		if _, err := decodeReplies(b, kindRenew); !errors.Is(err, errMalformedFrame) {
			t.Errorf("%s: decodeReplies(%x) = %v, want errMalformedFrame", what, b, err)
		}
	}
	for n := range request {
		refused("cut short", request[:n])
	}
	for n := range replies {
		refused("cut short", replies[:n])
	}
	refused("one extra byte", append(bytes.Clone(request), 0))
	refused("one extra byte", append(bytes.Clone(replies), 0))
	for _, tt := range []struct {
		name string
		b    []byte
	}{
		{"another version", []byte{2, 1, 0}},
		{"unknown kind", []byte{1, 4, 0}},
		{"no kind", []byte{1, 0, 0}},
		{"too many", binary.AppendUvarint([]byte{1, 1}, MaxBatch+1)},
		{"a count of MaxUint64", binary.AppendUvarint([]byte{1, 1}, math.MaxUint64)},
		{"a number of eleven bytes", append([]byte{1, 1}, bytes.Repeat([]byte{0x81}, 11)...)},
		{"unknown status", []byte{1, 1, 1, 4}},
		{"alive without an owner", []byte{1, 1, 1, 1, 0, 5, 5}},
		{"remaining time above the timeout", []byte{1, 1, 1, 1, 1, 5, 6}},
		{"a timeout above the maximum", append(binary.AppendUvarint([]byte{1, 1, 1, 1, 1}, znode.MaxSessionTimeout+1), 0)},
		{"an unknown reason", []byte{1, 1, 1, 2, 1, 4}},
	} {
		refused(tt.name, tt.b)
	}
	if _, err := decodeReplies(replies, kindLookup); !errors.Is(err, errMalformedFrame) {
		t.Errorf("decodeReplies() for another kind = %v, want errMalformedFrame", err)
	}
}

// decodeRequest either returns errMalformedFrame or accepts a request that survives a round trip and has at most
// MaxBatch sessions. OnAsk fails for every input on a member that tracks no leases.
func FuzzDecodeRequest(f *testing.F) {
	f.Add(appendKeys(nil, kindRenew, []znode.SessionKey{key(1), key(2)}))
	f.Add(appendKeys(nil, kindTouch, nil))
	f.Add(appendOwners(nil, []znode.Owner{1, math.MaxUint64}))
	l := New(Config{})
	f.Fuzz(func(t *testing.T, b []byte) {
		if _, err := l.OnAsk(t.Context(), b); err == nil {
			t.Fatal("OnAsk() succeeded on a member that tracks no leases")
		}
		q, err := decodeRequest(b)
		if err != nil {
			if !errors.Is(err, errMalformedFrame) {
				t.Fatalf("decodeRequest() = %v, want errMalformedFrame", err)
			}
			return
		}
		again := appendKeys(nil, q.kind, q.keys)
		if q.kind == kindLookup {
			again = appendOwners(nil, q.owners)
		}
		if q2, err := decodeRequest(again); err != nil || !reflect.DeepEqual(q, q2) || len(q.keys)+len(q.owners) > MaxBatch {
			t.Fatalf("round trip of %+v = %+v, %v, want the same value within MaxBatch", q, q2, err)
		}
	})
}

// Accepted replies survive a round trip and number at most MaxBatch.
func FuzzDecodeReplies(f *testing.F) {
	f.Add(appendReplies(nil, kindRenew, sampleReplies()))
	f.Add(appendReplies(nil, kindTouch, nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		for _, kind := range []requestKind{kindRenew, kindTouch, kindLookup} {
			replies, err := decodeReplies(b, kind)
			if err != nil {
				if !errors.Is(err, errMalformedFrame) {
					t.Fatalf("decodeReplies() for kind %d = %v, want errMalformedFrame", kind, err)
				}
				continue
			}
			got, err := decodeReplies(appendReplies(nil, kind, replies), kind)
			if err != nil || !reflect.DeepEqual(got, replies) || len(got) > MaxBatch {
				t.Fatalf("round trip of %+v = %+v, %v, want the same value within MaxBatch", replies, got, err)
			}
		}
	})
}
