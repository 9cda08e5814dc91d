package service

import (
	"errors"
	"testing"
	"time"

	"holt/internal/service/limits"
	"holt/internal/service/login"
	"holt/raftfsm/acl"
	"holt/raftfsm/znode"
)

// machineStateReader is a Reader of which only State may be called.
type machineStateReader struct {
	Reader
	machine *znode.Machine
}

func (r machineStateReader) State() (*znode.State, error) { return r.machine.State(), nil }

// The memory that a member keeps about sessions does not grow with the number of those that have ended.
func TestAMemberForgetsEndedSessions(t *testing.T) {
	logins, loginErr := login.New(login.Config{Super: acl.DigestOf("root", "root").Name})
	table, limitsErr := limits.New(limits.Config{})
	c := &Caller{Claim: new(limits.Claim)}
	if err := errors.Join(loginErr, limitsErr); err != nil {
		t.Fatal(err)
	}
	if err := logins.Password(t.Context(), &c.Identity, "root", "root", c.Address); err != nil {
		t.Fatal(err)
	}
	table.Open(c.Claim, c.Client(), time.Now())
	defer c.Claim.Close()
	m := znode.NewMachine()
	s := &Service{reader: machineStateReader{machine: m}}
	for i := range minSessionUsers + 10 {
		key := znode.SessionKey{1, byte(i), byte(i >> 8)}
		s.noteSessionUser(c, m.Apply(&znode.Txn{Ops: []znode.Op{znode.OpenSessionOp(key, 10_000)}}))
		leave, ok := s.EnterRenewalLane(c, key)
		if !ok {
			t.Fatalf("session %d was not admitted to the lane for renewals", i)
		}
		leave()
		m.Apply(&znode.Txn{Ops: []znode.Op{znode.CloseSessionOp(key)}})
	}
	if n := len(s.census.users); n > minSessionUsers {
		t.Errorf("the users of %d sessions are remembered, want at most %d", n, minSessionUsers)
	}
	if n, used := len(s.renewalLane.inFlight), table.InUse(limits.RenewalLane); n != 0 || used != 0 {
		t.Errorf("the lane for renewals has %d sessions and %d units in use, want none", n, used)
	}
}
