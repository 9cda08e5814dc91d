import { test } from "node:test"
import assert from "node:assert/strict"
import { PAGE } from "../static/connection/directory.js"
import { settle } from "./fake-streams.js"
import { hold, name, setUp } from "./fake-tree.js"

test("a deleted directory has the status 'gone', and is 'ready' again once it is recreated", async (t) => {
  const { tree, live, store, notifications, pass } = setUp(t, 2)
  store.open("/d")
  await pass()
  notifications.length = 0
  tree.remove("/d/n00000")
  tree.remove("/d/n00001")
  live.emit(tree.remove("/d"))
  await pass()
  assert.equal(store.directory("/d").status, "gone")
  assert.deepEqual(notifications, ["status /d"])
  const creation = tree.create("/d")
  tree.create("/d/new")
  live.emit(creation)
  await pass()
  const d = store.directory("/d")
  assert.deepEqual([d.status, d.count, d.rowAt(0)?.name], ["ready", 1, "new"])
})

test("opening a missing directory gives it the status 'gone'", async (t) => {
  const { store, pass } = setUp(t, -1)
  store.open("/d")
  await pass()
  assert.equal(store.directory("/d").status, "gone")
})

test("a directory that is created while a no_node response is in flight becomes ready", async (t) => {
  const { tree, live, store, notifications, pass } = setUp(t, -1)
  const release = hold(tree)
  store.open("/d")
  await pass(50)
  live.emit(tree.create("/d"))
  release()
  await pass()
  assert.deepEqual([store.directory("/d").status, store.directory("/d").zxid], ["ready", tree.zxid])
  assert.equal(notifications.filter((x) => x === "status /d").length, 1, "the status must change only once, from loading to ready")
})

// The read is that of a directory's first page, while the server is unreachable.
test("a failed read sets the status failed, and is retried with pauses until it succeeds", async (t) => {
  const { tree, store, notifications, pass } = setUp(t, 3)
  tree.failing = true
  store.open("/d")
  await pass(100)
  const d = store.directory("/d")
  assert.equal(d.status, "failed")
  assert.equal(d.problem.code, "unreachable")
  await pass(20_000)
  assert.ok(tree.requested.length >= 4 && tree.requested.length < 12, `${tree.requested.length} attempts in 20 s, want 4 to 11`)
  tree.failing = false
  await pass(6000)
  assert.deepEqual([d.status, d.problem, d.count], ["ready", null, 3])
  assert.equal(notifications.at(-1), "rows /d 3")
})

test("after a stream reset, the store reads the visible pages again and then reports that it has reloaded", async (t) => {
  const { tree, live, store, notifications, pass } = setUp(t, 450)
  store.open("/d")
  store.open("/")
  await pass()
  const d = store.directory("/d")
  d.rowAt(300)
  await pass()
  store.setVisible(["/d/n00300"])
  tree.set("/d/n00300")
  notifications.length = tree.requested.length = 0
  const changes = []
  const stop = store.follow("/d/n00300", (c) => changes.push(c.type))
  live.reset(tree.zxid)
  assert.deepEqual(changes, ["reset"])
  assert.equal(live.resets, 0, `the number of completed reloads before the reads is ${live.resets}, want 0`)
  await pass()
  assert.equal(live.resets, 1, `the number of completed reloads after the reads is ${live.resets}, want 1`)
  assert.deepEqual(tree.requested.sort(), ["/?limit=200&offset=0&include=stat", "/d?limit=200&offset=200&include=stat"])
  assert.equal(d.rowAt(300).stat.version, 1)
  assert.deepEqual(notifications, ["rows /d 1", "rows / 1"])
  stop()
  store.close("/")
  store.close("/d")
  live.reset(tree.zxid)
  assert.equal(live.resets, 2, "with no open directory, the reload must finish at once")
})

test("after a stream reset, a response to an earlier request does not count as reloading the directory", async (t) => {
  const { tree, live, store, pass } = setUp(t, 5)
  const release = hold(tree)
  store.open("/d")
  await pass(50)
  tree.set("/d/n00001")
  live.reset(tree.zxid)
  release()
  await settle()
  assert.equal(live.resets, 0, `the number of completed reloads after the old response is ${live.resets}, want 0`)
  await pass()
  assert.equal(live.resets, 1, `the number of completed reloads after a new read is ${live.resets}, want 1`)
  assert.equal(store.directory("/d").rowAt(1).stat.version, 1)
})

test("after a restore, the store accepts a state with a lower zxid", async (t) => {
  const { tree, live, store, pass } = setUp(t, 5)
  store.open("/d")
  await pass()
  tree.zxid = 3
  tree.find("/d").stat.pzxid = 3
  tree.find("/d").childrenOf.delete("n00004")
  tree.find("/d").stat.num_children = 4
  live.api.zxid = 3
  live.reset(3)
  await pass()
  const d = store.directory("/d")
  assert.deepEqual([d.count, d.zxid, d.rowAt(0).zxid, live.resets], [4, 3, 3, 1])
})

test("a directory of several pages can be sorted by name in descending order", async (t) => {
  const { store, names, pass } = setUp(t, 450)
  store.open("/d")
  await pass()
  assert.equal(store.sortBy("/d", { by: "name", descending: true }), "")
  names(0, 60)
  await pass()
  assert.deepEqual(names(0, 2), [name(449), name(448)])
  assert.deepEqual(names(448, 450), [name(1), name(0)])
  assert.equal(store.directory("/d").indexOf(name(449)), 0)
})

// The directory can afterwards be sorted by creation and by name again.
test("sorting by size reads all rows in one request, and keeps them sorted as they change", async (t) => {
  const { tree, live, store, notifications, names, pass } = setUp(t, 450)
  for (let i = 0; i < 450; i++) tree.set(`/d/${name(i)}`, (i * 7) % 450)
  store.open("/d")
  await pass()
  tree.requested.length = 0
  assert.equal(store.sortBy("/d", { by: "size", descending: true }), "")
  await pass()
  assert.deepEqual(tree.requested, ["/d?limit=5000&offset=0&include=stat"])
  const size = (r) => r.stat.data_length
  const d = store.directory("/d")
  assert.deepEqual(d.loadedRows().map(size), Array.from({ length: 450 }, (_, i) => 449 - i))
  store.setVisible([`/d/${names(3, 4)[0]}`])
  notifications.length = 0
  live.emit(tree.set(`/d/${names(3, 4)[0]}`, 1000))
  await pass()
  assert.deepEqual(notifications, ["shape /d", "rows /d 1"])
  assert.deepEqual([0, 1, 2, 3].map((i) => size(d.rowAt(i))), [1000, 449, 448, 447])
  assert.equal(d.indexOf(d.rowAt(2).name), 2)
  live.emit(tree.create("/d/zz"))
  await pass()
  assert.equal(d.rowAt(450).name, "zz")
  assert.equal(store.sortBy("/d", { by: "created", descending: false }), "")
  assert.equal(d.rowAt(0).name, name(0))
  store.sortBy("/d", { by: "name", descending: false })
  await pass()
  assert.deepEqual(names(0, 2), [name(0), name(1)])
})

test("a directory gets its rows if the position of one is requested right after it is sorted", async (t) => {
  const { store, names, pass } = setUp(t, 2)
  store.open("/d")
  await pass()
  store.sortBy("/d", { by: "sequence", descending: false })
  store.directory("/d").indexOf(name(1))
  await settle()
  await pass()
  assert.deepEqual(names(0, 2), [name(0), name(1)])
})

test("the sequence order sorts names by their trailing number", async (t) => {
  const { tree, store, names, pass } = setUp(t, 0)
  for (const n of ["b-0000000002", "a-0000000010", "c-0000000001", "none"]) tree.create(`/d/${n}`)
  store.open("/d")
  await pass()
  store.sortBy("/d", { by: "sequence", descending: false })
  await pass()
  assert.deepEqual(names(0, 4), ["none", "c-0000000001", "b-0000000002", "a-0000000010"])
})

test("a directory that grows beyond 5,000 children can be sorted only by name", async (t) => {
  const { tree, live, store, pass } = setUp(t, 5000)
  store.open("/d")
  await pass()
  assert.equal(store.sortBy("/d", { by: "size", descending: false }), "")
  await pass()
  live.emit(tree.create("/d/zz"))
  await pass(2000)
  const d = store.directory("/d")
  assert.deepEqual([d.sort.by, d.status, d.rowAt(0)?.name], ["name", "ready", name(0)])
  assert.match(store.sortBy("/d", { by: "size", descending: false }), /5000/)
})

test("a directory keeps only the 60 most recently used pages", async (t) => {
  const { store, tree, pass } = setUp(t, 200 * 70)
  store.open("/d")
  await pass()
  const d = store.directory("/d")
  for (let k = 1; k < 70; k++) {
    d.rowAt(0)
    d.rowAt(k * 200)
    await pass(50)
  }
  assert.equal(tree.requested.length, 70, `the number of page requests is ${tree.requested.length}, want 70`)
  assert.equal([...d.loadedRows()].length, 60 * 200)
  assert.equal(d.rowAt(0).name, name(0), "the first page was evicted although it was in constant use")
  assert.equal(d.rowAt(200), undefined)
  assert.equal(d.indexOf(name(200)), -1)
})

test("scrolling quickly through 100 pages requests only a few, including the last", async (t) => {
  const { store, tree, pass } = setUp(t, 200 * 100)
  store.open("/d")
  await pass()
  const d = store.directory("/d")
  tree.requested.length = 0
  for (let k = 1; k < 100; k++) d.rowAt(k * 200)
  store.listen(() => d.rowAt(19_800))
  await pass()
  assert.equal(tree.requested.length, 5, `the number of page requests is ${tree.requested.length}, want 5`)
  assert.equal(d.rowAt(19_800).name, name(19_800))
})

test("follow reports each change of a znode once, with its kind, until it is stopped", async (t) => {
  const { tree, live, store } = setUp(t, 1)
  const notifications = []
  const stop = store.follow("/d", (c) => notifications.push(`${c.type} ${c.zxid}`))
  assert.deepEqual(live.subscriptions.at(-1), { paths: ["/d"], since: 2 })
  live.emit(tree.set("/d"))
  live.emit({ zxid: 4, events: [{ type: "NodeCreated", path: "/d/x" }] })
  live.emit({ zxid: 5, events: [{ type: "NodeDeleted", path: "/d" }] })
  live.emit({ zxid: 6, events: [{ type: "NodeCreated", path: "/d" }] })
  assert.deepEqual(notifications, ["data 3", "children 4", "deleted 5", "created 6"])
  stop()
  live.emit(tree.set("/d"))
  assert.equal(notifications.length, 4, `the number of notifications after stopping is ${notifications.length}, want 4`)
  assert.deepEqual(live.subscriptions.at(-1), { paths: [], since: Infinity })
})

// The store receives only the events of the directory and its visible rows, as from a real stream.
test("after random writes, scrolling and resets, the rows match the server's", async (t) => {
  const { tree, live, store, pass } = setUp(t, 300)
  store.open("/d")
  await pass()
  const d = store.directory("/d")
  let seed = 42
  const random = (n) => {
    seed = (seed * 1103515245 + 12345) % 2147483648
    return seed % n
  }
  for (let i = 0; i < 300; i++) {
    const shown = random(Math.max(1, d.count - 30))
    const seen = Array.from({ length: 30 }, (_, j) => d.rowAt(shown + j)?.path).filter(Boolean)
    store.setVisible(seen)
    const names = [...tree.find("/d").childrenOf.keys()]
    const pick = names[random(names.length)]
    const m = [() => tree.set(`/d/${pick}`), () => tree.create(`/d/r${random(1e6)}-${i}`), () => tree.remove(`/d/${pick}`)][random(3)]()
    if (i % 50 === 49) live.reset(tree.zxid)
    else live.emit({ zxid: m.zxid, events: m.events.filter((e) => e.path === "/d" || seen.includes(e.path)) })
    await pass(random(5) * 50)
  }
  for (let at = 0; at < d.count; at += 25) {
    const at25 = () => Array.from({ length: 25 }, (_, j) => d.rowAt(at + j)).filter(Boolean)
    at25()
    await pass(700)
    store.setVisible(at25().map((r) => r.path))
    // Deliver the events that the stream would replay for rows that become visible.
    for (const r of at25()) if (tree.find(r.path)) live.emit({ zxid: tree.zxid, events: [{ type: "NodeDataChanged", path: r.path }] })
    await pass(700)
    const want = [...tree.find("/d").childrenOf.keys()].sort().slice(at, at + 25)
    assert.deepEqual(at25().map((r) => [r.name, r.stat.version]), want.map((n) => [n, tree.find(`/d/${n}`).stat.version]), `rows from ${at}`)
  }
  assert.equal(d.count, tree.find("/d").childrenOf.size)
})

test("a delete event that is older than the last read does not remove a recreated directory", async (t) => {
  const { tree, store, live, notifications, pass } = setUp(t, 3)
  const deleted = tree.remove("/d")
  tree.create("/d")
  tree.create("/d/new")
  store.open("/d")
  live.emit(deleted) // The event arrives before the response.
  await pass()
  live.emit(deleted) // It arrives again, as it would for a subscription from an earlier zxid.
  await pass()
  assert.deepEqual([store.directory("/d").status, store.directory("/d").count], ["ready", 1])
  assert.equal(notifications.includes("status /d") && notifications.filter((x) => x === "status /d").length, 1,
    `the notifications are ${JSON.stringify(notifications)}, want "status /d" exactly once`)
  live.emit(tree.remove("/d/new"))
  live.emit(tree.remove("/d"))
  assert.equal(store.directory("/d").status, "gone")
})

test("a page that fails to load is retried with pauses, and not at every render", async (t) => {
  const { tree, store, names, pass } = setUp(t, 450)
  store.open("/d")
  await pass()
  tree.failing = true
  tree.requested.length = 0
  store.listen(() => setTimeout(() => names(200, 230), 16)) // The tree renders after each change.
  names(200, 230)
  await pass(10_000)
  assert.ok(tree.requested.length > 1 && tree.requested.length < 20, `asked ${tree.requested.length} times in 10 s, want 2 to 19`)
  tree.failing = false
  await pass(6000)
  assert.equal(names(200, 230)[0], name(200))
})

test("in a busy directory, the index of an unloaded row stays known and is refreshed at a limited rate", async (t) => {
  const { tree, store, live, pass } = setUp(t, 450)
  store.open("/d")
  await pass()
  const d = store.directory("/d")
  const at = () => d.indexOf(name(400))
  store.listen(() => setTimeout(at, 16)) // The tree renders after each change.
  at()
  await pass()
  assert.equal(at(), 400)
  tree.requested.length = 0
  const lost = []
  for (let i = 0; i < 60; i++) {
    live.emit(tree.create(`/d/a${String(i).padStart(3, "0")}`))
    at()
    await pass(50)
    if (at() < 0) lost.push(i)
  }
  const requested = tree.requested.filter((a) => a.includes("prefix")).length
  assert.ok(requested > 2 && requested < 20, `asked ${requested} times in 3 s, want 3 to 19`)
  assert.deepEqual(lost, [])
  await pass(2000)
  assert.equal(at(), 460)
})

test("a failed lookup of a row's index is retried", async (t) => {
  const { tree, store, pass } = setUp(t, 450)
  store.open("/d")
  await pass()
  const d = store.directory("/d")
  const at = () => d.indexOf(name(400))
  store.listen(() => setTimeout(at, 16))
  tree.failing = true
  at()
  await pass(3000)
  assert.equal(at(), -1)
  tree.failing = false
  await pass(10_000)
  assert.equal(at(), 400)
})

test("numeric names are sorted by value (2 before 10) only while their directory fits into one page", async (t) => {
  const { tree, live, store, names, pass } = setUp(t, 0)
  for (let i = 0; i < PAGE; i++) tree.create(`/d/${i}`)
  store.open("/d")
  await pass()
  assert.deepEqual([names(0, 3), store.directory("/d").indexOf("10")], [["0", "1", "2"], 10])
  live.emit(tree.create(`/d/${PAGE}`))
  await pass()
  names(0, PAGE + 1)
  await pass()
  assert.deepEqual(names(0, PAGE + 1), Array.from({ length: PAGE + 1 }, (_, i) => String(i)).sort())
})
