package main

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"path"
	"strings"

	"holt/httpapi/client"
	"holt/raftfsm/acl"
	"holt/raftfsm/znode"
)

// These steps of TestProtectedValuesStayProtected put a lock or a change of an ACL in the way of a write. Each has a subtree of its own.

// ProposeAllUntil runs w.beforeWrite once, just before the next proposal.
func (w *protectedWorld) ProposeAllUntil(ctx context.Context, txns []znode.Txn, timeUp <-chan struct{}) ([]*znode.Result, error) {
	if f := w.beforeWrite.Swap(nil); f != nil {
		(*f)()
	}
	return w.node.ProposeAllUntil(ctx, txns, timeUp)
}

// newSubtree returns the path of a new znode with the given users.
func (w *protectedWorld) newSubtree(users audience) string {
	top := fmt.Sprint("/t/own", len(w.journal))
	w.mustSend("PUT /v1/znodes"+top+"?acl="+users.String(), "")
	return top
}

// writeDocumentAt writes a document in one of the three ways.
func (w *protectedWorld) writeDocumentAt(top string, document object, given audience) (ok bool) {
	args, query := []string{"apply", top, "-"}, "?values=text"
	if given != 0 {
		args, query = append(args, "--acl", given.String()), query+"&acl="+given.String()
	}
	switch w.rng.IntN(3) {
	case 0:
		return w.command(toJSON(document), args...)
	case 1:
		ok, _ = w.send("PUT /v1/documents"+top+query, toJSON(document))
	default:
		_, read := w.request(w.actor, "GET /v1/documents"+top+"?consistency=linearizable", "")
		base := object{}
		if strings.HasPrefix(read, "{") {
			w.check(json.Unmarshal([]byte(read), &base))
		}
		// The patch would remove the other keys, such as the znode of a lock that is held.
		maps.DeleteFunc(base, func(key string, _ any) bool { return document[key] == nil })
		ok, _ = w.send("PATCH /v1/documents"+top+query, toJSON(object{"base": base, "document": document}))
	}
	return ok
}

// writeUnderALock takes a lock somewhere in a closed subtree, and writes a value that must stay closed.
func (w *protectedWorld) writeUnderALock() bool {
	ctx, user, users := w.t.Context(), userNames[w.actor], w.someUsers()
	top := w.newSubtree(users)
	c, err := client.New(client.Config{Endpoints: []string{w.url}, User: user, Password: user})
	w.check(err)
	defer c.Close()
	session, err := c.OpenSession(ctx, 0)
	w.check(err)
	defer session.Close(ctx)
	name := pick(w.rng, []string{"", "/beside", "/db", "/db/key", "/db/migrate", "/db/key/step"})
	w.journal = append(w.journal, fmt.Sprintf("%s: locks %s", user, top+name))
	_, err = session.Lock(ctx, top+name, client.LockOptions{})
	w.check(err)
	if w.chance(50) {
		w.check(session.Close(ctx))
	}
	w.noteChanges()
	secret, isInTheWay := w.newValue(users), strings.HasPrefix(name, "/db")
	defer w.maybeLag(top + name)()
	var ok bool
	switch w.rng.IntN(3) {
	case 0:
		ok, _ = w.send("PUT /v1/znodes"+top+"/db?acl="+users.String(), secret)
	case 1:
		ok, _ = w.send("POST /v1/queues"+top+"/db?acl="+users.String(), secret)
		if ok && !strings.HasPrefix(name, "/db/") { // A lock below it makes /db an ordinary open queue.
			w.send("POST /v1/queues"+top+"/db", w.newValue(users))
		}
	default:
		ok = w.writeDocumentAt(top, object{"db": object{"key": secret}}, pick(w.rng, []audience{0, users}))
	}
	return w.expect(ok, !isInTheWay)
}

// raceWithAnACL lets the superuser change an ACL after the member has read it, and before the write is applied.
func (w *protectedWorld) raceWithAnACL() (ok bool) {
	users := w.someUsers()
	top := w.newSubtree(everybody)
	key, secret := top+"/key", w.newValue(users)
	changeDuringWrite := func(target string, to audience) {
		w.journal = append(w.journal, fmt.Sprintf("root: gives %s the ACL %s during the next write", target, to))
		w.beforeWrite.Store(new(func() {
			super, _ := acl.NewWho(acl.ID{Scheme: acl.Super})
			op := znode.SetACLOp(znode.MustPath(target), listOf(w.t, to.String()))
			_, _ = w.node.Propose(w.t.Context(), &znode.Txn{Ops: []znode.Op{op}, Who: super})
		}))
	}
	defer w.beforeWrite.Store(nil)
	switch w.rng.IntN(5) {
	case 0:
		changeDuringWrite(top, users)
		ok, _ = w.send("POST /v1/queues"+top, secret)
		return w.expect(ok, true)
	case 1:
		changeDuringWrite(top, users)
		return w.expect(w.writeDocumentAt(top, object{"key": secret}, 0), true)
	case 2:
		w.mustSend("PUT /v1/znodes"+key+"?acl="+users.String(), "placeholder")
		changeDuringWrite(key, everybody)
		ok = w.sendOps(object{"op": "put", "path": key, "data": secret, "acl": aclEntries(users.String())})
	case 3:
		w.mustSend("PUT /v1/znodes"+key+"?acl="+users.String(), "placeholder")
		changeDuringWrite(key, everybody)
		ok = w.writeDocumentAt(top, object{"key": secret}, users)
	default:
		w.mustSend("PUT /v1/znodes"+key, "placeholder")
		changeDuringWrite(key, users)
		moved := path.Join(top, "moved")
		if ok = w.command("", "mv", key, moved); ok && w.holders(moved, acl.Read) != users {
			w.fatalf("the move has dropped the new ACL")
		}
	}
	return ok
}
