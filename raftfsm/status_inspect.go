package raftfsm

import (
	"context"
	"errors"
	"fmt"

	"holt/raftfsm/peer"
)

// MaxInspectionBytes limits a response of Config.Inspect. It shares a connection with read indexes and probes.
const MaxInspectionBytes = 4 << 20

// ErrCannotInspect means that a member runs a release that does not answer Inspect.
var ErrCannotInspect = errors.New("the member runs a release that does not report this")

// Inspect returns the result of Config.Inspect on the named member, which may be this one. It needs neither a leader nor
// a quorum.
func (n *Node) Inspect(ctx context.Context, member, topic string) ([]byte, error) {
	if member == n.cfg.Name {
		return n.onInspect(ctx, peer.Peer{}, kindInspect, []byte(topic))
	}
	all := n.servers()
	i := indexOf(all, member)
	if i < 0 {
		return nil, fmt.Errorf("%s is not a member", member)
	}
	conn, err := n.calls.Get(ctx, all[i].target())
	if err != nil {
		return nil, err
	}
	b, err := conn.Call(ctx, kindInspect, []byte(topic))
	if refusal, ok := errors.AsType[*peer.RemoteError](err); ok && refusal.Code == peer.CodeUnknownKind {
		return nil, ErrCannotInspect
	}
	return b, err
}

func (n *Node) onInspect(ctx context.Context, _ peer.Peer, _ byte, topic []byte) ([]byte, error) {
	if n.cfg.Inspect == nil {
		return nil, ErrCannotInspect
	}
	b, err := n.cfg.Inspect(ctx, string(topic))
	if len(b) > MaxInspectionBytes {
		return nil, fmt.Errorf("the response has %d bytes; the limit is %d", len(b), MaxInspectionBytes)
	}
	return b, err
}
