import test from "node:test"
import assert from "node:assert/strict"
import { MAX_VALUE_BYTES, previewText } from "../static/widgets/data/preview.js"
import { base, parent } from "../static/connection/path.js"
import { Descendants, ephemeralSummary, MAX_CHILDREN, MAX_DESCENDANTS, MAX_SUBTREE_BYTES, readSmallSubtree } from "../static/tree/znode/children.js"
import { nameColumnLength } from "../static/tree/znode/outline.js"
import { page, errorResponse, serverResponse } from "./fake-app.js"

/** Serves a tree to the descendants of a path. Names that end in ! are unreadable. A recursive stream reports the path of a
 * new or deleted znode, and any other stream only its parent. */
function serve(t, top, values, recursive = true) {
  const tree = new Map([["/", { data: "", mzxid: 0 }]]), names = new Map([["/", new Set()]])
  const s = { downloaded: "", onRequest() {}, tree, put, remove, update }
  let zxid = 0
  const readable = (path) => !path.includes("!")
  const childrenOf = (path) => [...names.get(path)].sort()
  const below = (path) => childrenOf(path).filter(readable).flatMap((p) => [p, ...below(p)])
  function describe(path, withData) {
    const { data, mzxid } = tree.get(path)
    return { path, name: base(path), stat: { mzxid, data_length: data.length, num_children: names.get(path).size }, ...(withData && { data, encoding: "utf8" }) }
  }
  function listing(path, q) {
    const all = childrenOf(path).filter((p) => base(p) > (q.after || "") && base(p).startsWith(q.prefix || "")).slice(0, Number(q.limit))
    const children = q.include ? all.filter(readable).map((p) => describe(p, q.include.includes("data"))) : all.map(base)
    return { children, stat: describe(path).stat, left_out: all.length - children.length }
  }
  const { app } = page(t, (_, url) => {
    s.onRequest()
    const [, route, path = "/"] = /^\/v1\/(\w+)(\/.+)?/.exec(decodeURIComponent(url.pathname))
    if (!tree.has(path)) return errorResponse(zxid, 404, "no_node")
    const lines = route === "tree" ? [path, ...below(path)].map((p) => describe(p, url.searchParams.has("include"))) : [listing(path, Object.fromEntries(url.searchParams))]
    const body = lines.map((line) => JSON.stringify(line) + "\n").join("")
    s.downloaded += body
    return serverResponse(zxid, body)
  })
  const d = new Descendants(app.api, top, new Map())
  function report(type, path) {
    d.record({ type, path })
    if (!recursive && type !== "NodeDataChanged") d.record({ type: "NodeChildrenChanged", path: parent(path) })
  }
  function put(path, data) {
    if (!tree.has(parent(path))) put(parent(path), "")
    if (tree.has(path)) report("NodeDataChanged", path)
    else if (recursive) report("NodeCreated", path)
    else d.record({ type: "NodeChildrenChanged", path: parent(path) })
    tree.set(path, { data, mzxid: ++zxid })
    names.set(path, names.get(path) || new Set())
    names.get(parent(path)).add(path)
  }
  function remove(path) {
    childrenOf(path).forEach(remove)
    tree.delete(path)
    names.get(parent(path)).delete(path)
    report("NodeDeleted", path)
  }
  async function update() {
    s.downloaded = ""
    await d.update()
    return d.znodes().map((z) => `${z.path}=${previewText(z)}`)
  }
  for (const [path, data] of Object.entries(values)) put(path, data)
  return Object.assign(s, { d, expected: () => below(top).map((p) => `${p}=${tree.get(p).data}`) })
}

const many = (prefix, n) => Object.fromEntries(Array.from({ length: n }, (_, i) => [prefix + String(i).padStart(10, "0"), "value"]))

test("the table of descendants previews only small values, and does not download unchanged ones again", async (t) => {
  const s = serve(t, "/d", { "/d/a": "one", "/d/b": " two\n lines ", "/d/big": "x".repeat(MAX_VALUE_BYTES + 1), "/d/bin": "\0", "/d/long": "é".repeat(500) })
  assert.deepEqual(await s.update(), ["/d/a=one", "/d/b=two lines", "/d/big=", "/d/bin=", `/d/long=${"é".repeat(200)}…`])
  assert.doesNotMatch(s.downloaded, /xxx/)
  s.put("/d/b", "new")
  assert.deepEqual((await s.update()).slice(0, 2), ["/d/a=one", "/d/b=new"])
  assert.doesNotMatch(s.downloaded, /one|é/)
})

// In the table of the root's descendants, the directories start folded. Unfolding one loads the current values in it.
test("the root starts folded, and folded values are not downloaded", async (t) => {
  const s = serve(t, "/", { "/app/db/password": "secret", "/app/mode": "fast" })
  assert.deepEqual(await s.update(), ["/app="])
  assert.doesNotMatch(s.downloaded, /secret|fast/)
  s.d.choices.set("/app", true)
  assert.deepEqual(await s.update(), ["/app=", "/app/db=", "/app/mode=fast"])
  s.d.choices.set("/app", false)
  s.put("/app/mode", "slow")
  assert.deepEqual([await s.update(), s.downloaded], [["/app="], ""])
  s.d.choices.set("/app", true)
  assert.equal((await s.update()).at(-1), "/app/mode=slow")
})

// The test counts the bytes that the table of descendants downloads to catch up with these three writes in a directory.
test("a change, a create and a delete download about as many bytes beside 900 znodes as beside 20", async (t) => {
  const costs = []
  for (const n of [20, 900]) {
    const s = serve(t, "/d", { ...many("/d/all/k", n), "/d/all/hidden!": "" })
    s.d.choices.set("/d/all", true)
    await s.update()
    s.put("/d/all/k0000000001", "changed")
    s.put("/d/all/added", "new")
    s.remove("/d/all/k0000000002")
    assert.deepEqual(await s.update(), s.expected(), `the rows after three writes beside ${n} znodes`)
    costs.push(s.downloaded.length)
  }
  assert.ok(costs[1] < 1.1 * costs[0], `the downloads have ${costs} bytes, want less than 10% growth`)
})

test("the table of descendants shows one page of a growing queue, and keeps the other directories unfolded", async (t) => {
  const s = serve(t, "/d", { "/d/db/port": "1", "/d/jobs/item-0000000000/taken": "" })
  s.d.choices.set("/d/jobs", true)
  assert.deepEqual(await s.update(), ["/d/db=", "/d/db/port=1", "/d/jobs=", "/d/jobs/item-0000000000="])
  for (const path in many("/d/jobs/item-", 2 * MAX_DESCENDANTS)) s.put(path, "job")
  assert.equal((await s.update()).length, 3 + MAX_CHILDREN)
  s.remove("/d/jobs/item-0000000000")
  assert.equal((await s.update()).at(-1), "/d/jobs/item-0000000050=job")
})

test("after random writes and failures during its reads, one more update makes the table of descendants match the server", async (t) => {
  for (let seed = 1; seed <= 20; seed++) {
    let state = seed
    const random = (n) => (state = (state * 48271) % 2147483647) % n
    const name = () => "/" + ["a", "a!", "ab", "b", "c", "d", "e", "f", "g"][random(9)]
    const s = serve(t, "/d", { "/d/a/b": "first" }, seed % 2 === 0)
    function write() {
      const path = "/d" + Array.from({ length: 1 + random(3) }, name).join("")
      if (s.tree.has(path) && random(2)) s.remove(path)
      else s.put(path, `v${state}`)
    }
    await s.update()
    for (let round = 0; round < 20; round++) {
      write()
      s.onRequest = () => {
        if (random(3) === 0) write()
        if (random(30) === 0) throw new Error("the connection broke")
      }
      await s.update().catch((err) => assert.equal(err.code, "unreachable", `seed ${seed}, round ${round}: ${err}`))
      s.onRequest = () => {}
      assert.deepEqual(await s.update(), s.expected(), `seed ${seed}, round ${round}`)
    }
  }
})

test("the download of a large subtree is abandoned at the first line that reveals its size", async (t) => {
  for (const stat of [{ num_children: MAX_DESCENDANTS + 1, data_length: 0 }, { num_children: 0, data_length: MAX_SUBTREE_BYTES + 1 }]) {
    let cancelled = false
    const body = new ReadableStream({ start: (c) => c.enqueue(Buffer.from(JSON.stringify({ path: "/d", stat }) + "\n")), cancel() { cancelled = true } })
    const { app } = page(t, () => new Response(body, { headers: { "Holt-Zxid": "5" } }))
    assert.equal(await readSmallSubtree(app.api, "/d"), null, `the subtree with ${JSON.stringify(stat)} was read`)
    assert.ok(cancelled, `the download of the subtree with ${JSON.stringify(stat)} was not cancelled`)
  }
})

test("in the table of descendants, a queue stays folded as its items change, until it is unfolded", async (t) => {
  const s = serve(t, "/d", { "/d/jobs": "", "/d/tasks/task-0000000007": "x", "/d/z": "1" })
  const rows = ["/d/jobs=", "/d/tasks=", "/d/z=1"]
  assert.deepEqual(await s.update(), rows)
  s.put("/d/jobs/item-0000000000", "first")
  assert.deepEqual(await s.update(), rows)
  s.remove("/d/jobs/item-0000000000")
  assert.deepEqual(await s.update(), rows)
  s.put("/d/jobs/item-0000000001", "second")
  assert.deepEqual(await s.update(), rows)
  s.d.choices.set("/d/jobs", true)
  assert.deepEqual(await s.update(), rows.toSpliced(1, 0, "/d/jobs/item-0000000001=second"))
})

test("the name column widens beyond 32 characters only if most names are that long", () => {
  assert.equal(nameColumnLength([]), 0)
  assert.equal(nameColumnLength([4, 20, 6]), 20)
  assert.equal(nameColumnLength([4, 62, 6]), 32)
  assert.equal(nameColumnLength([6, 62]), 32)
  assert.equal(nameColumnLength([62, 70, 6]), 70)
})

test("numeric names are sorted by value (2 before 10), but as text if the children take several pages", async (t) => {
  const numbered = (dir, n) => Object.fromEntries(Array.from({ length: n }, (_, i) => [`${dir}/${i}`, ""]))
  const s = serve(t, "/d", numbered("/d", 11))
  assert.deepEqual((await s.update()).slice(0, 3), ["/d/0=", "/d/1=", "/d/2="])
  for (const path of Object.keys(numbered("/d", MAX_DESCENDANTS + 1))) s.put(path, "")
  assert.deepEqual((await s.update()).slice(0, 3), ["/d/0=", "/d/1=", "/d/10="])
})

// ephemeralSummary says "At least" if some children are unread, and is empty if any child is known to be persistent.
test("a summary counts only the children that are known to be ephemeral", () => {
  const child = (path, owner) => [path, { path, stat: { ephemeral_owner: owner } }]
  const summary = (children, more = 0) => ephemeralSummary({ children: new Map(children), more })
  const two = [child("/d/a", "s1"), child("/d/b", "s1")]
  assert.equal(summary(two), "2 live ephemerals.")
  assert.equal(summary(two, 5), "At least 2 live ephemerals.")
  assert.equal(summary([two[0], ["/d/unreadable", null]]), "At least 1 live ephemeral.")
  assert.equal(summary([...two, child("/d/config", "")]), "")
})
