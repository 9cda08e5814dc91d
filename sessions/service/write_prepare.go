package service

import (
	"context"
	"slices"
	"strconv"

	"holt/raftfsm/znode"
)

// prepare applies the rules that are checked before a proposal, and adds the author and the identities that Apply needs.
// Every transaction of a client passes through it, whether it comes from Write, a Pipeline or a Sequence.
//
// repeatable says whether a transaction that is rejected for lack of identities can be proposed again. If so, the
// identities enter the log only if there is an ACL or a policy. Otherwise they always do, in case the first ACL arrives
// while the transaction is in flight. Only the state says whether all members can read them, so a member that has just
// started waits until it has caught up or ctx ends.
func (s *Service) prepare(ctx context.Context, c *Caller, txns []znode.Txn, repeatable bool) error {
	if err := s.logins.Check(&c.Identity); err != nil { // A request can take long to arrive, or consist of many writes.
		return err
	}
	if err := s.RequireLogin(c); err != nil && slices.ContainsFunc(txns, needsLogin) {
		return err
	}
	for i := range txns {
		for k := range txns[i].Ops {
			if err := s.CheckOpData(&txns[i].Ops[k]); err != nil {
				return err
			}
		}
	}
	state, err := s.reader.State()
	if err != nil {
		if repeatable {
			return nil // A member that has not caught up can still forward the write.
		}
		if state, err = s.reader.Linearizable(ctx); err != nil {
			return err
		}
	}
	if err := s.requireWritable(state, c, &txns[0].Ops[0]); err != nil {
		return err
	}
	c.setAuthor(state, txns)
	if state.Guarded() || !repeatable && state.Rules >= znode.FourthRules {
		for i := range txns {
			txns[i].Who = c.Identity.Who()
		}
	}
	return nil
}

// needsLogin reports whether RequireLogin applies to a transaction. It does not apply to the upkeep of a session,
// because a ZooKeeper client can log in only after it has one.
func needsLogin(txn znode.Txn) bool {
	switch txn.Ops[0].Kind {
	case znode.OpenSession, znode.TakeOver, znode.CloseSession, znode.Heard:
		return false
	}
	return true
}

// CheckOpData returns an error with the code TooLarge if an op would store more than Settings.MaxDataBytes in a znode.
// Every write is checked anyway. A protocol calls it to blame one op or one request, and not the batch that contains it.
func (s *Service) CheckOpData(op *znode.Op) error {
	switch op.Kind {
	case znode.Create, znode.Put, znode.Set, znode.Load: // Other kinds use Data for their arguments.
		return s.DataLimit().Check(op.Path, op.Data)
	}
	return nil
}

// DataLimit is the most data that a write may store in a znode, in bytes.
type DataLimit int

// DataLimit returns Settings.MaxDataBytes.
func (s *Service) DataLimit() DataLimit { return DataLimit(s.settings.MaxDataBytes) }

// Check returns an error with the code TooLarge if the data that is meant for the znode at path exceeds the limit.
func (limit DataLimit) Check(path znode.Path, data string) error {
	if len(data) <= int(limit) {
		return nil
	}
	return &Error{
		Code: TooLarge, Path: path.String(), Limit: int64(limit), Size: int64(len(data)),
		Detail: "the data of " + path.String() + " has more than " + strconv.Itoa(int(limit)) + " bytes",
	}
}
