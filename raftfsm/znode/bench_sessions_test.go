package znode

import (
	"fmt"
	"runtime"
	"testing"
)

// BenchmarkFanOut measures one set that fires the one-shot watches of 5,000 sessions.
func BenchmarkFanOut(b *testing.B) {
	const sessions = 5000
	r := &rig{b, NewMachine()}
	var watches []*Txn
	for i := range sessions {
		name := fmt.Sprint("session ", i)
		r.open(name)
		watches = append(watches, sessionTxn(name, watch("/", DataWatch)))
	}
	b.ReportAllocs()
	for b.Loop() {
		b.StopTimer()
		for _, txn := range watches {
			mustApply(b, r.Machine, txn)
		}
		r.State()
		b.StartTimer()
		mustApply(b, r.Machine, transaction([]Op{set("/", "x")}))
		if n := len(r.record.Told); n != sessions || r.sessions.NumWatches() != 0 {
			b.Fatalf("%d sessions were notified and %d watches remain, want %d and 0", n, r.sessions.NumWatches(), sessions)
		}
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/sessions, "ns/watch")
}

// BenchmarkCloseSession closes a session with LegacySessionEphemerals ephemerals.
func BenchmarkCloseSession(b *testing.B) {
	r := &rig{b, NewMachine()}
	r.do(create("/service"))
	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		b.StopTimer()
		name := fmt.Sprint("session ", i)
		r.open(name)
		fill(b, r.Machine, name)
		r.State()
		b.StartTimer()
		mustApply(b, r.Machine, transaction([]Op{CloseSessionOp(key(name))}))
		if r.tree.Len() != 2 {
			b.Fatal("ephemerals remain after the session was closed")
		}
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/LegacySessionEphemerals, "ns/znode")
}

// fill creates LegacySessionEphemerals ephemerals for a session.
func fill(b *testing.B, m *Machine, name string) {
	txn := sessionTxn(name)
	for i := range LegacySessionEphemerals {
		txn.Ops = append(txn.Ops, createEphemeral(fmt.Sprintf("/service/%s-instance-%05d", name, i)))
		if len(txn.Ops) == BatchOps || i == LegacySessionEphemerals-1 {
			mustApply(b, m, txn)
			txn.Ops = txn.Ops[:0]
		}
	}
}

// BenchmarkMemory reports the heap usage of persistent and ephemeral znodes without data.
func BenchmarkMemory(b *testing.B) {
	for _, kind := range []string{"persistent", "ephemeral"} {
		b.Run(kind, func(b *testing.B) {
			const sessions = 20
			for b.Loop() {
				before := liveHeap()
				r := &rig{b, NewMachine()}
				r.do(create("/service"))
				for i := range sessions {
					name := fmt.Sprint("session ", i)
					r.open(name)
					if kind == "ephemeral" {
						fill(b, r.Machine, name)
						continue
					}
					for j := range LegacySessionEphemerals {
						r.do(create(fmt.Sprintf("/service/%s-instance-%05d", name, j)))
					}
				}
				r.eventBuffer = EventBuffer{} // The event buffer has its own limit, so exclude it.
				r.Machine = FromState(r.State())
				b.ReportMetric(float64(liveHeap()-before)/(sessions*LegacySessionEphemerals), "heap-B/znode")
				runtime.KeepAlive(r)
			}
		})
	}
}

// BenchmarkWatchAndFire adds and fires a single one-shot watch.
func BenchmarkWatchAndFire(b *testing.B) {
	r := &rig{b, NewMachine()}
	r.open("ann")
	b.ReportAllocs()
	set := transaction([]Op{set("/", "x")})
	for b.Loop() {
		mustApply(b, r.Machine, sessionTxn("ann", watch("/", DataWatch)))
		mustApply(b, r.Machine, set)
	}
}

// BenchmarkSetAmongWatches sets a deep znode, whose ancestors must be searched for recursive watches, among 1,000
// unrelated watches.
func BenchmarkSetAmongWatches(b *testing.B) {
	r := &rig{b, NewMachine()}
	for i := range 1000 {
		name := fmt.Sprint("session ", i)
		r.open(name)
		r.doInSession(name, watch(fmt.Sprint("/elsewhere/", i), ExistsWatch))
	}
	r.do(create("/a"), create("/a/b"), create("/a/b/c"), create("/a/b/c/d"))
	txn := transaction([]Op{set("/a/b/c/d", "x")})
	b.ReportAllocs()
	for b.Loop() {
		mustApply(b, r.Machine, txn)
	}
}

// BenchmarkEventBufferAfter reads a full event buffer from its start.
func BenchmarkEventBufferAfter(b *testing.B) {
	var h EventBuffer
	for z := range Zxid(MaxEventBufferRecords) {
		h.add(&Record{Zxid: z + 1, Events: []Event{{Type: NodeDataChanged, Path: path("/service-0001/instance-0001")}}}, &defaultRetention)
	}
	b.ReportAllocs()
	for b.Loop() {
		n := 0
		records, _ := h.After(0)
		for range records {
			n++
		}
		if n != MaxEventBufferRecords {
			b.Fatalf("read %d records, want MaxEventBufferRecords", n)
		}
	}
	b.ReportMetric(float64(h.Bytes())/MaxEventBufferRecords, "B/record")
}
