package zookeeper

import (
	"math/rand/v2"
	"slices"
	"strings"
)

// oneShot is the watch mode of a path on which a client sets no persistent watches.
const oneShot = -1

// generator produces random requests for one subtree. It learns paths and versions from the responses of the real
// ZooKeeper, so that many requests succeed.
//
// It avoids the cases in which ZooKeeper 3.8.0 differs from later versions, which holt follows:
//   - A client uses one watch mode per path, because in 3.8.0 one mode replaces another.
//   - Every ACL allows reading, because 3.8.0 does not check that for exists and for events.
//   - A multi contains no create2, for which 3.8.0 returns no stat.
//   - There is no checkWatches, which in 3.8.0 also finds the watches of other connections.
//   - check appears only in a multi. Anywhere else, it corrupts the transaction log of 3.8.0.
//
// It also avoids results that depend on timing. Containers and TTLs are left out. A setACL ends its pipeline, because
// ZooKeeper checks the following writes against the old ACL until the new one is committed.
type generator struct {
	*rand.Rand
	root     string
	known    []string // paths that probably exist, without the root
	versions map[string]int32
	modes    [numSessions]map[string]int32
}

func newGenerator(seed uint64, root string) *generator {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 0)), root: root, versions: map[string]int32{}}
	for i := range g.modes {
		g.modes[i] = map[string]int32{}
	}
	return g
}

func pick[T any](g *generator, choices ...T) T { return choices[g.IntN(len(choices))] }

// learn updates the generator's picture of the subtree from the result of a request.
func (g *generator) learn(r *rawRequest, res *result) {
	switch {
	case res.code != codeOK || res.op == opError:
		if res.code == codeNoNode && r.op != opCreate && r.op != opCreate2 {
			g.forget(r.path)
		}
	case res.op == opCreate || res.op == opCreate2:
		g.forget(res.path)
		g.known = append(g.known, res.path)
	case res.op == opDelete:
		g.forget(r.path)
	case res.stat != nil:
		g.versions[r.path] = res.stat.version
	}
	for i := range res.items {
		g.learn(&r.items[i], &res.items[i])
	}
}

func (g *generator) forget(path string) {
	g.known = slices.DeleteFunc(g.known, func(p string) bool { return p == path })
	delete(g.versions, path)
}

// anyPath returns one of a few paths below the root, so that requests often collide.
func (g *generator) anyPath() string {
	path := g.root
	for range pick(g, 1, 1, 1, 2, 2, 3) {
		path += pick(g, "/a", "/b", "/ü")
	}
	return path
}

// likelyPath returns a path below the root that usually exists.
func (g *generator) likelyPath() string {
	if len(g.known) == 0 || g.IntN(4) == 0 {
		return g.anyPath()
	}
	return pick(g, g.known...)
}

func (g *generator) readPath() string {
	return pick(g, g.root, g.anyPath(), g.likelyPath(), g.likelyPath(), g.likelyPath())
}

func (g *generator) data() []byte {
	return pick(g, nil, []byte{}, []byte{0, 0xff}, []byte(strings.Repeat("x", g.IntN(20))))
}

func (g *generator) version(path string) int32 {
	return pick(g, anyVersion, anyVersion, anyVersion, g.versions[path], g.versions[path], g.Int32N(4)-2)
}

func (g *generator) perms() int32 {
	switch g.IntN(30) {
	case 0:
		return 0
	case 1, 2, 3:
		return g.Int32N(permAll) | permRead | permAdmin
	}
	return permAll
}

func (g *generator) create(op int32) rawRequest {
	r := rawRequest{op: op, path: g.anyPath(), data: g.data(), perms: g.perms()}
	r.argument = pick[int32](g, 0, 0, 0, 0, 0, flagEphemeral, flagEphemeral, flagSequential, flagEphemeral|flagSequential)
	switch {
	case r.argument&flagSequential != 0:
		r.path = g.readPath() + pick(g, "/", "/q-")
	case g.IntN(40) == 0:
		r.path, r.perms = g.root+invalidName, permAll
	}
	return r
}

// invalidName makes a path invalid.
const invalidName = "/."

// write returns a request that is valid alone and in a multi.
func (g *generator) write() rawRequest {
	path := g.likelyPath()
	return pick(g, g.create(opCreate), rawRequest{op: opDelete, path: path, argument: g.version(path)},
		rawRequest{op: opSetData, path: path, data: g.data(), argument: g.version(path)})
}

func (g *generator) multi() rawRequest {
	r := rawRequest{op: opMulti}
	for range g.IntN(5) {
		item := g.write()
		if g.IntN(5) == 0 {
			path := g.readPath()
			item = rawRequest{op: opCheck, path: path, argument: g.version(path)}
		}
		r.items = append(r.items, item)
		if item.op == opCreate && item.argument&flagSequential == 0 && !strings.HasSuffix(item.path, invalidName) && g.IntN(2) == 0 {
			// The next item depends on this one.
			r.items = append(r.items, pick(g, rawRequest{op: opCreate, path: item.path + "/a", perms: permAll},
				rawRequest{op: opSetData, path: item.path, data: g.data()}, rawRequest{op: opDelete, path: item.path}))
		}
	}
	return r
}

// watchRequest returns a request that sets or removes a watch of a client.
func (g *generator) watchRequest(client int) rawRequest {
	path := g.readPath()
	mode, chosen := g.modes[client][path]
	if !chosen {
		mode = pick[int32](g, oneShot, oneShot, oneShot, modePersistent, modeRecursive)
		g.modes[client][path] = mode
	}
	switch remove := g.IntN(6) == 0; {
	case remove && mode == oneShot:
		return rawRequest{op: opRemoveWatches, path: path, argument: pick[int32](g, removeChildren, removeData, removeAny)}
	case remove:
		return rawRequest{op: opRemoveWatches, path: path, argument: removeAny}
	case mode == oneShot:
		return rawRequest{op: pick[int32](g, opExists, opGetData, opGetChildren, opGetChildren2), path: path, watch: true}
	}
	return rawRequest{op: opAddWatch, path: path, argument: mode}
}

func (g *generator) request(client int) rawRequest {
	switch n := g.IntN(100); {
	case n < 30:
		return g.write()
	case n < 35:
		return g.create(opCreate2)
	case n < 47:
		return g.multi()
	case n < 50:
		return rawRequest{op: opSetACL, path: g.likelyPath(), perms: g.perms(), argument: pick[int32](g, anyVersion, 0, 1)}
	case n < 75:
		return g.watchRequest(client)
	case n < 78:
		r := rawRequest{op: opMultiRead}
		for range 1 + g.IntN(3) {
			r.items = append(r.items, rawRequest{op: pick[int32](g, opGetData, opGetChildren), path: g.readPath()})
		}
		return r
	}
	return rawRequest{path: g.readPath(), op: pick[int32](g, opExists, opExists, opGetData, opGetData, opGetData, opGetChildren,
		opGetChildren2, opGetACL, opSync, opGetEphemerals, opGetAllChildrenNumber)}
}

// pipeline returns the requests that a client sends at once.
func (g *generator) pipeline(client int) []rawRequest {
	if g.IntN(12) == 0 {
		return g.mix(client)
	}
	requests := make([]rawRequest, pick(g, 1, 2, 4, 8, 16, 32))
	for i := range requests {
		requests[i] = g.request(client)
		if requests[i].op == opSetACL {
			return requests[:i+1]
		}
	}
	return requests
}

// mix returns a long pipeline of writes and reads, many of them with watches, which holt applies as one batch.
func (g *generator) mix(client int) (requests []rawRequest) {
	for range 200 {
		if r := g.request(client); r.op != opSetACL && r.op != opAddWatch && r.op != opRemoveWatches {
			requests = append(requests, r)
		}
	}
	return requests
}
