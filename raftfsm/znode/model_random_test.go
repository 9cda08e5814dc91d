package znode

import (
	"cmp"
	"maps"
	"slices"

	"pgregory.net/rapid"
)

// samplePaths returns so few paths that most ops interact. "!" sorts before "/", and "~" after it.
func samplePaths() []string {
	paths := []string{"/", "/item-0000000009", "/item-0000000009/taken", "/item-0000000009/b"}
	for _, a := range []string{"a", "a!", "a~"} {
		paths = append(paths, "/"+a)
		for _, b := range []string{"b", "c"} {
			paths = append(paths, "/"+a+"/"+b, "/"+a+"/"+b+"/d")
		}
	}
	return paths
}

func drawTags(t *rapid.T, model *naiveModel, p string) []Tag {
	n := model.nodes[p]
	one := rapid.Custom(func(t *rapid.T) Tag {
		tag := Tag{Version: n.version + int64(rapid.SampledFrom([]int{0, 0, 0, 1, -1}).Draw(t, "off"))}
		switch rapid.IntRange(0, 3).Draw(t, "czxid") {
		case 0, 1:
			tag.Czxid = Zxid(n.czxid)
		case 2:
			tag.Czxid = Zxid(n.czxid + 1)
		}
		return tag
	})
	return rapid.SliceOfN(one, 0, 2).Draw(t, "tags")
}

// drawOp draws an op. It can be ephemeral only if session is true.
func drawOp(t *rapid.T, model *naiveModel, session bool) Op {
	p := rapid.SampledFrom(samplePaths()).Draw(t, "path")
	if rapid.IntRange(0, 2).Draw(t, "there") == 0 {
		p = rapid.SampledFrom(model.paths()).Draw(t, "path")
		if rapid.IntRange(0, 3).Draw(t, "below") == 3 {
			p = path(p).Child("b").String()
		}
	}
	data := rapid.StringN(0, 4, 8).Draw(t, "data")
	switch rapid.SampledFrom([]string{
		"create", "create", "sequential", "put", "put", "set", "set", "delete", "delete", "check", "absent", "delete tree",
		"reads", "reads", "check session", "load", "load", "raise", "reap", "set acl",
	}).Draw(t, "op") {
	case "create", "sequential", "put":
		return drawType(t, model, drawCreateOrPut(t, model, p, data, session))
	case "set":
		return drawType(t, model, drawNewTTL(t, model, set(p, data, drawTags(t, model, p)...)))
	case "delete":
		return drawAversion(t, model, remove(p, drawTags(t, model, p)...))
	case "delete tree":
		return drawAversion(t, model, DeleteTreeOp(path(p), drawTags(t, model, p)...))
	case "check":
		return drawAversion(t, model, check(p, drawTags(t, model, p)...))
	case "reads":
		return rapid.SampledFrom([]Op{GetOp(path(p)), ChildrenOp(path(p)), ExistsOp(path(p))}).Draw(t, "read")
	case "check session":
		return drawCheckSession(t, model, session)
	case "load":
		return drawType(t, model, drawLoad(t, model, p, data))
	case "raise":
		return RaiseOp(path(p), uint64(rapid.IntRange(0, 12).Draw(t, "created")))
	case "reap":
		return drawReap(t, model, p)
	case "set acl":
		return drawSetACL(t, model, p)
	}
	return absent(p)
}

// drawOps draws a transaction. A long random one would almost always fail, so half of the time it keeps only the ops
// that succeed on a copy of the model.
func drawOps(t *rapid.T, model *naiveModel) *Txn {
	txn := &Txn{Session: drawSession(t, model), Who: drawWho(t, model)}
	n := rapid.IntRange(1, 20).Draw(t, "ops")
	careful := rapid.Bool().Draw(t, "careful")
	ahead := model.clone()
	for range n {
		op := drawOp(t, ahead, txn.Session != nil)
		if careful {
			if a := ahead.apply(&Txn{Ops: []Op{op}, Session: txn.Session, Who: txn.Who}); a.code != "ok" {
				continue
			}
			ahead.zxid = model.zxid // The ops of a transaction share one zxid.
		}
		txn.Ops = append(txn.Ops, op)
	}
	if len(txn.Ops) == 0 {
		txn.Ops = []Op{check("/")}
	}
	return txn
}

var sessionNames = []string{"ann", "bob", "cid", "dan", "eve"}

func drawKey(t *rapid.T) SessionKey { return key(rapid.SampledFrom(sessionNames).Draw(t, "session")) }

// drawSession usually draws a live session, and sometimes an arbitrary one or none.
func drawSession(t *rapid.T, model *naiveModel) *SessionKey {
	k := drawKey(t)
	switch live := model.live(); {
	case rapid.IntRange(0, 9).Draw(t, "any") == 7:
		return &k
	case len(live) == 0 || rapid.IntRange(0, 9).Draw(t, "nobody") == 7:
		return nil
	default:
		k = rapid.SampledFrom(live).Draw(t, "live")
		return &k
	}
}

// live returns the keys of the live sessions, oldest first.
func (t *naiveModel) live() []SessionKey {
	return slices.SortedFunc(maps.Keys(t.sessions), func(a, b SessionKey) int {
		return cmp.Compare(t.sessions[a].owner, t.sessions[b].owner)
	})
}

func drawEnd(t *rapid.T, model *naiveModel) Op {
	owners := []int64{model.zxid}
	for _, s := range model.live() {
		owners = append(owners, model.sessions[s].owner)
	}
	for _, e := range model.ended {
		owners = append(owners, e.owner)
	}
	o := Owner(rapid.SampledFrom(owners).Draw(t, "owner"))
	switch rapid.IntRange(0, 4).Draw(t, "end") {
	case 0:
		return CloseSessionOp(drawKey(t))
	case 1:
		return KillSessionOp(o)
	}
	used := Zxid(rapid.SampledFrom([]int{0, 0, 0, 1, 2}).Draw(t, "slack"))
	for _, s := range model.sessions {
		if Owner(s.owner) == o {
			used += Zxid(max(s.used-1, 0))
		}
	}
	return ExpireSessionOp(o, used, uint64(rapid.IntRange(1, 2).Draw(t, "term")))
}

// drawTxn draws a new transaction or a retry of an earlier one.
func drawTxn(t *rapid.T, model *naiveModel, past []*Txn) *Txn {
	alone := func(op Op) *Txn { return &Txn{Ops: []Op{op}} }
	what := rapid.SampledFrom([]string{
		"ops", "ops", "ops", "watch", "ops", "end", "watch", "unwatch", "ops", "watch", "open", "unwatch",
	}).Draw(t, "transaction")
	switch what {
	case "open":
		return drawOnce(t, past, alone(OpenSessionOp(drawKey(t), int64(rapid.IntRange(100, 102).Draw(t, "timeout")))))
	case "end":
		return drawOnce(t, past, alone(drawEnd(t, model)))
	}
	session := drawSession(t, model)
	if what == "ops" || session == nil {
		return drawOnce(t, past, drawOps(t, model))
	}
	p := path(rapid.SampledFrom(samplePaths()).Draw(t, "path"))
	mode := WatchMode(rapid.IntRange(int(DataWatch), int(PersistentRecursive)).Draw(t, "mode"))
	txn := &Txn{Session: session, Who: drawWho(t, model), Ops: []Op{AddWatchOp(p, mode)}}
	if what == "unwatch" {
		if mine := model.watchesOf(*session); len(mine) > 0 && rapid.Bool().Draw(t, "there") {
			w := rapid.SampledFrom(mine).Draw(t, "watch")
			p = path(w.path)
			mode, _ = ParseWatchMode(w.mode)
		}
		if rapid.IntRange(0, 3).Draw(t, "any") == 0 {
			mode = AnyWatch
		}
		txn.Ops[0] = RemoveWatchOp(p, mode)
	}
	return txn
}

func (t *naiveModel) watchesOf(k SessionKey) []modelWatch {
	return slices.DeleteFunc(slices.Clone(t.watches), func(w modelWatch) bool { return w.owner != t.sessions[k].owner })
}
