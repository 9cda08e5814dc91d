package znode

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"strings"
	"testing"
	"time"
)

// BenchmarkFullHistory measures an op while a history of the default size evicts.
func BenchmarkFullHistory(b *testing.B) {
	const budget, long, scattered, znodes = 256 << 20, 1000, 50, 50_000
	value := strings.Repeat("x", 200)
	r := newRigWith(b, NewestRules)
	r.SetSettings(Settings{HistoryBytes: budget, SurplusBytes: budget / 8})
	r.do(create("/long"), create("/scattered"))
	apply := func(ops []Op) {
		mustApply(b, r.at(rightTime+int64(r.Zxid())).Machine, transaction(ops))
		r.State()
	}
	paths := make([]Path, znodes)
	for i := range paths {
		paths[i] = path(fmt.Sprintf("/scattered/node-%010d", i))
		r.do(PutOp(paths[i], value))
	}
	ops := make([]Op, 2*long)
	createAndDelete := func(prefix uint64) {
		for i := range long {
			p := Path{fmt.Sprintf("/long/%d-%d", prefix, i)}
			ops[i], ops[long+i] = CreateOp(p, value, Persistent), DeleteOp(p)
		}
		apply(ops[:long])
		apply(ops[long:])
	}
	for _, workload := range []struct {
		name        string
		ops, warmUp int
		step        func()
	}{
		{"fresh names", 2 * long, 300, func() { createAndDelete(uint64(r.Zxid())) }},
		{"reused names", 2 * long, 300, func() { createAndDelete(rand.Uint64N(8)) }},
		{"scattered", scattered, 12_000, func() {
			for i := range scattered {
				ops[i] = SetOp(paths[rand.IntN(znodes)], value)
			}
			apply(ops[:scattered])
		}},
	} {
		for range workload.warmUp {
			workload.step()
		}
		b.Run(workload.name, func(b *testing.B) {
			for b.Loop() {
				workload.step()
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*workload.ops), "ns/znode")
		})
	}
}

// BenchmarkLongestApply reports the longest transaction while a history of ten times the default size fills with small trails,
// while they are all replaced, and while they move to another pool. It needs about 8 GB of memory.
func BenchmarkLongestApply(b *testing.B) {
	const budget, znodes, opsPerTransaction = 10 * 256 << 20, 3_500_000, 100
	var longest time.Duration
	for b.Loop() {
		r := newRigWith(b, NewestRules)
		r.SetSettings(Settings{HistoryBytes: budget})
		ops := make([]Op, opsPerTransaction)
		applyToAll := func(op func(Path) Op) {
			for first := 0; first < znodes; first += len(ops) {
				for i := range ops {
					ops[i] = op(Path{fmt.Sprintf("/%07d", first+i)})
				}
				began := time.Now()
				mustApply(b, r.at(rightTime+10*int64(r.Zxid())).Machine, transaction(ops))
				r.State()
				longest = max(longest, time.Since(began))
			}
		}
		for range 3 {
			applyToAll(func(p Path) Op { return PutOp(p, "x") })
		}
		applyToAll(func(p Path) Op { return DeleteOp(p) })
	}
	b.ReportMetric(longest.Seconds()*1000, "longest-ms")
}

// BenchmarkWholeHistory reports the steps that visit every trail of a history with 350,000.
func BenchmarkWholeHistory(b *testing.B) {
	const budget, znodes, opsPerTransaction = 10 * 256 << 20, 350_000, 100
	spent := map[string]time.Duration{}
	measure := func(name string, step func()) {
		runtime.GC()
		began := time.Now()
		step()
		spent[name] += time.Since(began)
	}
	for b.Loop() {
		r := newRigWith(b, NewestRules)
		r.SetSettings(Settings{HistoryBytes: budget})
		r.do(create("/team"))
		ops := make([]Op, opsPerTransaction)
		for first := 0; first < 2*znodes; first += len(ops) {
			for i := range ops {
				ops[i] = put(fmt.Sprintf("/team/%07d", (first+i)%znodes), "x")
			}
			mustApply(b, r.at(rightTime+10*int64(r.Zxid())).Machine, transaction(ops))
		}
		measure("set-quota", func() { r.do(SetQuotaOp(path("/team"), QuotaLimits{Count: 2 * znodes, Bytes: Unlimited, Hard: true})) })
		measure("remove-quota", func() { r.do(RemoveQuotaOp(path("/team"))) })
		measure("restart", func() { r.Machine = FromState(r.State()) })
		measure("lower-budget", func() { r.SetSettings(Settings{HistoryBytes: 1 << 20}) })
	}
	for name, d := range spent {
		b.ReportMetric(d.Seconds()*1000/float64(b.N), name+"-ms")
	}
}
