package process

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"holt/httpapi/client"
	"holt/tests/harness"
)

const (
	// registers is the number of znodes used in a round. It is small, so that clients conflict. Each round uses new
	// znodes, because a write with an unknown outcome may take effect at any later time, and the check is exponential in
	// the number of such writes.
	registers = 4
	// clientsPerMember is the number of concurrent clients of each member.
	clientsPerMember = 3
	// checkTime limits the linearizability check of one history.
	checkTime = 2 * time.Minute
)

// registerOp is a client's operation on a register.
type registerOp struct {
	register int // numbered through all rounds
	kind     registerOpKind
	value    string // to be written
	version  int64  // the version that a compareAndSet expects
}

type registerOpKind int

const (
	read registerOpKind = iota
	set
	compareAndSet
)

// registerResult is the outcome of a registerOp.
type registerResult struct {
	value   string // the value that a read returned
	version int64  // the version after the operation
	refused bool   // the expected version did not match
	unknown bool   // no response arrived
}

// register is a znode's data and version. It exists from the beginning.
type register struct {
	value   string
	version int64
}

// registerModel returns the sequential specification of a register. A write with an unknown outcome never returns, so it
// may take effect at any time after its call, even after all other operations.
func registerModel() porcupine.Model {
	return porcupine.Model{
		Partition: func(history []porcupine.Operation) [][]porcupine.Operation {
			byRegister := map[int][]porcupine.Operation{}
			for _, op := range history {
				r := op.Input.(registerOp).register
				byRegister[r] = append(byRegister[r], op)
			}
			return slices.Collect(maps.Values(byRegister))
		},
		Init: func() any { return register{} },
		Step: func(state, input, output any) (bool, any) {
			now, a, o := state.(register), input.(registerOp), output.(registerResult)
			if a.kind == read {
				return o.value == now.value && o.version == now.version, now
			}
			if a.kind == compareAndSet && a.version != now.version {
				return o.refused || o.unknown, now
			}
			next := register{a.value, now.version + 1}
			return o.unknown || !o.refused && o.version == next.version, next
		},
		DescribeOperation: func(input, output any) string { return fmt.Sprintf("%+v → %+v", input, output) },
	}
}

// history records the operations of all clients with their results.
type history struct {
	began time.Time
	mu    sync.Mutex // guards ops
	ops   []porcupine.Operation
	count atomic.Int64 // len(ops)
	round atomic.Int64 // selects the registers in use
}

// add records an operation that has completed or whose outcome is unknown.
func (h *history) add(client int, a registerOp, o registerResult, call time.Time) {
	op := porcupine.Operation{ClientId: client, Input: a, Output: o, Call: int64(call.Sub(h.began)), Return: int64(time.Since(h.began))}
	if o.unknown {
		op.Return = math.MaxInt64
	}
	h.mu.Lock()
	h.ops = append(h.ops, op)
	h.mu.Unlock()
	h.count.Add(1)
}

// work sends random operations to one member and records them, until ctx is canceled.
func (h *history) work(ctx context.Context, t *testing.T, c *client.Client, id int) {
	versions := map[int]int64{} // as last seen
	for i := 0; ctx.Err() == nil; i++ {
		r := int(h.round.Load())*registers + rand.IntN(registers)
		a := registerOp{register: r, kind: registerOpKind(rand.IntN(3)), value: fmt.Sprintf("%d/%d", id, i)}
		a.version = versions[a.register]
		call := time.Now()
		o, err := executeOp(ctx, c, a)
		switch {
		case err == nil:
			versions[a.register] = o.version
		case a.kind == read:
			continue // A failed read observed nothing.
		case errors.Is(err, client.BadVersion):
			o.refused = true
			versions[a.register]++ // a guess, so that some hit and some miss
		case errors.Is(err, client.OutcomeUnknown) || ctx.Err() != nil:
			o.unknown = true
		case errors.Is(err, client.Unreachable), errors.Is(err, client.NoLeader), errors.Is(err, client.Behind):
			continue // The write was definitely not applied.
		default:
			t.Errorf("the operation %+v failed unexpectedly: %v", a, err)
			return
		}
		h.add(id, a, o, call)
	}
}

// executeOp sends one operation and returns its result.
func executeOp(ctx context.Context, c *client.Client, a registerOp) (registerResult, error) {
	path := fmt.Sprintf("/register-%d", a.register)
	when := client.Any()
	switch a.kind {
	case read:
		z, err := c.Get(ctx, path, client.Linearizable)
		if err != nil {
			return registerResult{}, err
		}
		return registerResult{value: string(z.Data), version: z.Stat.Version}, nil
	case compareAndSet:
		when = client.Version(a.version)
	}
	w, err := c.Put(ctx, path, []byte(a.value), when)
	if err != nil {
		return registerResult{}, err
	}
	return registerResult{version: w.Stat.Version}, nil
}

// testLinearizableUnderFaults runs clients on all members, calls fault once per round, and checks the recorded history.
func testLinearizableUnderFaults(t *testing.T, c *harness.Cluster, fault func(round int, awaitOps func(int64))) {
	t.Helper()
	c.Start()
	rounds := kills(t)
	for r := range (rounds + 1) * registers {
		if _, err := c.Client(0).Put(t.Context(), fmt.Sprintf("/register-%d", r), nil, client.CreateOnly()); err != nil {
			t.Fatal(err)
		}
	}
	h := &history{began: time.Now()}
	ctx, stop := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	t.Cleanup(func() { stop(); wg.Wait() })
	for i := range len(c.Members) * clientsPerMember {
		cl, err := client.New(client.Config{Endpoints: c.URLs(i)[:1], Timeout: 5 * time.Second, Unreachable: time.Second})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(cl.Close)
		wg.Go(func() { h.work(ctx, t, cl, i) })
	}
	awaitOps := func(n int64) {
		t.Helper()
		from := h.count.Load()
		harness.EventuallyObserved(t, harness.SettleTime, fmt.Sprintf("the clients complete %d more operations", n), func() (any, bool) {
			done := h.count.Load() - from
			return done, done >= n
		})
	}
	for i := range rounds {
		awaitOps(200)
		fault(i, awaitOps)
		awaitOps(100)
		h.round.Add(1)
	}
	awaitOps(200)
	stop()
	wg.Wait()
	checkLinearizable(t, h.ops)
}

func TestOperationsAreLinearizableWhileMembersAreKilled(t *testing.T) {
	t.Parallel()
	c := bin.NewCluster(t, 3, nil)
	testLinearizableUnderFaults(t, c, func(round int, awaitOps func(int64)) {
		victim := c.Leader()
		if round%2 == 1 {
			victim = c.Followers()[0]
		}
		victim.Kill()
		awaitOps(150)
		victim.Start().Ready()
	})
}

// A frozen leader still believes that it leads when it resumes. It must not serve stale reads then.
func TestOperationsAreLinearizableWhileLeadersFreeze(t *testing.T) {
	t.Parallel()
	c := bin.NewCluster(t, 3, nil)
	testLinearizableUnderFaults(t, c, func(_ int, awaitOps func(int64)) {
		frozen := c.Leader()
		frozen.Signal(syscall.SIGSTOP)
		awaitOps(150) // A new leader serves these.
		frozen.Signal(syscall.SIGCONT)
	})
	c.Equal()
}

// checkLinearizable checks that the history is linearizable, and that it has both successful and refused operations.
func checkLinearizable(t *testing.T, ops []porcupine.Operation) {
	t.Helper()
	var unknown, refused, done int
	for _, op := range ops {
		switch o := op.Output.(registerResult); {
		case o.unknown:
			unknown++
		case o.refused:
			refused++
		default:
			done++
		}
	}
	begun := time.Now()
	result := porcupine.CheckOperationsTimeout(registerModel(), ops, checkTime)
	t.Logf("%d operations done, %d refused for their version, %d with an unknown outcome: %v after %v", done, refused, unknown, result,
		time.Since(begun).Round(time.Millisecond))
	if result != porcupine.Ok {
		t.Errorf("the history is not known to be linearizable: %v", result)
	}
	if done == 0 || refused == 0 {
		t.Errorf("the history has %d successful and %d refused operations, want some of each", done, refused)
	}
}

// The model of a znode that the linearizability tests use rejects a stale read and a successful write at an old version.
// It accepts a fresh read, an old value read during the write, and a write with an unknown outcome.
func TestTheRegisterModelRejectsStaleReadsAndWrites(t *testing.T) {
	at := func(call, end int64, a registerOp, o registerResult) porcupine.Operation {
		return porcupine.Operation{Input: a, Output: o, Call: call, Return: end}
	}
	wrote := at(1, 2, registerOp{kind: set, value: "new"}, registerResult{version: 1})
	for name, c := range map[string]struct {
		op   porcupine.Operation
		want porcupine.CheckResult
	}{
		"fresh":                                {at(3, 4, registerOp{kind: read}, registerResult{value: "new", version: 1}), porcupine.Ok},
		"stale":                                {at(3, 4, registerOp{kind: read}, registerResult{}), porcupine.Illegal},
		"old value, concurrent with the write": {at(1, 4, registerOp{kind: read}, registerResult{}), porcupine.Ok},
		"set on an old version": {at(3, 4, registerOp{kind: compareAndSet, version: 0, value: "x"}, registerResult{version: 1}),
			porcupine.Illegal},
		"unknown outcome": {at(3, math.MaxInt64, registerOp{kind: compareAndSet, version: 0, value: "x"}, registerResult{unknown: true}),
			porcupine.Ok},
	} {
		if got := porcupine.CheckOperations(registerModel(), []porcupine.Operation{wrote, c.op}); got != (c.want == porcupine.Ok) {
			t.Errorf("%s: CheckOperations() = %v, want the verdict %v", name, got, c.want)
		}
	}
}
