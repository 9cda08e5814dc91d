package znode

import (
	"fmt"

	"pgregory.net/rapid"
)

// drawTime draws the next time: usually close to the current time, sometimes minutes later or close to an expiry.
func drawTime(t *rapid.T, model *naiveModel) int64 {
	now := model.time + int64(rapid.IntRange(-2, 5).Draw(t, "passed"))
	switch rapid.IntRange(0, 39).Draw(t, "long") {
	case 0:
		now += TombstoneTime / 2
	case 1, 2:
		now += int64(rapid.IntRange(100_000, OutcomeTime+10).Draw(t, "minutes"))
	case 3, 4, 5:
		if len(model.outcomes) > 0 {
			now = rapid.SampledFrom(model.outcomes).Draw(t, "kept").due + int64(rapid.IntRange(0, 1).Draw(t, "past it"))
		}
	case 6, 7, 8:
		if expiring := model.duePaths(now + 400_000); len(expiring) > 0 {
			due, _ := model.due(rapid.SampledFrom(expiring).Draw(t, "goes"))
			now = max(now, due-int64(rapid.IntRange(0, 1).Draw(t, "before it")))
		}
	}
	return now
}

// drawCreateOrPut draws a create or a put of any mode.
func drawCreateOrPut(t *rapid.T, model *naiveModel, p, data string, session bool) Op {
	modes := []Mode{Persistent, Container, PersistentWithTTL, Persistent, Container, PersistentSequential, PersistentSequentialWithTTL}
	if session && rapid.IntRange(0, 3).Draw(t, "persistent") < 3 {
		modes = []Mode{Ephemeral, Ephemeral, EphemeralSequential}
	}
	m := rapid.SampledFrom(modes).Draw(t, "mode")
	op := Op{Kind: Create, Mode: m, Data: data, Parents: rapid.IntRange(0, 3).Draw(t, "parents") == 3}
	switch {
	case m.Sequential():
		if p != "/" {
			p += rapid.SampledFrom([]string{"", "/", "/b", "/__lock__"}).Draw(t, "suffix")
		}
		if m == EphemeralSequential && rapid.Bool().Draw(t, "queue") {
			op.Kind = Put
		}
	case rapid.Bool().Draw(t, "put"):
		op.Kind = Put
	}
	op.Path = Path(prefix(p))
	if m.HasTTL() {
		op.TTL = drawTTL(t)
	}
	if model.newestRules {
		op.ACL = drawACL(t)
		op.ItemACL = op.Kind == Create && op.ACL.IsOpen() && rapid.Bool().Draw(t, "item")
		op.ForLock = op.Kind == Create && m == Container && data == "" && rapid.Bool().Draw(t, "for a lock")
		op.MustPersist = op.Kind == Put && m == Persistent && rapid.Bool().Draw(t, "must persist")
	}
	return op
}

// drawAversion may add an aversion to a delete or a check, mostly the one that the znode has.
func drawAversion(t *rapid.T, model *naiveModel, op Op) Op {
	if model.newestRules && rapid.Bool().Draw(t, "with aversion") {
		op.Aversion = new(model.nodes[op.Path.String()].aversion + rapid.SampledFrom([]int64{0, 0, 1}).Draw(t, "off"))
	}
	return op
}

// drawNewTTL may add a TTL to a set.
func drawNewTTL(t *rapid.T, model *naiveModel, op Op) Op {
	if model.newestRules && rapid.IntRange(0, 3).Draw(t, "with TTL") == 0 {
		op.Mode, op.TTL = PersistentWithTTL, drawTTL(t)
	}
	return op
}

// drawSetACL draws another ACL for a znode, mostly at the aversion that it has.
func drawSetACL(t *rapid.T, model *naiveModel, p string) Op {
	op := SetACLOp(path(p), drawACL(t))
	n := model.nodes[p]
	if rapid.Bool().Draw(t, "tagged") {
		op.If = []Tag{{n.aversion + int64(rapid.SampledFrom([]int{0, 0, 1}).Draw(t, "off")), Zxid(n.czxid)}}
	}
	return op
}

func drawTTL(t *rapid.T) int64 {
	return rapid.SampledFrom([]int64{1, 5, 300_000, MaxTTL}).Draw(t, "ttl")
}

// drawCheckSession draws a check of the transaction's own session, or of a live, ended or unknown one.
func drawCheckSession(t *rapid.T, model *naiveModel, session bool) Op {
	var owners []Owner
	if session {
		owners = append(owners, 0)
	}
	for _, k := range model.live() {
		owners = append(owners, Owner(model.sessions[k].owner))
	}
	if len(owners) == 0 || rapid.IntRange(0, 9).Draw(t, "not alive") == 0 {
		owners = []Owner{1, 77}
	}
	return CheckSessionOp(rapid.SampledFrom(owners).Draw(t, "owner"))
}

// drawLoad draws a load. It often copies the existing znode's mode, which would rarely match by chance.
func drawLoad(t *rapid.T, model *naiveModel, p, data string) Op {
	m := rapid.SampledFrom([]Mode{Persistent, Container, PersistentWithTTL}).Draw(t, "mode")
	ttl := int64(0)
	if m.HasTTL() {
		ttl = drawTTL(t)
	}
	n, exists := model.nodes[p]
	if exists && n.owner == 0 && rapid.IntRange(0, 3).Draw(t, "alike") > 0 {
		m, ttl = n.mode()
		if rapid.Bool().Draw(t, "same") {
			data = n.data
		}
	}
	op := LoadOp(path(p), data, m, ttl, rapid.Bool().Draw(t, "replace"))
	if rapid.Bool().Draw(t, "with ACL") {
		op.WithACL = true
		if model.newestRules {
			op.ACL = drawACL(t)
		}
	}
	return op
}

// drawReap draws a reap op, based on either a current or a stale view of the tree.
func drawReap(t *rapid.T, model *naiveModel, p string) Op {
	if expiring := model.duePaths(model.now); len(expiring) > 0 && rapid.IntRange(0, 4).Draw(t, "any") > 0 {
		p = rapid.SampledFrom(expiring).Draw(t, "goes")
	}
	n := model.nodes[p]
	seen := Tag{Version: n.version, Czxid: Zxid(n.czxid)}
	switch rapid.IntRange(0, 9).Draw(t, "stale") {
	case 0:
		seen.Czxid++
	case 1:
		seen.Version++
	}
	return ReapOp(path(p), seen)
}

// drawOnce may give a transaction a new or a used idempotency key, or replace it with a retry of an earlier transaction.
func drawOnce(t *rapid.T, past []*Txn, txn *Txn) *Txn {
	for _, op := range txn.Ops {
		if op.Kind == Reap {
			return txn
		}
	}
	switch what := rapid.IntRange(0, 9).Draw(t, "once"); {
	case what < 3:
		txn.Once = NewOnce(fmt.Sprint(len(past)), txn)
	case what < 6 && len(past) > 0:
		again := *past[len(past)-1-rapid.IntRange(0, min(len(past)-1, 20)).Draw(t, "ago")]
		s := again.Ops[0].Session
		if again.Ops[0].Kind == OpenSession {
			again.Ops = []Op{OpenSessionOp(drawKey(t), s.Timeout)} // Each retry has a new session ID.
		}
		txn = &again
	case what == 6 && len(past) > 0:
		one := past[len(past)-1-rapid.IntRange(0, min(len(past)-1, 5)).Draw(t, "ago")]
		txn.Once = &Once{Key: one.Once.Key, Print: txn.Fingerprint()}
	}
	if first := &txn.Ops[0]; first.Kind == OpenSession && txn.Once != nil {
		first.Session.Seal = Seal{byte(rapid.IntRange(0, 255).Draw(t, "seal"))}
	}
	return txn
}

func drawType(t *rapid.T, model *naiveModel, op Op) Op {
	if model.newestRules && (op.has(createsZnode) || op.Kind == Set) {
		op.Type = Type(rapid.IntRange(0, int(InferredType)).Draw(t, "type"))
	}
	return op
}
