package watch

import (
	"bytes"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"unsafe"

	"holt/raftfsm/znode"
)

// A shared message is encoded once for each format. The encoding of an unshared message is not cached.
func TestASharedMessageIsEncodedOncePerFormat(t *testing.T) {
	r := newRig(t)
	one, two := r.subscribe(filterOnA(), 0), r.subscribe(filterOnA(), 0)
	alone := r.subscribe(Filter{Paths: paths("/b"), Data: true}, 0)
	r.doAndPublish(create("/a"), create("/b"))
	a, b, c := r.first(one), r.first(two), r.first(alone)
	calls := 0
	encode := func(what string) func() []byte { return func() []byte { calls++; return []byte(what) } }
	for range 3 {
		if got := string(a.Encoded(0, encode("zero"))) + string(b.Encoded(1, encode("one"))) + string(b.Encoded(0, encode("?"))); got != "zeroonezero" {
			t.Errorf("encoded as %s, want zeroonezero", got)
		}
	}
	if calls != 2 {
		t.Errorf("encoded %d times, want 2", calls)
	}
	c.Encoded(0, encode("alone"))
	if r.hub.encodings.bytes != 2*encodedBytes+len("zeroone") {
		t.Errorf("the cache holds %d bytes, want %d for the two shared encodings", r.hub.encodings.bytes, 2*encodedBytes+len("zeroone"))
	}
	standalone := &Message{Zxid: 3}
	if got := standalone.Encoded(1, encode("made")); string(got) != "made" {
		t.Errorf("Encoded() of a message without a hub = %q, want \"made\"", got)
	}
}

// PreviousEvent returns the last of a path's earlier events, unless too many others have followed it.
func TestPreviousEventSearchesOnlyRecentEvents(t *testing.T) {
	r := newRig(t)
	r.do(create("/old"), create("/busy"))
	for range maxEventSearch {
		r.do(write("/busy"))
	}
	r.do(create("/a"), create("/b"))
	r.do(write("/a"))
	for range 100 {
		r.do(write("/busy"))
	}
	m := &Message{Zxid: r.do(remove("/old"), remove("/a"), remove("/b"), create("/new"))}
	for _, p := range paths("/old", "/a", "/b", "/new") {
		m.Events = append(m.Events, znode.Event{Path: p})
	}
	r.do(create("/b"), write("/new"))
	want := map[string]znode.EventType{"/a": znode.NodeDataChanged, "/b": znode.NodeCreated}
	for _, e := range m.Events {
		got, found := m.PreviousEvent(e.Path, &r.State().Events)
		if wantType, wantFound := want[e.Path.String()]; found != wantFound || got.Type != wantType {
			t.Errorf("PreviousEvent(%s) = %v, %t, want %v, %t", e.Path, got.Type, found, wantType, wantFound)
		}
	}
}

func TestPreviousEventLooksPastALargeTransaction(t *testing.T) {
	r := newRig(t)
	r.do(create("/a"))
	var large []znode.Op
	for i := range maxEventSearch + 1 {
		large = append(large, create(fmt.Sprint("/n", i)))
	}
	r.do(large...)
	m := &Message{Zxid: r.do(remove("/a")), Events: []znode.Event{{Path: paths("/a")[0]}}}
	if got, found := m.PreviousEvent(m.Events[0].Path, &r.State().Events); !found || got.Type != znode.NodeCreated {
		t.Errorf("PreviousEvent(/a) = %v, %t, want its creation", got.Type, found)
	}
}

func (r *rig) first(s *Subscription) *Message {
	r.Helper()
	buf := make([]*Message, 1)
	if n, _, _ := s.Take(buf); n != 1 {
		r.Fatal("Take() returned no message, want 1")
	}
	return buf[0]
}

// The cache evicts its oldest encoding first and skips oversized ones. Both are encoded again on demand.
func TestTheEncodingCacheIsBounded(t *testing.T) {
	var cache encodingCache
	size := MaxEncodedBytes/10 - encodedBytes
	calls := 0
	get := func(m *Message, size int) {
		t.Helper()
		if b := m.Encoded(0, func() []byte { calls++; return bytes.Repeat([]byte{byte(m.Zxid)}, size) }); len(b) != size || b[0] != byte(m.Zxid) {
			t.Errorf("message %d is encoded as %d bytes of %d, want %d bytes of its zxid", m.Zxid, len(b), b[0], size)
		}
	}
	var all []*Message
	for z := range znode.Zxid(10) {
		all = append(all, &Message{Zxid: z, encodings: &cache})
		get(all[z], size)
	}
	for _, m := range all {
		get(m, size)
	}
	if calls != 10 {
		t.Fatalf("ten messages that fit in the cache were encoded %d times, want 10", calls)
	}
	get(&Message{Zxid: 10, encodings: &cache}, size)
	get(all[1], size)
	if calls != 11 {
		t.Errorf("encoded %d times, want 11 because the second message is still cached", calls)
	}
	get(all[0], size)
	get(all[0], size)
	if calls != 12 {
		t.Errorf("encoded %d times, want 12 because the first message was evicted", calls)
	}
	large := &Message{Zxid: 11, encodings: &cache}
	get(large, maxEncodedEach+1)
	get(large, maxEncodedEach+1)
	if calls != 14 || cache.bytes > MaxEncodedBytes || len(cache.queue) != 10 {
		t.Errorf("after an oversized message, encoded %d times and cached %d messages in %d bytes, want 14, 10 and at most %d", calls, len(cache.queue), cache.bytes, MaxEncodedBytes)
	}
}

// Several goroutines encode, read and evict the same messages. This is mainly for the race detector.
func TestConcurrentEncodingOfSharedMessagesIsSafe(t *testing.T) {
	var cache encodingCache
	all := make([]Message, 8)
	for i := range all {
		all[i].Zxid, all[i].encodings = znode.Zxid(i), &cache
	}
	var calls atomic.Int64
	var wg sync.WaitGroup
	for range 4 {
		wg.Go(func() {
			for range 3 {
				for i := range all {
					b := all[i].Encoded(i%2, func() []byte { calls.Add(1); return bytes.Repeat([]byte{byte(i)}, maxEncodedEach-encodedBytes-20) })
					if b[0] != byte(i) || b[len(b)-1] != byte(i) {
						t.Errorf("the encoding of message %d starts with %d and ends with %d, want its own number", i, b[0], b[len(b)-1])
					}
				}
			}
		})
	}
	wg.Wait()
	sum := 0
	for _, e := range cache.queue {
		sum += e.size
	}
	if sum != cache.bytes || sum > MaxEncodedBytes {
		t.Errorf("%d bytes are kept, %d counted, want equal sizes within MaxEncodedBytes", sum, cache.bytes)
	}
}

// A message copies its paths, so that it does not keep a chunk of the event buffer in memory.
func TestMessagePinsNothing(t *testing.T) {
	r := newRig(t)
	live := r.subscribe(Filter{Paths: paths("/"), Recursive: true, Data: true}, 0)
	r.do(create("/a"))
	r.doAndPublish(create("/a/b"), write("/"))
	late := r.subscribe(live.filter, 0)
	buffered := map[*byte]bool{}
	h := r.State().Events
	records, _ := h.After(0)
	for rec := range records {
		for _, e := range rec.Events {
			buffered[unsafe.StringData(e.Path.String())] = true
		}
	}
	for _, s := range []*Subscription{live, late} {
		buf := make([]*Message, 5)
		n, _, _ := s.Take(buf)
		if n != 2 {
			t.Fatalf("Take() returned %d messages, want 2", n)
		}
		for _, m := range buf[:n] {
			for _, e := range m.Events {
				if !e.Path.IsRoot() && buffered[unsafe.StringData(e.Path.String())] {
					t.Errorf("the path %s shares memory with the event buffer (live subscription: %t), want a copy", e.Path, s == live)
				}
			}
		}
	}
}
