package sessions

import (
	"testing"
	"time"

	"holt/raftfsm/command"
	"holt/raftfsm/znode"
)

// A longer session timeout applies at once. A shorter one applies to later renewals and never shortens the running lease,
// even under a new leader.
func TestLeaseFollowsAChangedTimeout(t *testing.T) {
	machine, k := znode.NewMachine(), key(1)
	machine.SetRules(znode.NewestRules)
	machine.Apply(&znode.Txn{Ops: []znode.Op{znode.OpenSessionOp(k, 10_000)}})
	table := newLeaseTable(machine.State().Sessions, 0)
	takeOver := func(now, timeout time.Duration) {
		res := machine.Apply(&znode.Txn{Session: &k, Ops: []znode.Op{znode.TakeOverOp(timeout.Milliseconds())}})
		table.apply([]command.SessionChange{{Session: res.Session, Kind: command.SessionUsed}}, now)
	}
	wantDeadline := func(what string, want time.Duration) {
		t.Helper()
		early, _ := table.due(want-time.Millisecond, maxSteps)
		if due, _ := table.due(want, maxSteps); early || !due {
			t.Errorf("%s: the lease is due just before %s = %t and at that time = %t, want false and true (its deadline is %s)", what, want, early, due, table.deadline(table.leases[k]))
		}
	}

	takeOver(time.Second, 20*time.Second)
	wantDeadline("a longer timeout applies at once", 21*time.Second)
	takeOver(2*time.Second, 5*time.Second)
	takeOver(3*time.Second, 4*time.Second)
	wantDeadline("a shorter timeout does not cut the running lease", 21*time.Second)
	table.renew(table.leases[k], 20*time.Second)
	wantDeadline("later renewals use the shorter timeout", 24*time.Second)
	table = newLeaseTable(machine.State().Sessions, 4*time.Second)
	wantDeadline("a new leader honors any lease of its predecessor", 24*time.Second)
	table.renew(table.leases[k], 23*time.Second)
	takeOver(23*time.Second, time.Second)
	wantDeadline("a shorter timeout does not cut a lease that was just renewed", 27*time.Second)
	table.remove(table.leases[k])
	if n := len(table.promised); n > 0 {
		t.Errorf("the table retains %d deadlines after the session has ended, want 0", n)
	}
}
