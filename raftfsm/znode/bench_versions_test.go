package znode

import (
	"fmt"
	"strings"
	"testing"
)

// BenchmarkOverwrite measures a write to one of a number of znodes, with and without previous versions. As on a busy
// member, a state is published after every 32 writes, and the budget for the versions is full.
func BenchmarkOverwrite(b *testing.B) {
	data := strings.Repeat("x", 256)
	for _, znodes := range []int{1, 1000, 100_000, 1_000_000} {
		for _, budget := range []int64{0, 32 << 20} {
			b.Run(fmt.Sprintf("znodes=%d/history=%d", znodes, budget), func(b *testing.B) {
				m := newVersionsRig(b, Settings{HistoryBytes: budget}).Machine
				paths := make([]Path, znodes)
				for i := range paths {
					paths[i] = path(fmt.Sprintf("/bench/%d/key-%d", i/perDir, i))
				}
				txn, writes := &Txn{Author: testAuthor, Ops: make([]Op, 1)}, 0
				write := func(p Path) {
					txn.Ops[0] = Op{Kind: Put, Path: p, Data: data, Parents: true}
					mustApply(b, m, txn)
					if writes++; writes%32 == 0 {
						m.State()
						m.Advance(int64(writes/16), 1)
					}
				}
				for _, p := range paths {
					write(p)
				}
				for range 160_000 {
					write(paths[writes*7919%znodes])
				}
				b.ReportAllocs()
				for b.Loop() {
					write(paths[writes*7919%znodes])
				}
			})
		}
	}
}
