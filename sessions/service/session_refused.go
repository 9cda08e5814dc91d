package service

import (
	"context"

	"holt/raftfsm/znode"
)

// CloseIfProvisional closes the caller's session if it has never had the login that is required. The protocol calls it
// after it has sent a refusal on which clients give up. It may block for a second.
//
// A program that starts again after each refusal would otherwise fill its address's budget of provisional sessions. Such a
// session holds nothing, so it is safe to end it early. If that fails, it expires.
func (s *Service) CloseIfProvisional(c *Caller) {
	if live := s.sessionForLogin(c); live == nil || !live.Provisional {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), failureRecordWait)
	defer cancel()
	// The generation protects a session in which the client has since logged in on a newer connection.
	txns := []znode.Txn{{Ops: []znode.Op{znode.CloseSessionOp(*c.Session)}, Generation: c.Generation}}
	_, _ = s.proposer.ProposeAllUntil(ctx, txns, nil)
}
