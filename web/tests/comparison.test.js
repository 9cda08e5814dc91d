import test from "node:test"
import assert from "node:assert/strict"
import { gzipSync } from "node:zlib"
import { Comparison, FileSource, ClusterSource } from "../static/compare/comparison.js"
import { precedes } from "../static/connection/path.js"

const open = [{ scheme: "world", id: "anyone", perms: "cdrwa" }]
const all = { ephemerals: true, counters: false }
const stop = new AbortController().signal

/** A fake server that exports its znodes in the byte order of their paths, with the slash sorted first. */
class Server {
  constructor(znodes) {
    this.zxid = 10
    this.znodes = new Map()
    for (const [path, more] of Object.entries(znodes)) this.set(path, more)
  }
  set(path, more = {}) {
    const data = typeof more === "string" ? { data: more } : more
    this.znodes.set(path, { path, mode: "persistent", ttl_ms: 0, created: 0, data: "", encoding: "utf8", acl: open, version: 0, czxid: ++this.zxid, aversion: 0, ...data })
  }
  text(top, topOnly) {
    const key = (path) => Buffer.from(path.replaceAll("/", "\0"))
    const below = [...this.znodes.values()].filter((z) => z.path === top || (!topOnly && z.path.startsWith(top === "/" ? "/" : top + "/"))).sort((x, y) => Buffer.compare(key(x.path), key(y.path)))
    const parent = (path) => path === "/" ? "" : path.slice(0, path.lastIndexOf("/")) || "/"
    return below.filter((z) => !z.hidden).map(({ version, czxid, aversion, hidden, ...z }) => JSON.stringify({ ...z,
      stat: { version, czxid, aversion, num_children: [...this.znodes.keys()].filter((p) => parent(p) === z.path).length } }) + "\n").join("")
  }
  get app() {
    return { api: {
      zxid: this.zxid, url: (_, path, query) => ({ path, query }),
      request: async (_, { path, query }) => {
        const text = this.text(path, query.depth === 0)
        if (!text) throw Object.assign(new (await import("../static/connection/problems.js")).Problem({ code: "no_node" }))
        return { body: new Blob([text]).stream(), zxid: this.zxid }
      },
    } }
  }
}

/** Formats the differences as holt diff prints them. */
const diffLines = (c) => c.differences.map((d) => `${{ added: "+", removed: "-", changed: "~" }[d.change]} ${d.at}${d.what.length ? ` (${d.what.join(", ")})` : ""}`)

async function compare(server, a, b, options = all) {
  const side = (s) => typeof s === "string" ? new ClusterSource(server.app, s) : s
  const c = new Comparison(side(a), side(b), options)
  await c.run(stop, () => {})
  return c
}

const sample = () => new Server({
  "/a": "", "/a/same": "x", "/a/data": "x", "/a/gone": "x", "/a/gone/below": "y", "/a/gone-too": "", "/a/kind": "", "/a/time": { mode: "persistent_with_ttl", ttl_ms: 5 }, "/a/who": "",
  "/a/e": { mode: "ephemeral" }, "/a/count": { created: 3 },
  "/b": "", "/b/same": { data: "eA==", encoding: "base64" }, "/b/data": "y", "/b/kind": { mode: "container" }, "/b/time": { mode: "persistent_with_ttl", ttl_ms: 6 },
  "/b/who": { acl: [{ scheme: "ip", id: "::1", perms: "r" }] }, "/b/count": { created: 4 }, "/b/new": "", "/b/new/1": "", "/b/new/2": "",
})

test("precedes orders paths as an export does", () => {
  const names = ["", "/a", "/a/b", "/a/b/c", "/a!", "/a-b", "/a-b/c", "/ab", "/z", "/é", "/中", "/\uf900", "/\uff21", "/\u{1f600}"]
  for (const [i, a] of names.entries()) for (const [j, b] of names.entries()) assert.equal(precedes(a, b), i < j, `${a} before ${b}`)
})

// Options exclude ephemeral znodes from the comparison, and include sequence counters.
test("a comparison of two subtrees lists and counts each kind of difference", async () => {
  const c = await compare(sample(), "/a", "/b")
  assert.deepEqual(diffLines(c), ["~ /data (data)", "- /e", "- /gone", "- /gone/below", "- /gone-too", "~ /kind (mode)", "+ /new", "+ /new/1", "+ /new/2", "~ /time (ttl)", "~ /who (acl)"])
  assert.deepEqual(c.counts, { added: 3, removed: 4, changed: 4, same: 3 })
  assert.deepEqual(diffLines(await compare(sample(), "/a", "/b", { ephemerals: false, counters: true })).filter((l) => /\/e$|count/.test(l)), ["~ /count (counter)"])
})

test("a subtree can be compared with an export file, also one that is gzipped or lacks ACLs and stats", async () => {
  const s = sample(), text = s.text("/b")
  const plain = text.split("\n").filter(Boolean).map((l) => ({ ...JSON.parse(l), stat: undefined, acl: undefined })).map((l) => JSON.stringify(l)).join("\r\n\r\n")
  const live = diffLines(await compare(s, "/a", "/b"))
  const file = (bytes) => new FileSource(new File([bytes], "f"))
  assert.deepEqual(diffLines(await compare(s, "/a", file(text))), live)
  assert.deepEqual(diffLines(await compare(s, "/a", file(gzipSync(text)))), live)
  assert.deepEqual(diffLines(await compare(s, "/a", file("\ufeff" + plain))), live.filter((l) => !l.includes("acl")))
})

test("a comparison fails with a specific error for an invalid export file or a missing subtree", async () => {
  const s = sample(), line = (path, more) => JSON.stringify({ path, mode: "persistent", data: "", encoding: "utf8", ...more }) + "\n"
  for (const [text, want] of [
    ["", /empty/], ["nonsense", /f, line 1: .*Not a line of an export/], [line("/x") + "\n" + line("/y"), /line 3: \/y is not below \/x/], [line("/x") + line("/x/b") + line("/x/a"), /line 3: .*out of order/],
    [line("/x", { data: undefined }), /data is missing/], [line("/x", { mode: "odd" }), /mode "odd"/], [line("/x", { ttl_ms: "0" }), /ttl_ms/], [line("/x") + "z".repeat(41 << 20), /too long/],
  ]) {
    await assert.rejects(compare(s, "/a", new FileSource(new File([text], "f"))),
      (err) => want.test(err.detail) || assert.fail(`the comparison failed with "${err.detail ?? err}", want ${want}`),
      `the comparison accepted an invalid file, want the error ${want}`)
  }
  await assert.rejects(compare(s, "/a", "/none"), { code: "no_node" })
})

test("a comparison counts the unreadable znodes", async () => {
  const s = sample()
  s.set("/a/same", { data: "x", hidden: true })
  const c = await compare(s, "/a", "/b")
  assert.equal(c.unreadable, 1, `the number of unreadable znodes is ${c.unreadable}, want 1`)
})

test("the znodes that exist on only one side are grouped into subtrees", async () => {
  const c = await compare(sample(), "/a", "/b")
  const at = (path) => c.differences[c.index(path)]
  assert.deepEqual(c.subtree(at("/new")).map((d) => d.at), ["/new", "/new/1", "/new/2"])
  assert.deepEqual(c.subtree(at("/gone")).map((d) => d.at), ["/gone", "/gone/below"])
  assert.deepEqual([c.isNested(at("/new/1")), c.isNested(at("/new")), c.isNested(at("/data"))], [true, false, false])
})

test("refreshing a difference updates the list and the counts", async () => {
  const s = sample()
  const c = await compare(s, "/a", "/b")
  const at = (path) => c.differences[c.index(path)]
  const [data, added, deleted] = [at("/data"), at("/new"), at("/gone")]
  s.set("/a/data", "y")
  await c.refresh(data, stop)
  for (const path of ["/new", "/new/1"]) s.set("/a" + path)
  await c.refresh(added, stop)
  for (const path of ["/gone", "/gone/below"]) s.znodes.delete("/a" + path)
  await c.refresh(deleted, stop)
  assert.deepEqual(diffLines(c), ["- /e", "- /gone-too", "~ /kind (mode)", "+ /new/2", "~ /time (ttl)", "~ /who (acl)"])
  assert.deepEqual(c.counts, { added: 1, removed: 2, changed: 3, same: 6 })
  s.set("/a/data", "z") // The data differs again.
  await c.refresh(data, stop)
  assert.deepEqual(c.counts, { added: 1, removed: 2, changed: 4, same: 5 })
  assert.deepEqual(c.counts, (await compare(s, "/a", "/b")).counts)
})

test("Comparison.lines returns the znodes that were compared, or fails with bad_version if they have changed", async () => {
  const s = sample(), file = new FileSource(new File([s.text("/b")], "f"))
  const c = await compare(s, "/a", file)
  const at = (path) => c.differences[c.index(path)]
  assert.deepEqual((await c.lines("b", at("/new"), false, stop)).map((l) => l.path), ["/b/new", "/b/new/1", "/b/new/2"])
  assert.deepEqual((await c.lines("a", at("/gone"), false, stop)).map((l) => l.data), ["x", "y"])
  assert.deepEqual((await c.lines("b", at("/data"), true, stop)).map((l) => l.data), ["y"])
  const compared = new Map(s.znodes)
  for (const change of [() => s.set("/a/gone/below", { version: 1 }), () => s.set("/a/gone/more"), () => s.znodes.delete("/a/gone/below")]) {
    s.znodes = new Map(compared)
    change()
    await assert.rejects(c.lines("a", at("/gone"), false, stop), { code: "bad_version" },
      `lines() must fail with bad_version after the change ${change}`)
  }
})

test("a later event in a compared subtree makes the comparison stale until that difference is refreshed", async () => {
  const s = sample()
  const c = await compare(s, "/a", "/b"), data = c.differences[c.index("/data")]
  const recordEvent = (path, type = "NodeDataChanged") => c.recordEvents(s.zxid, [{ type, path }])
  recordEvent("/a/same")
  assert.equal(c.isStale(), false, "an event that the comparison already includes made it stale")
  s.set("/a/data", "y")
  recordEvent("/a/data")
  recordEvent("/a", "NodeChildrenChanged")
  assert.equal(c.isStale(), true, "a write to /a/data did not make the comparison stale")
  await c.refresh(data, stop)
  assert.equal(c.isStale(), false, "the comparison is still stale after the refresh")
  s.set("/elsewhere")
  recordEvent("/elsewhere", "NodeCreated")
  assert.equal(c.isStale(), false, "an event outside both subtrees made the comparison stale")
  s.set("/b/late")
  recordEvent("/b/late", "NodeCreated")
  assert.equal(c.isStale(), true, "creating /b/late did not make the comparison stale")
})

test("a difference keeps a short sample of each value, around the first difference", async () => {
  const long = (middle) => "x".repeat(5000) + middle + "y".repeat(5000)
  const server = new Server({
    "/a": "", "/a/binary": { data: "/wAB", encoding: "base64" }, "/a/dir": "", "/a/dir/n": "5", "/a/long": long("1"),
    "/b": "", "/b/binary": "", "/b/long": long("2"),
  })
  const { differences } = await compare(server, "/a", "/b")
  const sample = (middle) => ({ data: "x".repeat(48) + middle + "y".repeat(47), type: "string" })
  assert.deepEqual(Object.fromEntries(differences.map((d) => [d.at, d.values])), {
    "/binary": { a: { size: 3 }, b: { data: "", type: "string" } },
    "/dir": { a: null, b: null },
    "/dir/n": { a: { data: "5", type: "number" }, b: null },
    "/long": { a: sample("1"), b: sample("2") },
  })
})

test("a directory without data has a sample if the other side has a value", async () => {
  const server = new Server({ "/a": "text", "/a/n": "5", "/b": "", "/b/n": "5" })
  const { differences: [{ values }] } = await compare(server, "/a", "/b")
  assert.deepEqual([values.a?.data, values.b?.data], ["text", ""])
})
