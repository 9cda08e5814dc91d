package znode

import (
	"fmt"
	"slices"
	"strings"
)

// modelOutcome is a stored response, together with a description of its request.
type modelOutcome struct {
	key         [16]byte
	requestText string
	response    modelResponse
	zxid        int64
	due, owner  int64
}

// requestText describes a transaction. It omits the key and seal of a new session, which differ in each retry.
func requestText(txn *Txn) string {
	var b strings.Builder
	if txn.Session != nil {
		fmt.Fprintf(&b, "by %x ", txn.Session[:])
	}
	for _, op := range txn.Ops {
		s := SessionOp{}
		if op.Session != nil {
			s = *op.Session
		}
		if op.Kind == OpenSession {
			s.Key, s.Seal = SessionKey{}, Seal{}
		}
		op.Session = nil
		if len(op.If) == 0 {
			op.If = nil
		}
		fmt.Fprintf(&b, "%#v %#v;", op, s)
	}
	return b.String()
}

// storedOutcome returns the latest outcome for a key, unless it has expired.
func (t *naiveModel) storedOutcome(key [16]byte) *modelOutcome {
	for i := len(t.outcomes) - 1; i >= 0; i-- {
		if o := &t.outcomes[i]; o.key == key {
			if o.due < t.now && !t.isSessionAlive(o.owner) {
				return nil
			}
			return o
		}
	}
	return nil
}

func (t *naiveModel) isSessionAlive(owner int64) bool {
	for _, s := range t.sessions {
		if s.owner == owner {
			return true
		}
	}
	return false
}

// wasEvicted reports whether a key's outcome was trimmed, and the second in which it expires has not ended.
func (t *naiveModel) wasEvicted(key [16]byte) bool {
	return slices.ContainsFunc(t.evicted, func(o modelOutcome) bool { return o.key == key && t.now <= (o.due+999)/1000*1000 })
}

// refuseAtOnce returns the response to a transaction that is rejected because of its key.
func (t *naiveModel) refuseAtOnce(txn *Txn, code string) modelResponse {
	a := modelResponse{code: code, zxid: t.zxid, ops: []modelResult{{code: code, at: txn.Ops[0].Path.String()}}}
	for len(a.ops) < len(txn.Ops) {
		a.ops = append(a.ops, modelResult{code: "rolled_back"})
	}
	return a
}

// replayResponse returns the response to a transaction that reuses the outcome's key.
func (o *modelOutcome) replayResponse(t *naiveModel, txn *Txn) modelResponse {
	if o.requestText != requestText(txn) {
		return t.refuseAtOnce(txn, "idempotency_mismatch")
	}
	for i, op := range txn.Ops {
		if _, exists := t.nodes[op.Path.String()]; exists && (op.Kind == Get || op.Kind == Children || op.Kind == Exists) && !t.may(op.Path.String(), "r") {
			a := modelResponse{code: "no_auth", failed: i, zxid: t.zxid}
			for range i {
				a.ops = append(a.ops, modelResult{code: "ok"})
			}
			a.ops = append(a.ops, modelResult{code: "no_auth", at: op.Path.String()})
			for len(a.ops) < len(txn.Ops) {
				a.ops = append(a.ops, modelResult{code: "rolled_back"})
			}
			return a
		}
	}
	a := o.response
	a.replayed, a.gone = true, o.endedWithSession(t, txn)
	return a
}

// endedWithSession reports whether all effects of the transaction ended with its session.
func (o *modelOutcome) endedWithSession(t *naiveModel, txn *Txn) bool {
	if o.response.code != "ok" || o.owner == 0 || t.isSessionAlive(o.owner) {
		return false
	}
	ephemeral, lasting := 0, 0
	for i, op := range txn.Ops {
		own := o.response.ops[i].node.owner == o.owner
		switch op.Kind {
		case OpenSession:
			ephemeral++
		case Create, Put, Set, SetACL:
			if own {
				ephemeral++
			} else {
				lasting++
			}
		case Delete:
			if !own {
				lasting++
			}
		case CloseSession, Load, Raise, Reap:
			lasting++
		}
	}
	return ephemeral > 0 && lasting == 0
}

// keep stores a response for ten minutes. It also drops some expired outcomes, but extends those of live sessions.
func (t *naiveModel) keep(txn *Txn, a modelResponse) {
	const tenMinutes = 600_000
	o := modelOutcome{key: txn.Once.Key, requestText: requestText(txn), response: a, zxid: t.zxid, due: t.now + tenMinutes, owner: t.session}
	if txn.Ops[0].Kind == OpenSession {
		o.owner = a.ops[0].session
	}
	if txn.Session != nil { // The session may not exist.
		o.owner = t.sessions[*txn.Session].owner
	}
	t.outcomes = append(t.outcomes, o)
	for range 16 {
		head := t.outcomes[0]
		if head.due >= t.now {
			break
		}
		t.outcomes = t.outcomes[1:]
		again := slices.ContainsFunc(t.outcomes, func(o modelOutcome) bool { return o.key == head.key })
		if t.isSessionAlive(head.owner) && !again {
			head.due = t.now + tenMinutes
			t.outcomes = append(t.outcomes, head)
		}
	}
}

// trimOutcomes keeps only the newest n outcomes. The newest rules remember the others, unless they have expired.
func (t *naiveModel) trimOutcomes(n int) {
	for ; len(t.outcomes) > n; t.outcomes = t.outcomes[1:] {
		if o := t.outcomes[0]; t.newestRules && o.due >= t.time {
			t.evicted = append(t.evicted, o)
		}
	}
}
