import { test } from "node:test"
import assert from "node:assert/strict"
import { FlatTree, OPEN_MAX } from "../static/tree/flat-tree.js"
import { makeSelection, SELECT_MAX } from "../static/tree/tree-row.js"

/** Returns a store with the given child names by path. The directories in unloaded know only their counts. */
function fakeStore(childrenOf, unloaded = new Set()) {
  const dirs = new Map()
  const store = {
    open(path) {
      dirs.set(path, { path, get status() { return childrenOf[path] ? "ready" : "loading" }, get count() { return (childrenOf[path] || []).length },
        stat: null, rowAt: (i) => unloaded.has(path) ? undefined : row(path, childrenOf[path][i]), indexOf: (name) => unloaded.has(path) ? -1 : (childrenOf[path] || []).indexOf(name) })
    },
    close: (path) => dirs.delete(path),
    directory: (path) => dirs.get(path),
    dirs,
  }
  return store
}
const join = (dir, name) => dir === "/" ? "/" + name : dir + "/" + name
const row = (dir, name) => ({ name, path: join(dir, name), stat: { num_children: 1 } })

/** Lists the rows by naive recursion. */
function expectedRows(childrenOf, open, dir = "/", level = 2) {
  return (childrenOf[dir] || []).flatMap((name, i) => {
    const path = join(dir, name)
    const below = !open.has(path) ? [] : childrenOf[path] ? expectedRows(childrenOf, open, path, level + 1) : [[path + "//", level + 1, 1]]
    return [[path, level, i + 1], ...below]
  })
}
const listed = (flat) => Array.from({ length: flat.length }, (_, i) => flat.at(i)).map((x) => [x.key, x.level, x.pos])

test("FlatTree's rows match a naive model after random expanding and collapsing", () => {
  let seed = 7
  const random = (n) => (seed = (seed * 48271) % 2147483647) % n
  for (let round = 0; round < 200; round++) {
    const childrenOf = { "/": Array.from({ length: random(6) }, (_, i) => "n" + i) }
    const all = childrenOf["/"].map((n) => "/" + n)
    for (const path of all) {
      if (path.split("/").length > 4 || random(4) === 0) continue // Its children are not loaded yet.
      childrenOf[path] = Array.from({ length: random(4) }, (_, i) => "k" + i)
      all.push(...childrenOf[path].map((n) => join(path, n)))
    }
    const flat = new FlatTree(fakeStore(childrenOf))
    const open = new Set(["/"])
    for (let step = 0; step < 8 && all.length; step++) {
      const path = all[random(all.length)]
      if (open.has(path)) {
        for (const p of [...open]) if (p === path || p.startsWith(path + "/")) open.delete(p)
        flat.collapse(path)
      } else {
        open.add(path)
        flat.open(path)
      }
      flat.measure()
      const want = [["/", 1, 1], ...expectedRows(childrenOf, open)]
      const state = `round ${round}, step ${step}, with ${[...open]} expanded`
      assert.deepEqual(listed(flat), want, `the rows in ${state}`)
      for (const [i, [key]] of want.entries()) {
        if (!key.endsWith("//")) assert.equal(flat.find(key), i, `find("${key}") in ${state}`)
      }
      assert.equal(flat.find("/none/at/all"), -1, `find() of a missing path in ${state}`)
    }
  }
})

test("adding or removing a sibling shifts the rows of an expanded directory after it", () => {
  const childrenOf = { "/": ["a", "c"], "/c": ["x"] }
  const flat = new FlatTree(fakeStore(childrenOf))
  flat.open("/c")
  childrenOf["/"] = ["a", "b", "c"]
  flat.measure()
  assert.equal(flat.find("/c/x"), 4)
  childrenOf["/"] = ["c"]
  flat.measure()
  assert.equal(flat.find("/c/x"), 2)
  assert.equal(flat.length, 3)
})

test("the children of an expanded directory are not listed until its own index is known", () => {
  const unloaded = new Set(["/"])
  const flat = new FlatTree(fakeStore({ "/": ["a", "b"], "/b": ["x"] }, unloaded))
  flat.open("/b")
  assert.equal(flat.length, 3)
  assert.equal(flat.find("/b/x"), -1)
  assert.deepEqual([flat.at(2).path, flat.at(2).pos, flat.at(2).size], ["", 2, 2])
  unloaded.clear()
  flat.measure()
  assert.equal(flat.find("/b/x"), 3)
})

test("finding one row among a million children reads only that row", () => {
  const store = fakeStore({ "/": ["big"] })
  const flat = new FlatTree(store)
  flat.open("/big")
  let requested = 0
  Object.defineProperties(store.directory("/big"), { count: { value: 1e6 }, status: { value: "ready" } })
  store.directory("/big").rowAt = (i) => { requested++; return row("/big", "m" + i) }
  flat.measure()
  assert.equal(flat.length, 1000002)
  assert.equal(flat.at(999999).path, "/big/m999997")
  assert.equal(requested, 1, `the number of rows read is ${requested}, want 1`)
})

test("at most OPEN_MAX directories are expanded, and collapsing one allows another", () => {
  const store = fakeStore({})
  const flat = new FlatTree(store)
  for (let i = 1; i < OPEN_MAX; i++) assert.ok(flat.open("/" + i), `open("/${i}") was refused below OPEN_MAX`)
  assert.ok(!flat.open("/more"), "a directory beyond OPEN_MAX was expanded")
  flat.collapse("/1")
  assert.ok(flat.open("/more"), "collapsing a directory did not allow expanding another")
  flat.close()
  assert.equal(store.dirs.size, 0, `the number of open directories after close is ${store.dirs.size}, want 0`)
})

test("the selection excludes the root, has at most SELECT_MAX paths, and does not call a removed listener", () => {
  const marks = makeSelection()
  let notifications = 0
  const stop = marks.listen(() => notifications++)
  marks.toggle("/")
  assert.deepEqual(marks.list(), [])
  for (let i = 0; i < SELECT_MAX + 5; i++) marks.toggle("/" + i)
  assert.equal(marks.list().length, SELECT_MAX)
  marks.toggle("/0")
  assert.ok(!marks.has("/0") && marks.has("/1"),
    `after toggling /0, has("/0") = ${marks.has("/0")} and has("/1") = ${marks.has("/1")}, want false and true`)
  stop()
  const before = notifications
  marks.clear()
  assert.deepEqual([marks.list(), notifications], [[], before])
})
