package znode

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"holt/tests/tier"
)

// after returns the zxids of the records after z.
func after(t testing.TB, h *EventBuffer, z Zxid) (zxids []Zxid) {
	t.Helper()
	records, whole := h.After(z)
	if !whole {
		t.Fatalf("After(%d) is incomplete; the event buffer's floor is %d", z, h.Floor())
	}
	for r := range records {
		zxids = append(zxids, r.Zxid)
	}
	return zxids
}

// EventBuffer.After returns exactly the event buffer's later records for every zxid: within chunks, at their boundaries, and
// at transactions without events. The same holds after a snapshot.
func TestEventBufferAfterEveryZxid(t *testing.T) {
	r := newRig(t)
	r.open("ann")
	var all []Zxid
	for len(all) < 2*chunkRecords+2 {
		switch {
		case len(all)%100 == 99 || len(all) == chunkRecords:
			r.doInSession("ann", watch("/quiet", ExistsWatch)) // advances the zxid without an event
			r.doInSession("ann", unwatch("/quiet", ExistsWatch))
			fallthrough
		default:
			all = append(all, r.do(set("/", "x")).Zxid)
		}
	}
	h := r.State().Events
	if len(h.full) != 2 || h.Len() != len(all) || h.Floor() != 0 {
		t.Fatalf("%d chunks, %d records, floor %d, want 3 chunks, %d records and floor 0", len(h.full)+1, h.Len(), h.Floor(), len(all))
	}
	checkEventBuffer(t, &h)
	again := decode(t, r.encoded()).Events
	checkEventBuffer(t, &again)
	for z := range r.Zxid() + 3 {
		i, _ := slices.BinarySearch(all, z+1)
		for _, h := range []*EventBuffer{&h, &again} {
			if got := after(t, h, z); !slices.Equal(got, all[i:]) {
				t.Fatalf("After(%d), reloaded = %t, yields the zxids %v, want %v", z, h == &again, got, all[i:])
			}
		}
	}
}

// EventBuffer.BytesAfter(z) is the number of bytes that a reader of the events after zxid z must decode. It is 0 at the end
// of the event buffer. Elsewhere it includes a large record at z itself, because the reader must decode that record to
// skip it.
func TestBytesAfterIncludesRecordsThatAReaderMustDecodeToSkip(t *testing.T) {
	r := newRig(t)
	before := r.do(set("/", "x")).Zxid
	large := r.do(slices.Repeat([]Op{set("/", "x")}, 1000)...).Zxid
	h := r.State().Events
	if got := h.BytesAfter(before); got != h.Bytes() {
		t.Errorf("BytesAfter() before the large record = %d, want %d", got, h.Bytes())
	}
	if got := h.BytesAfter(large); got != 0 {
		t.Errorf("BytesAfter() at the last record = %d, want 0", got)
	}
	r.do(set("/", "x"))
	h = r.State().Events
	if got := h.BytesAfter(large); got != h.Bytes() {
		t.Errorf("BytesAfter() just after the large record = %d, want %d, because it is skipped by decoding it", got, h.Bytes())
	}
}

func TestEventBufferIterationCanStopEarlyAndRestart(t *testing.T) {
	r := newRig(t)
	for range 10 {
		r.do(set("/", "x"))
	}
	h := r.State().Events
	records, _ := h.After(3)
	n := 0
	for range 2 { // the sequence can be read again
		for rec := range records {
			n++
			if rec.Zxid == 5 {
				break
			}
		}
	}
	if n != 4 {
		t.Errorf("two iterations yielded %d records, want 4", n)
	}
}

func TestANewEventBufferIsEmpty(t *testing.T) {
	h := newRig(t).State().Events
	if got := after(t, &h, 0); got != nil || h.Len() != 0 || h.Bytes() != 0 || h.Floor() != 0 {
		t.Errorf("a new event buffer has the zxids %v, %d records, %d bytes and floor %d, want it empty", got, h.Len(), h.Bytes(), h.Floor())
	}
}

// The event buffer's iterator reuses its Record, but the paths of the events stay valid after the iteration and after
// later writes.
func TestPathsOfRecordsStayValid(t *testing.T) {
	r := newRig(t)
	r.do(create("/a"), create("/a/b"))
	r.do(remove("/a/b"), remove("/a"))
	h := r.State().Events
	var paths []Path
	records, _ := h.After(0)
	for rec := range records {
		for _, e := range rec.Events {
			paths = append(paths, e.Path)
		}
	}
	for range 5000 {
		r.do(set("/", "x"))
	}
	want := []Path{path("/a"), path("/"), path("/a/b"), path("/a"), path("/a/b"), path("/a"), path("/a"), path("/")}
	if !slices.Equal(paths, want) {
		t.Errorf("the paths are %v, want %v", paths, want)
	}
}

// small is a record of one event.
func small(z Zxid) *Record {
	return &Record{Zxid: z, Events: []Event{{Type: NodeDataChanged, Path: Root}}}
}

// wide returns a record of approximately the given size.
func wide(z Zxid, bytes int) *Record {
	p := Path{long(LegacyPathBytes)}
	return &Record{Zxid: z, Events: slices.Repeat([]Event{{Type: NodeDataChanged, Path: p}}, bytes/(LegacyPathBytes+3))}
}

// checkEventBuffer checks an event buffer's totals, seek points and limits against its chunks.
func checkEventBuffer(t testing.TB, h *EventBuffer) {
	t.Helper()
	records, size, at := 0, 0, h.floor
	for _, c := range append(slices.Clone(h.full), h.tail) {
		if c.base != at {
			t.Fatalf("a chunk begins at zxid %d, want %d, where the previous one ends", c.base, at)
		}
		records, size, at = records+c.records, size+len(c.b), c.last
		if len(c.b) < 2*chunkBytes { // Reindexing a huge chunk is slow.
			again := c
			again.seekPoints = nil
			again.reindex()
			if !slices.Equal(again.seekPoints, c.seekPoints) || again.last != c.last || again.records != c.records {
				t.Fatalf("a chunk has the seek points %v, last zxid %d and %d records, but reindexing gives %v, %d and %d",
					c.seekPoints, c.last, c.records, again.seekPoints, again.last, again.records)
			}
		}
	}
	if records != h.Len() || size != h.Bytes() || len(after(t, h, h.Floor())) != records {
		t.Fatalf("the chunks hold %d records in %d bytes, but Len() = %d, Bytes() = %d and After() yields %d records",
			records, size, h.Len(), h.Bytes(), len(after(t, h, h.Floor())))
	}
	if h.Len() > MaxEventBufferRecords || h.Bytes() > MaxEventBufferBytes {
		t.Fatalf("there are %d records of %d bytes, want at most MaxEventBufferRecords and MaxEventBufferBytes", h.Len(), h.Bytes())
	}
	if h.Floor() > 0 {
		if _, whole := h.After(h.Floor() - 1); whole {
			t.Fatal("After() claims to be complete below the floor")
		}
	}
}

// The event buffer holds MaxEventBufferRecords records. One more evicts its oldest chunk of records, which does not affect
// an earlier copy of the buffer.
func TestTheEventBufferEvictsAChunkAtTheRecordLimit(t *testing.T) {
	var h EventBuffer
	for z := range Zxid(MaxEventBufferRecords) {
		h.add(small(2*z+2), &defaultRetention)
	}
	checkEventBuffer(t, &h)
	if h.Floor() != 0 || h.Len() != MaxEventBufferRecords {
		t.Errorf("at the limit, the event buffer has %d records and floor %d, want no eviction", h.Len(), h.Floor())
	}
	old := h
	h.add(small(2*MaxEventBufferRecords+2), &defaultRetention)
	checkEventBuffer(t, &h)
	if want := Zxid(2 * chunkRecords); h.Floor() != want || h.Len() != MaxEventBufferRecords+1-chunkRecords {
		t.Errorf("beyond the limit, the event buffer has %d records and floor %d, want one chunk evicted and floor %d", h.Len(), h.Floor(), want)
	}
	checkEventBuffer(t, &old)
	if old.Len() != MaxEventBufferRecords || old.Floor() != 0 {
		t.Errorf("after the eviction, an earlier copy of the event buffer has %d records and floor %d, want %d and 0", old.Len(), old.Floor(), MaxEventBufferRecords)
	}
	for z := range Zxid(3 * chunkRecords) {
		h.add(small(3*MaxEventBufferRecords+z), &defaultRetention)
	}
	checkEventBuffer(t, &h)
}

func TestTheEventBufferEvictsAChunkAtTheByteLimit(t *testing.T) {
	tier.Slow(t)
	var h EventBuffer
	z := Zxid(0)
	for h.Floor() == 0 {
		z++
		h.add(wide(z, chunkBytes/2), &defaultRetention)
		checkEventBuffer(t, &h)
	}
	if h.Bytes() < MaxEventBufferBytes-2*chunkBytes || h.Floor() != 3 {
		t.Errorf("the event buffer has floor %d and %d bytes, want floor 3 and only one chunk evicted", h.Floor(), h.Bytes())
	}
}

// With the default limits, a large record evicts earlier ones only if the total exceeds MaxEventBufferBytes. A record that
// alone exceeds that limit empties the buffer, which then accepts new records.
func TestLargeRecordsEvictEarlierOnesFromTheEventBuffer(t *testing.T) {
	var h EventBuffer
	for z := range Zxid(5000) {
		h.add(small(z+1), &defaultRetention)
	}
	h.add(wide(6000, MaxEventBufferBytes/4*3), &defaultRetention)
	checkEventBuffer(t, &h)
	if h.Floor() != 0 || h.Len() != 5001 {
		t.Errorf("a large record that fits leaves %d records and floor %d, want 5001 and 0", h.Len(), h.Floor())
	}
	h.add(wide(6001, MaxEventBufferBytes/2), &defaultRetention)
	checkEventBuffer(t, &h)
	if h.Floor() != 6000 || h.Len() != 1 {
		t.Errorf("a second large record leaves %d records and floor %d, want 1 and 6000", h.Len(), h.Floor())
	}
	t.Log("a record larger than MaxEventBufferBytes empties the event buffer")
	before := h
	h.add(wide(6002, MaxEventBufferBytes+2*LegacyPathBytes), &defaultRetention)
	checkEventBuffer(t, &h)
	if h.Floor() != 6002 || h.Len() != 0 || h.Bytes() != 0 {
		t.Errorf("an oversized record leaves %d records, %d bytes and floor %d, want 0, 0 and 6002", h.Len(), h.Bytes(), h.Floor())
	}
	h.add(small(6003), &defaultRetention)
	checkEventBuffer(t, &h)
	if got := after(t, &h, 6002); !slices.Equal(got, []Zxid{6003}) {
		t.Errorf("After(6002) = %v, want [6003]", got)
	}
	checkEventBuffer(t, &before)
}

// To bound memory, a transaction with more than maxTold watch notifications is not recorded, and empties the event
// buffer. It still consumes one-shot watches, and persistent watches fire again for the next write.
func TestTooManyNotificationsEmptyTheEventBuffer(t *testing.T) {
	r := newRig(t)
	r.do(create("/a"), create("/a/b"))
	var names []string
	for i := range maxTold/(BatchOps-2) + 1 {
		names = append(names, fmt.Sprint("session ", i))
	}
	r.open(names...)
	for _, name := range names {
		r.doInSession(name, watch("/a/b", PersistentWatch))
	}
	first := names[0]
	r.doInSession(first, watch("/", PersistentRecursive))
	r.doInSession(first, watch("/a", DataWatch))
	r.doInSession(first, watch("/a", PersistentWatch))

	r.Apply(transaction(slices.Repeat([]Op{set("/a/b", "")}, 10)))
	if rec := r.last(); rec == nil || len(rec.Told) != 10*len(names) {
		t.Fatalf("a transaction within the limit has no record with all %d notifications (any record = %t)", 10*len(names), rec != nil)
	}
	txn := transaction(slices.Repeat([]Op{set("/a/b", "")}, BatchOps))
	txn.Ops[0] = remove("/a/b")
	txn.Ops[1] = create("/a/b")
	txn.Ops[BatchOps-1] = set("/a", "")
	r.Apply(txn)
	h := r.State().Events
	checkEventBuffer(t, &h)
	if h.Len() != 0 || h.Floor() != r.Zxid() {
		t.Errorf("there are %d records, floor %d, want an empty event buffer with floor %d", h.Len(), h.Floor(), r.Zxid())
	}
	r.wantWatches(first, "persistent_recursive /", "persistent /a", "persistent /a/b")
	if cap(r.record.Told) > maxRetainedTold {
		t.Errorf("the machine retains capacity for %d notifications, want at most maxRetainedTold", cap(r.record.Told))
	}
	r.do(set("/", "x"))
	r.wantNotified(r.owner(first), "NodeDataChanged /")
}

// Once a transaction has more than maxTold notifications, a further event still fires and consumes one-shot watches.
// Persistent watches stay set, but add no notification.
func TestOnlyOneShotWatchesFireBeyondTheNotificationLimit(t *testing.T) {
	r := newRig(t)
	for i, m := range []WatchMode{ExistsWatch, PersistentWatch, PersistentRecursive, ExistsWatch} {
		r.open(fmt.Sprint(i))
		r.doInSession(fmt.Sprint(i), watch("/a", m))
	}
	r.doInSession("0", watch("/", PersistentRecursive))
	r.record.Told = make([]Told, maxTold+1)
	r.fireWatches(7, Event{Type: NodeCreated, Path: path("/a")})
	if n := len(r.record.Told) - maxTold - 1; n != 2 || r.sessions.NumWatches() != 3 {
		t.Errorf("%d notifications were added and %d watches remain, want 2 and 3", n, r.sessions.NumWatches())
	}
}

// The event buffer of a published state has every record up to the state's zxid and no later one, even while the writer
// appends to the same memory. Run this with -race.
func TestReadersSeeNoLaterRecords(t *testing.T) {
	r := newRig(t)
	r.do(create("/a"))
	var now atomic.Pointer[State]
	now.Store(r.State())
	var readers sync.WaitGroup
	for range 2 {
		readers.Go(func() {
			for last := Zxid(0); last < 3000; {
				s := now.Load()
				got := after(t, &s.Events, s.Zxid/2)
				last = s.Zxid
				if Zxid(len(got)) != s.Zxid-s.Zxid/2 || got[len(got)-1] != s.Zxid {
					t.Errorf("the state of zxid %d has %d records after %d, the last %d, want every record up to the state's zxid and no later one", s.Zxid, len(got), s.Zxid/2, got[len(got)-1])
					return
				}
			}
		})
	}
	for range 3000 {
		r.do(set("/a", "x"))
		now.Store(r.State())
	}
	readers.Wait()
}

// Machines that start from the same state change neither each other's event buffer nor that of the state.
func TestMachinesFromOneStateHaveIndependentEventBuffers(t *testing.T) {
	// A slice of three has capacity for a fourth element, so include three seek points and three chunks.
	for _, begin := range []int{1, 3*seekInterval + 5, chunkRecords - 1, chunkRecords, chunkRecords + 1, 3*chunkRecords + 5} {
		r := newRig(t)
		for range begin {
			r.do(set("/", "x"))
		}
		s := r.State()
		before := encode(t, s)
		machines := []*rig{r, {t, FromState(s)}, {t, FromState(s)}, {t, FromState(decode(t, before))}}
		for n := range chunkRecords + 10 {
			for i, m := range machines {
				m.do(put("/machine"+strings.Repeat("x", i), fmt.Sprint(n)))
			}
		}
		for i, m := range machines {
			h := m.State().Events
			checkEventBuffer(t, &h)
			if got := len(after(t, &h, s.Zxid)); got != chunkRecords+10 {
				t.Fatalf("starting from %d records, machine %d has %d records of its own, want %d", begin, i, got, chunkRecords+10)
			}
			records, _ := h.After(s.Zxid)
			for rec := range records {
				if got, want := rec.Events[0].Path.String(), "/machine"+strings.Repeat("x", i); got != want {
					t.Fatalf("starting from %d records, machine %d has a record of %s, want %s", begin, i, got, want)
				}
			}
		}
		if !bytes.Equal(encode(t, s), before) {
			t.Errorf("writes on the machines changed their shared initial state of %d records", begin)
		}
	}
}

// A transaction's record lists all its events, and those that a session's watch matched (its notifications). The
// notifications survive a snapshot.
func TestTheEventBufferReturnsTheEventsAndNotificationsOfATransaction(t *testing.T) {
	r := newRig(t)
	ann := r.open("ann")
	r.doInSession("ann", watch("/", PersistentRecursive))
	long := strings.Repeat("x", 1000)
	r.do(create("/"+long), create("/b"), set("/b", ""), remove("/b"))
	want := []string{"NodeCreated /" + long, "NodeCreated /b", "NodeDataChanged /b", "NodeDeleted /b"}
	r.wantNotified(ann, want...)
	r.wantEvents(append(want, "NodeChildrenChanged /")...)
	r.Machine = FromState(decode(t, r.encoded()))
	r.wantNotified(ann, want...)
}
