package raftfsm

import (
	"runtime"
	"strings"
	"testing"

	"holt/raftfsm/command"
	"holt/raftfsm/znode"
)

// The FSM reuses its decoding buffers, which must not keep applied commands in memory. Each entry ends with a large
// value and has one op, transaction or command fewer than the entry before, so it does not overwrite the previous large
// value. The heap may grow by at most a quarter of the values' total size.
func TestAppliedCommandsAreReleased(t *testing.T) {
	const entries, size = 32, 1 << 18
	big := znode.Txn{Ops: []znode.Op{znode.SetOp(znode.Root, strings.Repeat("x", size))}}
	small := znode.Txn{Ops: []znode.Op{znode.CheckOp(znode.Root)}}
	for what, commands := range map[string]func(n int) [][]byte{
		"ops": func(n int) [][]byte {
			var ops []znode.Op
			for range n {
				ops = append(ops, small.Ops...)
			}
			c := command.Command{Seq: 1, Txns: []znode.Txn{{Ops: append(ops, big.Ops...)}}}
			return [][]byte{c.Append(nil)}
		},
		"transactions": func(n int) [][]byte {
			var txns []znode.Txn
			for range n {
				txns = append(txns, small)
			}
			c := command.Command{Seq: 1, Txns: append(txns, big)}
			return [][]byte{c.Append(nil)}
		},
		"commands": func(n int) (all [][]byte) {
			for range n {
				all = append(all, (&command.Command{Seq: 1, Txns: []znode.Txn{small}}).Append(nil))
			}
			return append(all, (&command.Command{Seq: 1, Txns: []znode.Txn{big}}).Append(nil))
		},
	} {
		f, _ := newTestFSM()
		before := inUse()
		for i := range entries {
			f.apply(entryOf(uint64(i+1), 1, 1, 10, commands(entries-i)...))
		}
		if kept := inUse() - before; kept > entries*size/4 {
			t.Errorf("%s: %d bytes are retained after %d entries, want at most %d", what, kept, entries, entries*size/4)
		}
		runtime.KeepAlive(f)
	}
}

// inUse returns the number of bytes in use.
func inUse() int64 {
	runtime.GC()
	runtime.GC() // The second collection frees the objects that finalizers and pools held.
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}
