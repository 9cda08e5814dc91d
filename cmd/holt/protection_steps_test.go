package main

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"holt/httpapi/apitest"
	"holt/httpapi/client"
	"holt/httpapi/client/recipes"
	"holt/raftfsm/acl"
	"holt/raftfsm/znode"
)

// protectionStep is a kind of step in TestProtectedValuesStayProtected. run reports whether it has succeeded.
type protectionStep struct {
	name string
	run  func(*protectedWorld) bool
}

var protectionSteps = []protectionStep{
	{"set", (*protectedWorld).set},
	{"put", (*protectedWorld).put},
	{"set with an ACL", (*protectedWorld).setWithACL},
	{"change an ACL", (*protectedWorld).changeACL},
	{"publish", (*protectedWorld).publish},
	{"recreate", (*protectedWorld).recreate},
	{"delete", (*protectedWorld).delete},
	{"move", (*protectedWorld).move},
	{"revert", (*protectedWorld).revert},
	{"undo", (*protectedWorld).undo},
	{"protect a subtree", (*protectedWorld).protectSubtree},
	{"apply", (*protectedWorld).apply},
	{"enqueue", (*protectedWorld).enqueue},
	{"work", (*protectedWorld).work},
	{"restore", (*protectedWorld).restore},
	{"open a session", (*protectedWorld).openSession},
	{"write under a lock", (*protectedWorld).writeUnderALock},
	{"race with an ACL", (*protectedWorld).raceWithAnACL},
}

// protectionThemes name the steps that a seed takes more often than the others.
var protectionThemes = []struct {
	steps []string
	keys  []string
}{
	{[]string{"set", "put", "set with an ACL", "change an ACL", "recreate", "delete", "move", "revert", "undo"}, plainKeys},
	{[]string{"set", "set", "set", "change an ACL", "change an ACL", "publish", "recreate", "delete", "undo"}, plainKeys[:1]},
	{[]string{"apply", "apply", "apply", "apply", "apply", "protect a subtree", "change an ACL"}, documentKeys},
	{[]string{"enqueue", "enqueue", "enqueue", "work", "protect a subtree"}, slices.Concat(plainKeys, documentKeys)},
	{[]string{"apply", "put", "change an ACL", "delete", "move", "revert", "undo", "restore"}, documentKeys},
	{[]string{"write under a lock", "race with an ACL"}, plainKeys},
}

func (w *protectedWorld) chooseFavourites(seed uint64) {
	const emphasis = 8
	theme := protectionThemes[seed%uint64(len(protectionThemes))]
	w.keys, w.favourites = theme.keys, slices.Clone(protectionSteps)
	for _, name := range slices.Repeat(theme.steps, emphasis) {
		w.favourites = append(w.favourites, protectionSteps[slices.IndexFunc(protectionSteps, func(s protectionStep) bool { return s.name == name })])
	}
}

// someUsers returns the actor, and perhaps other users.
func (w *protectedWorld) someUsers() audience {
	if w.chance(50) {
		return w.actor
	}
	return w.actor | pick(w.rng, people) | pick(w.rng, people)
}

// someAudience is like someUsers, but may return everybody.
func (w *protectedWorld) someAudience() audience {
	if w.chance(25) {
		return everybody
	}
	return w.someUsers()
}

func (w *protectedWorld) may(key string, perm acl.Perms) bool {
	return w.holders(key, perm).includes(w.actor)
}

// mayWrite reports whether the actor may set the znode at key, or create it below its parent.
func (w *protectedWorld) mayWrite(key string) bool {
	if w.get(key) != nil {
		return w.may(key, acl.Write)
	}
	return w.get(path.Dir(key)) != nil && w.may(path.Dir(key), acl.Create) && w.may(key, acl.Create)
}

// expect returns ok, and fails the test if a permitted step has failed.
func (w *protectedWorld) expect(ok, permitted bool) bool {
	w.t.Helper()
	if permitted && !ok {
		w.fatalf("the last step is permitted, but failed")
	}
	return ok
}

// maybeLag may let the member's local state miss the last change of a znode, until the returned function is called.
func (w *protectedWorld) maybeLag(key string) (catchUp func()) {
	if t, ok := w.state().Timeline(znode.MustPath(key)); ok && w.chance(50) {
		includes := slices.IndexFunc(w.states, func(s *znode.State) bool { return s.Zxid >= t.Last().Zxid })
		old := w.states[max(0, includes-1)]
		w.journal = append(w.journal, fmt.Sprint("for the next request, the member is at zxid ", old.Zxid))
		w.node.Fail(apitest.Faults{Old: old})
	}
	return func() { w.node.Fail(apitest.Faults{}) }
}

// sendOps sends ops as a transaction or as a pipeline, and reports whether all of them succeeded.
func (w *protectedWorld) sendOps(ops ...object) bool {
	if w.chance(50) {
		ok, _ := w.send("POST /v1/txn", toJSON(object{"ops": ops}))
		return ok
	}
	lines := ""
	for _, op := range ops {
		lines += toJSON(op) + "\n"
	}
	return w.command(lines, "pipeline")
}

// set writes a placeholder or a value without naming an ACL, over either protocol.
func (w *protectedWorld) set() bool {
	key, data := pick(w.rng, w.keys), "placeholder"
	if w.chance(50) {
		data = w.newValue(w.holders(key, acl.Read))
	}
	permitted := w.mayWrite(key)
	if w.get(key) == nil || w.chance(80) {
		ok, _ := w.send("PUT /v1/znodes"+key, data)
		return w.expect(ok, permitted)
	}
	_, err := w.zookeeper(w.actor).Set(key, []byte(data), -1)
	w.journal = append(w.journal, fmt.Sprintf("%s: setData %s %q -> %v", userNames[w.actor], key, data, err))
	return w.expect(err == nil, permitted)
}

// readersOfWrite returns the permitted readers of a value that is written to key with an ACL for the given users, and whether the znode's
// protection already is that narrow. Readers whom an administrator has added to that ACL by name were added on purpose.
func (w *protectedWorld) readersOfWrite(key string, given audience) (readers audience, fits bool) {
	n := w.get(key)
	if n == nil {
		return given & admittedByPolicy(key), true
	}
	present := grantedBy(n.ACL(), acl.Read)
	if n.Stat().Aversion > 0 && present != everybody && present.includes(given) {
		given = present
	}
	return given & admittedByPolicy(key), given.includes(present) || given.includes(admittedByPolicy(key))
}

// put writes a value with an ACL, and perhaps with a TTL.
func (w *protectedWorld) put() bool {
	key, given, hasTTL := pick(w.rng, w.keys), w.someUsers(), w.chance(25)
	readers, fits := w.readersOfWrite(key, given)
	data, n := w.newValue(readers), w.get(key)
	permitted := w.mayWrite(key) && fits && (!hasTTL || n == nil || n.Mode().HasTTL())
	query := "?acl=" + given.String()
	op := object{"op": "put", "path": key, "data": data, "acl": aclEntries(given.String())}
	if hasTTL {
		query += "&ttl=1h"
		op["mode"], op["ttl_ms"] = "persistent_with_ttl", time.Hour.Milliseconds()
	}
	defer w.maybeLag(key)()
	var ok bool
	if w.chance(50) {
		ok, _ = w.send("PUT /v1/znodes"+key+query, data)
	} else {
		ok = w.sendOps(op)
	}
	if ok && (w.get(key).Data() != data || hasTTL && !w.get(key).Mode().HasTTL()) {
		w.fatalf("the put succeeded, but %s has the data %q and the mode %v", key, w.get(key).Data(), w.get(key).Mode())
	}
	return w.expect(ok, permitted)
}

// setWithACL replaces a value and its ACL together. That must not open the former value.
func (w *protectedWorld) setWithACL() bool {
	key, given := pick(w.rng, w.keys), w.someAudience()
	permitted := w.mayWrite(key) && w.may(key, acl.Admin)
	ok := w.command("", "set", key, w.newValue(given&admittedByPolicy(key)), "--acl", given.String())
	if ok {
		w.reopen(key)
	}
	return w.expect(ok, permitted)
}

// reopen records that the actor has replaced an ACL at or below top. That lifts the later restrictions that it was not subject to.
func (w *protectedWorld) reopen(top string) {
	for _, v := range w.values {
		for home := range v.homes {
			if v.closed&w.actor == 0 && znode.MustPath(top).Covers(znode.MustPath(home.path)) {
				v.closed = 0
			}
		}
	}
}

// noteNewACL records that the actor has given the znode at key other readers on purpose. They get its present value, and all other
// callers lose its former values too.
func (w *protectedWorld) noteNewACL(key string) {
	w.reopen(key)
	n, readers := w.get(key), w.holders(key, acl.Read)
	for text, v := range w.values {
		if text == n.Data() {
			v.granted |= readers
		}
		if len(v.homes) == 1 && v.homes[valueHome{key, n.Czxid()}] {
			v.closed = everybody &^ readers
		}
	}
}

func (w *protectedWorld) setACL(key, entries string) bool {
	permitted := w.get(key) != nil && w.may(key, acl.Admin)
	ok, _ := w.send("PUT /v1/acl"+key, aclBody(entries))
	if ok {
		w.noteNewACL(key)
	}
	return w.expect(ok, permitted)
}

func (w *protectedWorld) changeACL() bool {
	return w.setACL(pick(w.rng, w.keys), w.someAudience().String())
}

// publish replaces a value with a placeholder, and usually opens the znode. The actor then forgets that, and tries a put or an undo.
func (w *protectedWorld) publish() bool {
	key := pick(w.rng, w.keys)
	w.send("PUT /v1/znodes"+key, "placeholder")
	w.noteChanges()
	if w.chance(30) {
		return w.setACL(key, w.actor.String())
	}
	if !w.setACL(key, everybody.String()) {
		return false
	}
	w.noteChanges()
	if w.chance(50) {
		w.put()
	} else {
		w.undoAt(key, 1)
	}
	return true
}

// protectSubtree sets the ACL of a mapping or a queue, and usually of everything below it.
func (w *protectedWorld) protectSubtree() (ok bool) {
	top, entries := pick(w.rng, slices.Concat([]string{"/t/d", "/t/d/m", "/t/d/n"}, queuePaths)), w.someAudience().String()
	if w.get(top) == nil || w.chance(30) {
		return w.setACL(top, entries)
	}
	for n := range w.state().Tree.Subtree(znode.MustPath(top)) {
		ok = w.setACL(n.Path().String(), entries) || ok
	}
	return ok
}

// recreate deletes a znode and creates it again with the same value and another ACL, as a change of its mode requires.
func (w *protectedWorld) recreate() bool {
	const mostRecreations = 3
	key := pick(w.rng, w.keys)
	n := w.get(key)
	if n == nil || !w.may(key, acl.Read) {
		return false
	}
	ok, _ := w.send("POST /v1/txn", toJSON(object{"ops": []object{
		{"op": "delete", "path": key},
		{"op": "create", "path": key, "data": n.Data(), "acl": aclEntries(w.someAudience().String())},
	}}))
	if !ok {
		return false
	}
	v := w.values[n.Data()]
	if v != nil && len(v.homes) == 1 && v.recreations < mostRecreations { // The history follows a value through a few such steps.
		v.homes = map[valueHome]bool{{key, w.get(key).Czxid()}: true}
		v.recreations++
	} else if v != nil {
		v.homes[valueHome{key, w.get(key).Czxid()}] = true
	}
	w.noteNewACL(key)
	return true
}

// delete deletes a znode, which needs no permission in its own ACL. The actor often creates a placeholder there afterwards,
// and then tries to undo an earlier write.
func (w *protectedWorld) delete() bool {
	key := pick(w.rng, w.keys)
	if w.chance(10) {
		ok, _ := w.send("DELETE /v1/znodes"+pick(w.rng, []string{"/t/d", "/t/d/m", "/t/q"})+"?recursive=true", "")
		return ok
	}
	permitted := w.get(key) != nil && w.may(path.Dir(key), acl.Delete) && admittedByPolicy(key).includes(w.actor)
	ok, _ := w.send("DELETE /v1/znodes"+key, "")
	if ok && w.chance(50) {
		w.noteChanges()
		w.send("PUT /v1/znodes"+key, "placeholder")
		w.undoAt(key, 2)
	}
	return w.expect(ok, permitted)
}

func (w *protectedWorld) move() bool {
	from, to := pick(w.rng, w.keys), pick(w.rng, slices.Concat(plainKeys, documentKeys))
	if w.get(from) == nil || w.get(to) != nil {
		return false
	}
	permitted := w.may(from, acl.Read) && w.may(path.Dir(from), acl.Delete) && w.mayWrite(to) &&
		admittedByPolicy(from)&admittedByPolicy(to) == everybody
	return w.expect(w.command("", "mv", from, to), permitted)
}

// revertRecent tries recent transactions of a key as the parameter of a revert, until one succeeds. It skips the given
// number of the newest ones, and returns the reverted subtree.
func (w *protectedWorld) revertRecent(key, parameter string, skipped int) (top string, ok bool) {
	const recent = 12
	top = key
	t, ok := w.state().Timeline(znode.MustPath(top))
	if !ok {
		return "", false
	}
	if w.chance(15) {
		top = "/t/d"
	}
	for _, age := range w.rng.Perm(min(recent, t.Len())) {
		if age < skipped {
			continue
		}
		before := w.state().Zxid
		w.send(fmt.Sprintf("POST /v1/revert%s?recursive=true&%s=%d", top, parameter, t.Change(t.Len()-1-age).Zxid), "")
		if w.state().Zxid > before {
			w.reopen(top)
			return top, true
		}
	}
	return "", false
}

// revert returns values to the readers that they had then.
func (w *protectedWorld) revert() bool {
	_, ok := w.revertRecent(pick(w.rng, w.keys), "to", 0)
	return ok
}

func (w *protectedWorld) undo() bool { return w.undoAt(pick(w.rng, w.keys), 0) }

// undoAt keeps an ACL that was set later, so a value that it brings back also gets the readers whom an administrator has added by name.
func (w *protectedWorld) undoAt(key string, skipped int) bool {
	before := w.state().Zxid
	top, ok := w.revertRecent(key, "transaction", skipped)
	if !ok {
		return false
	}
	for n := range w.state().Tree.Subtree(znode.MustPath(top)) {
		if v := w.values[n.Data()]; v != nil && n.Mzxid() > before && n.Stat().Aversion > 0 && !n.ACL().IsOpen() {
			v.granted |= w.holders(n.Path().String(), acl.Read)
		}
	}
	return true
}

// restore takes a backup, or restores the last one. Its values return to the readers that they had then.
func (w *protectedWorld) restore() bool {
	if w.backup == "" || w.chance(70) {
		w.backup = w.mustSend("GET /v1/snapshot", "")
		w.journal = append(w.journal, fmt.Sprint("root: takes a backup at zxid ", w.state().Zxid))
		return false
	}
	w.journal = append(w.journal, "root: restores the backup")
	w.closeZooKeeper()
	w.mustSend("PUT /v1/snapshot?replace=true", w.backup)
	for _, v := range w.values {
		v.closed = 0
	}
	w.states = nil
	return true
}

// openSession opens a session with a name that only its user may learn, because the policy of / confines every user.
func (w *protectedWorld) openSession() bool {
	name := w.newValue(w.actor)
	ok, _ := w.send("POST /v1/sessions?name="+name, "")
	if _, listed := w.request(w.actor, "GET /v1/sessions", ""); !strings.Contains(listed, name) {
		w.fatalf("the user's list of sessions is %s, want its own session in it", listed)
	}
	return w.expect(ok, true)
}

// enqueue adds an item without naming an ACL. The same request may first create or protect the queue.
func (w *protectedWorld) enqueue() bool {
	queue := pick(w.rng, queuePaths)
	item := object{"op": "create", "path": queue + "/item-", "mode": "persistent_sequential", "parents": true}
	if w.chance(25) && w.may(queue, acl.Admin) {
		workers := w.someUsers()
		first := object{"op": "set_acl", "path": queue, "acl": aclEntries(workers.String() + ",world:anyone:c")}
		if w.get(queue) == nil {
			first["op"] = "create"
		}
		item["data"] = w.newValue(workers)
		return w.expect(w.sendOps(first, item), true)
	}
	data, permitted := w.newValue(w.holders(queue, acl.Read)), w.may(queue, acl.Create)
	item["data"] = data
	defer w.maybeLag(queue)()
	if w.chance(50) {
		return w.expect(w.sendOps(item), permitted)
	}
	ok, _ := w.send("POST /v1/queues"+queue, data)
	return w.expect(ok, permitted)
}

// work takes an item, and finishes it, returns it, or moves it to the other queue.
func (w *protectedWorld) work() bool {
	ctx, user, i := w.t.Context(), userNames[w.actor], w.rng.IntN(len(queuePaths))
	queue, other := queuePaths[i], queuePaths[1-i]
	canFinish := func(n *znode.Znode) bool { return w.may(n.Path().String(), acl.Delete) }
	if !w.may(queue, acl.Delete) || !slices.ContainsFunc(slices.Collect(w.state().Tree.Children(znode.MustPath(queue), "")), canFinish) {
		return false
	}
	c, err := client.New(client.Config{Endpoints: []string{w.url}, User: user, Password: user})
	w.check(err)
	defer c.Close()
	session, err := c.OpenSession(ctx, time.Minute)
	w.check(err)
	defer session.Close(ctx)
	item, err := recipes.NewQueue(session, queue).Take(ctx, time.Minute)
	w.check(err)
	w.inspect(w.actor, "a claim", string(item.Data))
	w.journal = append(w.journal, fmt.Sprintf("%s: takes %s", user, item.Path))
	switch {
	case w.chance(50) && w.may(other, acl.Create):
		_, err = item.MoveTo(ctx, other)
	case w.chance(50):
		err = item.Done(ctx)
	default:
		err = item.Return(ctx)
	}
	w.check(err)
	return true
}

// documentEdit is a commit to the source of /t/d. Its maps have the values by their paths.
type documentEdit struct {
	base, next map[string]string
	given      audience // the users in the write's ACL, if it has one
	removes    bool
	permitted  bool
}

// apply adds, changes, renames or removes a key of the document, with the subcommand, a PUT or a PATCH.
func (w *protectedWorld) apply() bool {
	e := documentEdit{base: map[string]string{}, permitted: true}
	isComplete := true
	for n := range w.state().Tree.Subtree(znode.MustPath("/t/d")) {
		key := n.Path().String()
		if !w.may(key, acl.Read) {
			isComplete, e.permitted = false, false
		} else if slices.Contains(documentKeys, key) {
			e.base[key] = n.Data()
		}
	}
	if w.chance(30) {
		e.given = w.someUsers()
	}
	e.next = maps.Clone(e.base)
	w.edit(&e)
	way := pick(w.rng, []string{"apply", "PUT", "PATCH"})
	if e.removes && !isComplete { // Only a patch can then remove a key.
		way = "PATCH"
	}
	ok := w.expect(w.writeDocument(way, &e), e.permitted)
	if ok && way != "PATCH" {
		before := w.state().Zxid
		if !w.writeDocument(pick(w.rng, []string{"apply", "PUT"}), &e) || w.state().Zxid != before {
			w.fatalf("the repeated apply failed, or has written something")
		}
	}
	return ok
}

func (w *protectedWorld) edit(e *documentEdit) {
	key, other := pick(w.rng, documentKeys), pick(w.rng, documentKeys)
	_, isPresent := e.base[key]
	readers, fits := w.readersOfKey(key, e.given)
	switch {
	case !isPresent || w.chance(30):
		e.next[key] = w.newValue(readers)
		e.permitted = e.permitted && fits && admittedByPolicy(key).includes(w.actor) && !w.hasEmptyMapping()
	case w.get(other) == nil:
		delete(e.next, key)
		e.next[other], e.removes = e.base[key], true
		// Without pruning, the former key stays. A write can find it only in a mapping that its caller may list.
		if w.chance(40) && w.may("/t/d", acl.Read) && w.may(path.Dir(key), acl.Read) {
			e.removes = false
			delete(e.base, key)
		}
		sharesProtection := path.Dir(key) == path.Dir(other) && w.get(key).ACL() == w.get(path.Dir(key)).ACL()
		e.permitted = e.permitted && sharesProtection && e.given == 0 && !w.hasEmptyMapping()
	default:
		delete(e.next, key)
		e.removes = true
		e.permitted = e.permitted && len(e.next) > 0 && e.given == 0
	}
}

// hasEmptyMapping reports whether pruning would also remove a mapping without keys, which may have a protection of its own.
func (w *protectedWorld) hasEmptyMapping() bool {
	return slices.ContainsFunc(documentKeys, func(key string) bool { n := w.get(path.Dir(key)); return n != nil && n.NumChildren() == 0 })
}

// readersOfKey is like readersOfWrite, for a key of the document. Without a given ACL, a new key gets that of its mapping.
func (w *protectedWorld) readersOfKey(key string, given audience) (readers audience, fits bool) {
	if given != 0 {
		return w.readersOfWrite(key, given)
	}
	mapping := path.Dir(key)
	if w.get(mapping) == nil {
		mapping = "/t/d"
	}
	if w.get(key) != nil || w.get(mapping) == nil {
		return w.holders(key, acl.Read), true
	}
	return w.holders(mapping, acl.Read) & admittedByPolicy(key), true
}

func (w *protectedWorld) writeDocument(way string, e *documentEdit) (ok bool) {
	args, query := []string{"apply", "/t/d", "-", "--diff"}, "?values=text"
	if e.given != 0 {
		args, query = append(args, "--acl", e.given.String()), query+"&acl="+e.given.String()
	}
	if e.removes && way != "PATCH" {
		args, query = append(args, "--prune"), query+"&prune=true"
	}
	switch way {
	case "apply":
		ok = w.command(toJSON(nestKeys(e.next)), args...)
	case "PUT":
		ok, _ = w.send("PUT /v1/documents/t/d"+query, toJSON(nestKeys(e.next)))
	default:
		ok, _ = w.send("PATCH /v1/documents/t/d"+query, toJSON(object{"base": nestKeys(e.base), "document": nestKeys(e.next)}))
	}
	return ok
}

// nestKeys returns the document /t/d with the given values.
func nestKeys(values map[string]string) object {
	root := object{}
	for key, value := range values {
		mapping := root
		if dir := path.Dir(key); dir != "/t/d" {
			if root[path.Base(dir)] == nil {
				root[path.Base(dir)] = object{}
			}
			mapping = root[path.Base(dir)].(object)
		}
		mapping[path.Base(key)] = value
	}
	return root
}
