package raftfsm_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sort"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/anishathalye/porcupine"

	"holt/raftfsm/command"
	"holt/raftfsm/raftfsmtest"
	"holt/raftfsm/znode"
	"holt/tests/tier"
)

// The size of one history. HOLT_TEST_SEEDS sets the number of seeds, and HOLT_TEST_SEED selects a single one.
const (
	historySeeds   = 3
	historyClients = 6
	historyKeys    = 4
	historyLength  = 12 * time.Second
	historyFaults  = 14
	historyMinOps  = 50  // fewer completed ops would prove little
	historyPauses  = 600 // minimum number of pauses per client, so that the number of ops does not depend on the length
	// historySnapshot is the SnapshotBytes setting. It causes dozens of snapshots, but they do not dominate the run time.
	historySnapshot = 16 << 10
	checkTimeout    = 3 * time.Minute
)

// input is one client operation on one znode. A znode is identified by its unique data, its version and its czxid, so
// that a recreated znode cannot be mistaken for the old one.
type input struct {
	kind byte // 'r'ead, 'p'ut, 's'et at tag, 'd'elete at tag, 'c'reate
	key  int
	data string
	tag  znode.Tag
}

// seen is a znode, or its absence, as a client observed it.
type seen struct {
	exists  bool
	data    string
	version int64
	czxid   znode.Zxid
}

type output struct {
	unknown bool // the op may be applied now, later or never
	code    znode.Code
	seen    seen // the znode after the op, or the result of a read
}

// model returns the model of one znode. The czxid is not known in advance, so after a create with an unknown outcome it
// stays undetermined until a client observes it.
func model() porcupine.Model {
	m := porcupine.NondeterministicModel{
		Partition: func(history []porcupine.Operation) [][]porcupine.Operation {
			by := make([][]porcupine.Operation, historyKeys)
			for _, op := range history {
				k := op.Input.(input).key
				by[k] = append(by[k], op)
			}
			return by
		},
		Init:              func() []any { return []any{seen{}} },
		Step:              func(s, in, out any) []any { return step(s.(seen), in.(input), out.(output)) },
		Equal:             func(a, b any) bool { return a == b },
		DescribeOperation: func(in, out any) string { return fmt.Sprintf("%+v → %+v", in, out) },
	}
	return m.ToModel()
}

// step returns all possible states of the znode after the op, given the client's result. It returns none if that result
// is impossible.
func step(s seen, in input, out output) []any {
	if in.kind == 'r' {
		return matching(s, out.seen)
	}
	if (in.kind == 's' || in.kind == 'd') && s.exists && s.czxid == 0 {
		// The czxid is still unknown, so the op's tag may or may not match it.
		meant, other := s, s
		meant.czxid, other.czxid = in.tag.Czxid, in.tag.Czxid+1
		states := decided(meant, in, out)
		for _, next := range decided(other, in, out) {
			if next == any(other) {
				next = s // still unknown
			}
			states = append(states, next)
		}
		return states
	}
	return decided(s, in, out)
}

// decided is like step, for a znode whose state is known.
func decided(s seen, in input, out output) []any {
	next, code := apply(s, in)
	switch {
	case out.unknown && next == s:
		return []any{s}
	case out.unknown:
		return []any{s, next} // The op is applied either never or at this point.
	case out.code != code:
		return nil
	case code != znode.OK || in.kind == 'd':
		return []any{next}
	}
	return matching(next, out.seen)
}

// matching returns s completed with the observed fields, if both can describe the same znode.
func matching(s, got seen) []any {
	if s.exists && got.exists && s.czxid == 0 {
		s.czxid = got.czxid
	}
	if s != got {
		return nil
	}
	return []any{s}
}

// apply returns the effect of the op on the znode.
func apply(s seen, in input) (seen, znode.Code) {
	switch {
	case in.kind == 'c' && s.exists:
		return s, znode.NodeExists
	case (in.kind == 'c' || in.kind == 'p') && !s.exists:
		return seen{exists: true, data: in.data}, znode.OK
	case in.kind == 'p':
		return seen{true, in.data, s.version + 1, s.czxid}, znode.OK
	case !s.exists:
		return s, znode.NoNode
	case in.tag.Version != s.version || in.tag.Czxid != s.czxid:
		return s, znode.BadVersion
	case in.kind == 'd':
		return seen{}, znode.OK
	}
	return seen{true, in.data, s.version + 1, s.czxid}, znode.OK
}

// history records the operations of all clients.
type history struct {
	mu  sync.Mutex // guards ops and seq
	ops []porcupine.Operation
	seq int64
}

// now returns a logical timestamp, because virtual time does not advance while the bubble is computing.
func (h *history) now() int64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.seq++
	return h.seq
}

func (h *history) add(client int, in input, out output, call int64) {
	ret := h.now()
	if out.unknown {
		ret = 1 << 60 // The op may take effect at any later time.
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.ops = append(h.ops, porcupine.Operation{ClientId: client, Input: in, Output: out, Call: call, Return: ret})
}

// client operates on random znodes through random members until ctx is done, waiting less than pause between
// operations. It uses read for reads.
func (h *history) client(ctx context.Context, c *raftfsmtest.Cluster, id int, pause time.Duration, rng *rand.Rand, read readFunc) {
	known := make([]seen, historyKeys) // the znodes as this client last saw them
	for n := 0; ctx.Err() == nil; n++ {
		key := rng.IntN(historyKeys)
		in := input{kind: "rrrrppssssddc"[rng.IntN(13)], key: key, data: fmt.Sprintf("%d.%d", id, n)}
		if in.kind == 's' || in.kind == 'd' {
			in.tag = znode.Tag{Version: known[key].version, Czxid: known[key].czxid}
			if !known[key].exists {
				in.kind = 'r'
			}
		}
		node := c.Node(rng.IntN(c.Len()))
		if node != nil {
			opCtx, cancel := context.WithTimeout(context.Background(), time.Duration(50+rng.IntN(1500))*time.Millisecond)
			call := h.now()
			out, done := do(opCtx, node, in, read)
			cancel()
			if done {
				h.add(id, in, out, call)
				if !out.unknown {
					known[key] = out.seen
				}
			}
		}
		time.Sleep(time.Duration(rng.Int64N(int64(pause))))
	}
}

type node interface {
	Propose(context.Context, *znode.Txn) (*znode.Result, error)
	Linearizable(context.Context) (*znode.State, error)
	State() (*znode.State, error)
}

type readFunc func(ctx context.Context, n node) (*znode.State, error)

func byReadIndex(ctx context.Context, n node) (*znode.State, error) { return n.Linearizable(ctx) }
func byOwnState(_ context.Context, n node) (*znode.State, error)    { return n.State() }

func keyPath(key int) znode.Path { return znode.MustPath(fmt.Sprintf("/k%d", key)) }

// do performs one op and reports whether it may have had an effect.
func do(ctx context.Context, n node, in input, read readFunc) (out output, done bool) {
	p := keyPath(in.key)
	var op znode.Op
	switch in.kind {
	case 'r':
		s, err := read(ctx, n)
		if err != nil {
			return output{}, false
		}
		return output{seen: seenOf(s.Tree.Get(p))}, true
	case 'p':
		op = znode.PutOp(p, in.data)
	case 'c':
		op = znode.CreateOp(p, in.data, znode.Persistent)
	case 's':
		op = znode.SetOp(p, in.data, in.tag)
	case 'd':
		op = znode.DeleteOp(p, in.tag)
	}
	r, err := n.Propose(ctx, &znode.Txn{Ops: []znode.Op{op}})
	switch {
	case errors.Is(err, command.ErrUnknown):
		return output{unknown: true}, true
	case err != nil:
		return output{}, false
	}
	out = output{code: r.Code, seen: seenOf(r.Ops[0].Znode)}
	if in.kind == 'd' && r.Code == znode.OK {
		out.seen = seen{}
	}
	return out, true
}

func seenOf(n *znode.Znode) seen {
	if n == nil {
		return seen{}
	}
	return seen{true, n.Data(), n.Version(), n.Czxid()}
}

// run records one history with faults in virtual time. It checks liveness between faults, and compares the members at the end.
func run(t *testing.T, seed uint64, read readFunc) []porcupine.Operation {
	var h history
	synctest.Test(t, func(t *testing.T) {
		rng := rand.New(rand.NewPCG(seed, 1))
		c := raftfsmtest.New(t, raftfsmtest.Config{Members: 3 + 2*int(seed%2), SnapshotBytes: historySnapshot, Network: raftfsmtest.RandomNetwork(seed)})
		h.during(c, seed, historyLength, read, func(ctx context.Context) {
			injectFaults(ctx, c, rng, func() { requireLiveMajority(t, c, rng) })
		}, nil)
	})
	return h.ops
}

// during records client operations under faults for the given duration. It then repairs all faults, calls afterRepair if it
// is not nil, compares the members, and adds their final state to the history.
func (h *history) during(c *raftfsmtest.Cluster, seed uint64, length time.Duration, read readFunc, faults func(context.Context), afterRepair func()) {
	c.WaitReady()
	ctx, cancel := context.WithTimeout(context.Background(), length)
	defer cancel()
	var wg sync.WaitGroup
	for id := range historyClients {
		wg.Go(func() { h.client(ctx, c, id, length/historyPauses, rand.New(rand.NewPCG(seed, uint64(2+id))), read) })
	}
	faults(ctx)
	wg.Wait()
	repairAll(c)
	if afterRepair != nil {
		afterRepair()
	}
	final := c.Converge()
	for key := range historyKeys {
		call := h.now()
		h.add(historyClients, input{kind: 'r', key: key}, output{seen: seenOf(final.Tree.Get(keyPath(key)))}, call)
	}
}

// For several seeds, concurrent clients read and write during random faults. The Porcupine checker must find the
// recorded operations linearizable. Between faults, a repaired majority must accept a write, and the members' final
// states must agree.
func TestOperationsDuringRandomFaultsAreLinearizable(t *testing.T) {
	tier.Slow(t)
	tier.Race(t)
	histories, done := 0, 0
	for _, seed := range tier.Seeds(t, historySeeds) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			histories++
			done += checkHistoryWithFaults(t, seed)
		})
	}
	// The faults of a single seed may leave no quorum from the start to the end.
	if done < histories*historyMinOps {
		t.Errorf("only %d ops completed in %d histories, want at least %d on average", done, histories, historyMinOps)
	}
}

// The reads and writes that concurrent clients record during random faults (a "history" to the Porcupine checker) are
// linearizable. This test runs one seed, so that the quick tests also cover the guarantee.
func TestOneHistoryWithFaultsIsLinearizable(t *testing.T) {
	if done := checkHistoryWithFaults(t, historySeeds+1); done < historyMinOps {
		t.Errorf("only %d ops completed, want at least %d", done, historyMinOps)
	}
}

// checkHistoryWithFaults records and checks one history, and returns the number of ops with a known outcome.
func checkHistoryWithFaults(t *testing.T, seed uint64) int {
	ops := run(t, seed, byReadIndex)
	done, unknown := 0, 0
	for _, op := range ops {
		if op.Output.(output).unknown {
			unknown++
		} else {
			done++
		}
	}
	t.Logf("%d ops done, %d of unknown outcome", done, unknown)
	if got := porcupine.CheckOperationsTimeout(model(), ops, checkTimeout); got != porcupine.Ok {
		t.Errorf("the linearizability check returned %v, want Ok (HOLT_TEST_SEED=%d repeats the faults)\n%s", got, seed, explain(ops))
	}
	return done
}

// explain describes, for each znode, the ops around the first one that cannot be linearized.
func explain(ops []porcupine.Operation) string {
	var b strings.Builder
	m := model()
	for key, part := range m.Partition(ops) {
		slices.SortFunc(part, func(a, b porcupine.Operation) int { return cmp.Compare(a.Call, b.Call) })
		// The shortest prefix that is not linearizable ends with the offending op.
		n := sort.Search(len(part), func(n int) bool { return !porcupine.CheckOperations(m, part[:n+1]) })
		if n == len(part) {
			continue
		}
		fmt.Fprintf(&b, "znode %d:\n", key)
		for _, op := range part[max(0, n-15):min(n+5, len(part))] {
			fmt.Fprintf(&b, "  client %d [%d, %d] %s\n", op.ClientId, op.Call, op.Return, m.DescribeOperation(op.Input, op.Output))
		}
	}
	return b.String()
}

// This test validates the linearizability check itself. If the clients read a member's local state instead of using a
// read index, the checker must report a violation for at least one of 50 seeds.
func TestTheLinearizabilityCheckerDetectsStaleReads(t *testing.T) {
	tier.Slow(t)
	const most = 50
	for seed := uint64(1); seed <= most; seed++ {
		if porcupine.CheckOperationsTimeout(model(), run(t, seed, byOwnState), checkTimeout) == porcupine.Illegal {
			return
		}
	}
	t.Errorf("the checker accepted local reads as linearizable for all %d seeds, want a violation", most)
}

// The znode model that the linearizability tests use gives the expected verdict for six handwritten sequences of
// operations.
func TestTheModelAcceptsOnlyLinearizableHistories(t *testing.T) {
	op := func(call, ret int64, in input, out output) porcupine.Operation {
		return porcupine.Operation{Input: in, Output: out, Call: call, Return: ret}
	}
	put := func(d string) input { return input{kind: 'p', data: d} }
	at := func(d string, version int64) output {
		return output{seen: seen{d != "", d, version, znode.Zxid(strings.Count(d, "")) / 2}}
	}
	read, lost := input{kind: 'r'}, output{unknown: true}
	tests := []struct {
		name string
		want bool
		ops  []porcupine.Operation
	}{
		{"a read after a write", true, []porcupine.Operation{op(1, 2, put("a"), at("a", 0)), op(3, 4, read, at("a", 0))}},
		{"a stale read", false, []porcupine.Operation{op(1, 2, put("a"), at("a", 0)), op(3, 4, read, output{})}},
		{"a write with an unknown outcome that is applied later", true, []porcupine.Operation{
			op(1, 99, put("a"), lost), op(2, 3, read, output{}), op(4, 5, read, at("a", 0))}},
		{"a write with an unknown outcome that is seen and then lost", false, []porcupine.Operation{
			op(1, 99, put("a"), lost), op(2, 3, read, at("a", 0)), op(4, 5, read, output{})}},
		{"a write that is applied twice", false, []porcupine.Operation{
			op(1, 2, put("a"), at("a", 0)), op(3, 4, put("b"), at("b", 1)), op(5, 6, read, at("a", 2))}},
		{"a set at an outdated version", false, []porcupine.Operation{
			op(1, 2, put("a"), at("a", 0)), op(3, 4, put("b"), at("b", 1)),
			op(5, 6, input{kind: 's', data: "c", tag: znode.Tag{Version: 0, Czxid: 1}}, at("c", 1))}},
	}
	for _, tt := range tests {
		if got := porcupine.CheckOperations(model(), tt.ops); got != tt.want {
			t.Errorf("%s: CheckOperations() = %t, want %t", tt.name, got, tt.want)
		}
	}
}
