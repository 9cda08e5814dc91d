import test from "node:test"
import assert from "node:assert/strict"
import { Comparison, FileSource, ClusterSource } from "../static/compare/comparison.js"
import { copyDifferences, copyObstacle } from "../static/compare/compare-copy.js"
import { differenceList } from "../static/compare/compare-list.js"
import { parent } from "../static/connection/path.js"
import { newAction, page, errorResponse, serverResponse, settle } from "./fake-app.js"

const open = [{ scheme: "world", id: "anyone", perms: "cdrwa" }]
const stop = new AbortController().signal
const below = (path, top) => path === top || path.startsWith(top + "/")

/** Compares /a with b on a fake server that has the znodes, and that applies a transaction if its versions match.
 * The server records all writes. If onWrite is set, it responds to them instead. policies has the paths with a policy. */
async function setUpComparison(t, znodes, b = "/b") {
  const stored = new Map(), writes = [], w = { onWrite: null, policies: [] }
  let zxid = 10
  // On a slow machine, a comparison would otherwise yield to a timer, for which settle does not wait.
  t.mock.method(performance, "now", () => 0)
  const set = (path, more) => stored.set(path, { mode: "persistent", ttl_ms: 0, created: 0, data: "", encoding: "utf8", acl: open, ...more, stat: { version: 0, aversion: 0, czxid: ++zxid, num_children: 0, ...stored.get(path)?.stat, ...more.stat } })
  for (const [path, more] of Object.entries(znodes)) set(path, typeof more === "string" ? { data: more } : more)
  function applyOp(o) {
    if (o.mode === "persistent_sequential") {
      o = { ...o, mode: "persistent", path: o.path + String(++zxid).padStart(10, "0") }
    }
    const z = stored.get(o.path)
    if (o.op === "raise") return o
    if (o.op === "create" ? z : !z || (o.version ?? (o.op === "set_acl" ? z.stat.aversion : z.stat.version)) !== (o.op === "set_acl" ? z.stat.aversion : z.stat.version) || (o.czxid ?? z.stat.czxid) !== z.stat.czxid) throw new Error(z ? "bad_version" : "no_node")
    if (o.op === "check") return o
    if (o.op === "delete") stored.delete(o.path)
    else if (o.op === "create") set(o.path, { ...o, acl: o.acl || open })
    else if (o.op === "set") set(o.path, { ...z, data: o.data, encoding: o.encoding, stat: { ...z.stat, version: z.stat.version + 1 } })
    else set(o.path, { ...z, acl: o.acl, stat: { ...z.stat, aversion: z.stat.aversion + 1 } })
    return { op: o.op, path: o.path, stat: stored.get(o.path)?.stat || null }
  }
  const p = page(t, async (method, url, { body }) => {
    if (url.pathname === "/v1/limits") return serverResponse(zxid, { txn_ops: 20, txn_bytes: 1000 })
    if (url.pathname === "/v1/whoami") return serverResponse(zxid, {})
    if (url.pathname.startsWith("/v1/policies")) return serverResponse(zxid, { policies: w.policies.map((path) => ({ path })) })
    if (url.pathname.startsWith("/v1/children")) {
      const top = url.pathname.slice("/v1/children".length) + "/"
      const names = [...stored.keys()].filter((path) => path.startsWith(top)).map((path) => path.slice(top.length))
      return serverResponse(zxid, { children: names.filter((name) => !name.includes("/")), next: "" })
    }
    if (url.pathname.startsWith("/v1/queues")) {
      const claims = [...stored.keys()].filter((path) => path.endsWith("/taken"))
      return serverResponse(zxid, { items: claims.map((path) => ({ path: parent(path), state: "running" })) })
    }
    if (method === "GET") {
      const top = decodeURIComponent(url.pathname.slice("/v1/tree".length)), lines = [...stored].filter(([path]) => url.searchParams.get("depth") === "0" ? path === top : below(path, top)).sort(([x], [y]) => x < y ? -1 : 1)
      return lines.length ? serverResponse(zxid, lines.map(([path, z]) => JSON.stringify({ path, ...z }) + "\n").join("")) : errorResponse(zxid, 404, "no_node")
    }
    const { ops } = JSON.parse(body)
    writes.push(ops)
    if (w.onWrite) return w.onWrite()
    const before = [...stored]
    try {
      return serverResponse(++zxid, { results: ops.map(applyOp) })
    } catch (err) {
      stored.clear()
      for (const [path, z] of before) stored.set(path, z)
      return errorResponse(zxid, 409, err.message)
    }
  })
  const toasts = []
  p.app.shell.toast = (text, more) => { toasts.push({ text, ...more }); return { close() {} } }
  const c = new Comparison(new ClusterSource(p.app, "/a"), typeof b === "string" ? new ClusterSource(p.app, b) : b, { ephemerals: true, counters: false })
  await c.run(stop, () => {})
  const at = (path) => c.differences[c.index(path)]
  const copy = (to, ...paths) => copyDifferences({ app: p.app, action: newAction(), c, to, undone() {} }, paths.map(at))
  const data = () => Object.fromEntries([...stored].map(([path, z]) => [path, z.data]))
  return Object.assign(w, { p, app: p.app, c, at, copy, data, set, stored, toasts, writes })
}

/** Runs the action of the latest toast, confirms it if it asks, and waits for its write. */
async function undo({ p, toasts, writes }) {
  const n = writes.length
  toasts.at(-1).action.run()
  if (p.has("Undo")) p.click("Undo")
  for (let i = 0; i < 100 && writes.length === n; i++) await new Promise((done) => setTimeout(done, 1))
  for (let i = 0; i < 20; i++) await new Promise((done) => setImmediate(done))
}

const sample = { "/a": "", "/a/changed": "x", "/a/gone": "1", "/a/gone/below": "2", "/b": "", "/b/changed": "y", "/b/new": "3", "/b/new/below": "4" }

test("each kind of difference can be copied to either side and undone", async (t) => {
  const w = await setUpComparison(t, sample), original = w.data()
  for (const [to, path, want] of [
    ["a", "/changed", { "/a/changed": "y" }], ["b", "/changed", { "/b/changed": "x" }], ["b", "/gone", { "/b/gone": "1", "/b/gone/below": "2" }],
    ["a", "/gone", { "/a/gone": undefined, "/a/gone/below": undefined }], ["a", "/new", { "/a/new": "3", "/a/new/below": "4" }], ["b", "/new", { "/b/new": undefined, "/b/new/below": undefined }],
  ]) {
    const d = w.at(path)
    assert.equal(await w.copy(to, path), true, `copying ${path} to ${to} was refused`)
    assert.deepEqual({ ...w.data() }, JSON.parse(JSON.stringify({ ...original, ...want })), `${path} to ${to}`)
    await undo(w)
    assert.deepEqual(w.data(), original, `${path} to ${to}, undone`)
    await w.c.refresh(d, stop)
  }
})

test("several differences are copied in one transaction and undone in one", async (t) => {
  const w = await setUpComparison(t, sample), original = w.data()
  assert.equal(await w.copy("b", "/changed", "/gone", "/new"), true, "copying three differences was refused")
  assert.equal(w.writes.length, 1, `the number of writes after the copy is ${w.writes.length}, want 1`)
  assert.deepEqual(w.data(), { "/a": "", "/a/changed": "x", "/a/gone": "1", "/a/gone/below": "2", "/b": "", "/b/changed": "x", "/b/gone": "1", "/b/gone/below": "2" })
  await undo(w)
  assert.equal(w.writes.length, 2, `the number of writes after the undo is ${w.writes.length}, want 2`)
  assert.deepEqual(w.data(), original)
})

// After the comparison, the cluster is wiped and refilled, so the target has the same version but another mtime.
test("a copy does not overwrite a znode whose version repeats after a wipe", async (t) => {
  const w = await setUpComparison(t, sample)
  w.set("/b/changed", { data: "reseeded", stat: { mtime: 2 } })
  assert.equal(await w.copy("b", "/changed"), false, "the copy over the reseeded znode was not refused")
  assert.equal(w.data()["/b/changed"], "reseeded")
})

test("Undo of a copy writes nothing if the cluster has been wiped since the copy", async (t) => {
  const w = await setUpComparison(t, sample)
  await w.copy("b", "/changed")
  w.app.api.epoch++
  await undo(w)
  assert.equal(w.writes.length, 1, `the number of writes after the refused undo is ${w.writes.length}, want 1`)
})

test("a copy writes nothing if a target has changed since the comparison", async (t) => {
  const w = await setUpComparison(t, sample)
  w.set("/b/changed", { data: "theirs", stat: { version: 1 } })
  const original = w.data()
  assert.equal(await w.copy("b", "/changed"), false, "the copy over a changed target was not refused")
  assert.equal(await w.copy("b", "/changed", "/gone", "/new"), false, "a batch with one changed target was not refused")
  w.set("/b/gone", { data: "theirs" })
  assert.equal(await w.copy("b", "/gone"), false, "the copy over a newly created target was not refused")
  assert.deepEqual(w.data(), { ...original, "/b/gone": "theirs" })
  // The target changes between the last read and the write.
  w.onWrite = () => errorResponse(50, 409, "bad_version")
  assert.equal(await w.copy("a", "/new"), false, "the copy reported success after bad_version")
  assert.deepEqual(w.toasts, [])
})

test("a copy whose response is lost has an unknown outcome, and offers Undo if it deletes", async (t) => {
  const w = await setUpComparison(t, sample)
  t.mock.method(Date, "now", (() => { let ms = 0; return () => (ms += 60000) })()) // This ends the retries at once.
  w.onWrite = () => { throw new TypeError("the answer is lost") }
  await assert.rejects(w.copy("b", "/changed"), { code: "outcome_unknown" })
  assert.deepEqual(w.toasts, [])
  await assert.rejects(w.copy("b", "/new"), { code: "outcome_unknown" })
  assert.match(w.toasts[0].text, /No response was received, so \/b\/new may or may not/)
  assert.equal(w.toasts[0].action.label, "Undo")
})

test("a copy transfers the ACL, refuses one with hidden password hashes, and keeps the target's if the source has none", async (t) => {
  const own = [{ scheme: "digest", id: "ann:hash", perms: "cdrwa" }], secret = [{ scheme: "digest", id: "ann:x", perms: "cdrwa" }]
  const w = await setUpComparison(t, { "/a": "", "/a/who": { acl: own }, "/a/secret": { acl: secret }, "/b": "", "/b/who": "", "/b/secret": { acl: [{ scheme: "ip", id: "::1", perms: "r" }] } })
  assert.equal(await w.copy("b", "/who"), true, "copying the ACL of /who was refused")
  assert.deepEqual(w.stored.get("/b/who").acl, own)
  await undo(w)
  assert.deepEqual(w.stored.get("/b/who").acl, open)
  await assert.rejects(w.copy("b", "/secret"), { detail: /To copy \/a\/secret/ })

  // A file without ACLs leaves the ACL of the target unchanged.
  const line = (path, more) => JSON.stringify({ path, mode: "persistent", data: "", encoding: "utf8", ...more }) + "\n"
  const f = await setUpComparison(t, { "/a": "", "/a/kind": { acl: own } }, new FileSource(new File([line("/f") + line("/f/kind", { mode: "container" })], "f")))
  assert.equal(await f.copy("a", "/kind"), true, "copying /kind from the file was refused")
  assert.deepEqual([f.stored.get("/a/kind").mode, f.stored.get("/a/kind").acl], ["container", own])
})

test("copyObstacle explains why a difference cannot be copied", async (t) => {
  const w = await setUpComparison(t, { "/a": "", "/a/e": { mode: "ephemeral" }, "/a/kind": { stat: { num_children: 1 } }, "/a/kind/child": "", "/a/old": "", "/a/old/e": { mode: "ephemeral" },
    "/b": "", "/b/kind": { mode: "container" }, "/b/new": "", "/b/new/below": "" })
  const obstacle = (path, to) => copyObstacle(w.c, w.at(path), to)
  assert.match(obstacle("/e", "b"), /belongs to its session/)
  assert.match(obstacle("/old", "a"), /contains ephemeral znodes/)
  assert.match(obstacle("/kind", "a"), /mode and TTL of a znode with children/)
  assert.match(obstacle("/new/below", "a"), /together with its parent/)
  assert.deepEqual([obstacle("/old", "b"), obstacle("/kind", "b"), obstacle("/new", "a"), obstacle("/new/below", "b")], ["", "", "", ""])
})

test("a copy that exceeds the limit of a transaction is refused before any write", async (t) => {
  const many = Object.fromEntries(Array.from({ length: 30 }, (_, i) => [`/a/${10 + i}`, "x"]))
  const w = await setUpComparison(t, { "/a": "", ...many, "/b": "" })
  await assert.rejects(w.copy("b", ...w.c.differences.map((d) => d.at)), { detail: /limited to 20 changes/ })
  assert.deepEqual(w.writes, [])
})

test("a copy of an item, and the undo of its delete, raise the counter of its queue in their transactions", async (t) => {
  const w = await setUpComparison(t, { "/a": "", "/b": "", "/b/item-0000000007": "job" })
  await w.copy("a", "/item-0000000007")
  await w.copy("b", "/item-0000000007")
  await undo(w)
  assert.deepEqual(w.writes.map((ops) => ops.map(({ op }) => op)), [["create", "raise"], ["delete"], ["create", "raise"]])
  assert.deepEqual([w.writes[0][1], w.writes[2][1]], [{ op: "raise", path: "/a", created: 8 }, { op: "raise", path: "/b", created: 8 }])
})

/** Shows the list of the differences, and clicks one of its buttons. */
async function clickInList(t, w, label) {
  globalThis.ResizeObserver = class { observe() {} }
  t.after(() => delete globalThis.ResizeObserver)
  // The list stays outside the document, so that it does not move the focus.
  const { element } = differenceList(w.app, w.c, { value: w.c, take() {} }, () => {}, () => {})
  w.p.click(label, element)
  await settle()
}

test("a copy takes one click, unless it replaces an ACL or puts the value under another policy", async (t) => {
  const local = [{ scheme: "ip", id: "::1", perms: "cdrwa" }]
  for (const [sourceAcl, policies, question] of [
    [local, [], null],
    [open, [], /Replace an ACL.*\+ Everyone cdrwa/],
    [local, ["/b"], /\/b\/key is under the policy of \/b, but \/a\/key would be under no policy/],
  ]) {
    const w = await setUpComparison(t, { "/a": "", "/a/key": { data: "old", acl: local }, "/b": "", "/b/key": { data: "new", acl: sourceAcl } })
    w.policies = policies
    await clickInList(t, w, "Copy to A")
    if (question) {
      assert.match(w.p.text(), question)
      assert.deepEqual(w.writes, [])
      w.p.click("Copy")
      await settle()
    }
    assert.equal(w.data()["/a/key"], "new", String(question))
  }
})

test("'Copy all' writes nothing before it has shown a change of the policy", async (t) => {
  const w = await setUpComparison(t, sample)
  await clickInList(t, w, "Copy all to A…")
  w.policies = ["/b/new"]
  w.p.click("Copy and delete")
  await settle()
  assert.match(w.p.text(), /\/b\/new is under the policy of \/b\/new.*2 znodes/)
  assert.deepEqual(w.writes, [])
  w.p.click("Copy and delete")
  await settle()
  assert.equal(w.data()["/a/new"], "3")
})

const restricted = [{ scheme: "ip", id: "::1", perms: "cdrwa" }]

test("the toast's Undo lists its writes before it replaces an ACL, and otherwise takes one click", async (t) => {
  for (const [source, card] of [
    [{ data: "new" }, null],
    [{ acl: restricted }, /1 znode given another ACL\.Set the ACL of \/a\/key +ACL: Everyone cdrwaUndo/],
    [{ acl: restricted, mode: "container" }, /Delete \/a\/key.*Create \/a\/key/],
  ]) {
    const w = await setUpComparison(t, { "/a": "", "/a/key": "", "/b": "", "/b/key": source })
    await w.copy("a", "/key")
    w.toasts.at(-1).action.run()
    await settle()
    if (card) {
      assert.match(w.p.text(), card)
      assert.equal(w.writes.length, 1, "the number of writes before the confirmation")
      w.p.click("Undo")
      await settle()
    }
    assert.deepEqual([w.stored.get("/a/key").acl, w.data()["/a/key"]], [open, ""])
  }
})

test("the undo of a copy changes nothing if the data was written after the copy", async (t) => {
  for (const [target, source] of [
    ["", { data: "new" }], ["", { acl: restricted }], ["", { data: "new", acl: restricted }], ["", { mode: "container" }], [null, "new"],
  ]) {
    const w = await setUpComparison(t, { "/a": "", ...(target !== null && { "/a/key": target }), "/b": "", "/b/key": source })
    await w.copy("a", "/key")
    const copied = w.stored.get("/a/key")
    w.set("/a/key", { ...copied, data: "secret", stat: { version: copied.stat.version + 1 } })
    const written = w.stored.get("/a/key")
    await undo(w)
    assert.deepEqual([w.writes.length, w.stored.get("/a/key")], [2, written], JSON.stringify(source))
  }
})

const item = (n) => `item-${String(n).padStart(10, "0")}`

/** Returns the values below /b, in the order of their paths. */
const jobsOfB = (w) => Object.entries(w.data()).filter(([path]) => path.startsWith("/b/"))
  .sort(([x], [y]) => (x < y ? -1 : 1)).map(([, data]) => data)

test("a copy asks before it replaces or overtakes a job, and can add it at the end", async (t) => {
  for (const [number, question, keepNumber, afterKeeping] of [
    [0, /is another job with the same number/, "Replace the job", ["copied"]],
    [5, /would run before \/b\/item-0000000005/, "Keep its number", ["copied", "waiting"]],
  ]) {
    for (const [choice, want] of [["Add at the end", ["waiting", "copied"]], [keepNumber, afterKeeping]]) {
      const queues = { "/a": "", [`/a/${item(0)}`]: "copied", "/b": "", [`/b/${item(number)}`]: "waiting" }
      const w = await setUpComparison(t, queues)
      await clickInList(t, w, "Copy to B")
      assert.match(w.p.text(), question)
      assert.deepEqual(w.writes, [])
      w.p.click(choice)
      await settle()
      assert.deepEqual(jobsOfB(w), want, choice)
      await undo(w)
      assert.deepEqual(jobsOfB(w), ["waiting"], `${choice}, undone`)
    }
  }
})

test("a job that comes after all waiting ones takes one click, but deleting a job asks", async (t) => {
  const w = await setUpComparison(t, { "/a": "", [`/a/${item(7)}`]: "copied", "/b": "", [`/b/${item(5)}`]: "waiting" })
  await clickInList(t, w, "Copy to B")
  assert.deepEqual(jobsOfB(w), ["waiting", "copied"])
  await clickInList(t, w, "Delete in B")
  assert.match(w.p.text(), /Delete a job/)
  assert.deepEqual(jobsOfB(w), ["waiting", "copied"])
})

test("'Copy all' can add jobs at the end, in their order, and then leaves the waiting ones alone", async (t) => {
  const w = await setUpComparison(t, {
    "/a": "", [`/a/${item(0)}`]: "a0", [`/a/${item(0)}/note`]: "about a0", [`/a/${item(2)}`]: "a2", "/a/key": "new",
    "/b": "", [`/b/${item(0)}`]: "b0", [`/b/${item(0)}/delay`]: "about b0", [`/b/${item(1)}`]: "b1", "/b/key": "old",
  })
  await clickInList(t, w, "Copy all to B…")
  w.p.click("Add at the end…")
  await settle()
  assert.deepEqual(w.writes, [])
  w.p.click("Copy")
  await settle()
  assert.deepEqual(jobsOfB(w), ["b0", "about b0", "b1", "a0", "a2", "new"])
})

test("a name that merely ends in digits is copied like any other", async (t) => {
  for (const name of ["release-20270109120000", "shard-0000000001", "line-item-0000000001"]) {
    const w = await setUpComparison(t, { "/a": "", [`/a/${name}`]: "new", "/b": "", [`/b/${name}`]: "old" })
    await clickInList(t, w, "Copy to B")
    assert.deepEqual(jobsOfB(w), ["new"], name)
  }
})

test("'Copy all' overtakes no job that arrives in one queue while it asks about another", async (t) => {
  for (const choice of ["Add at the end…", "Keep the numbers…"]) {
    const w = await setUpComparison(t, {
      "/a": "", "/a/mail": "", [`/a/mail/${item(0)}`]: "a", "/a/pay": "", [`/a/pay/${item(0)}`]: "a",
      "/b": "", "/b/mail": "", [`/b/mail/${item(0)}`]: "b", "/b/pay": "",
    })
    await clickInList(t, w, "Copy all to B…")
    w.p.click(choice)
    await settle()
    w.set(`/b/pay/${item(3)}`, { data: "late" })
    w.p.click("Copy")
    await settle()
    assert.deepEqual(w.writes, [], choice)
    assert.match(w.p.text(), /Nothing was copied, because a queue has received/)
  }
})

test("a copy does not replace a running job, even if that starts while it asks", async (t) => {
  const w = await setUpComparison(t, { "/a": "", [`/a/${item(0)}`]: "copied", "/b": "", [`/b/${item(0)}`]: "old" })
  await clickInList(t, w, "Copy to B")
  w.set(`/b/${item(0)}/taken`, { data: "claim" })
  w.p.click("Replace the job")
  await settle()
  assert.deepEqual(w.writes, [])
  w.p.click("Cancel")
  await clickInList(t, w, "Copy to B")
  assert.match(w.p.text(), /A worker is running or holding \/b\/item-0000000000/)
  assert.ok(!w.p.has("Replace the job"))
  w.p.click("Add at the end")
  await settle()
  assert.deepEqual(jobsOfB(w), ["old", "claim", "copied"])
})
