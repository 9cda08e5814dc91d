import test from "node:test"
import assert from "node:assert/strict"
import { MAX_VALUE_BYTES, previewText } from "../static/widgets/data/preview.js"
import { listZnodes, MAX_DESCENDANTS, MAX_SUBTREE_BYTES, readSmallSubtree } from "../static/tree/znode/children.js"
import { page, told } from "./fake-app.js"

test("only small values that changed are fetched, one request per run", async (t) => {
  const tree = { a: "one", b: " two\n lines ", big: "x".repeat(MAX_VALUE_BYTES + 1), bin: "\0", empty: "", long: "é".repeat(500) }
  const mzxids = {}, fetched = []
  const { app } = page(t, (_, { searchParams: q }) => {
    const names = Object.keys(tree).filter((name) => name > (q.get("after") || "")).slice(0, Number(q.get("limit")))
    const withData = q.get("include").includes("data")
    if (withData) fetched.push(names)
    const children = names.map((name) => ({ name, stat: { mzxid: mzxids[name] || 1, data_length: tree[name].length }, ...(withData && { data: tree[name], encoding: "utf8" }) }))
    return told(5, { children, stat: { num_children: 7 }, left_out: 1 })
  })
  const first = await listZnodes(app.api, "/d", [])
  assert.deepEqual(first.znodes.map(previewText), ["one", "two lines", "", "", "", "é".repeat(200) + "…"])
  assert.deepEqual([fetched.splice(0), first.more, first.unreadable], [[["a", "b"], ["bin"], ["long"]], 0, 1])

  tree.b = "new"
  mzxids.b = 2
  const second = await listZnodes(app.api, "/d", first.znodes)
  assert.deepEqual([fetched, previewText(second.znodes[0]), previewText(second.znodes[1])], [[["b"]], "one", "new"])
})

test("the download of a large subtree is abandoned at the first line that reveals its size", async (t) => {
  for (const stat of [{ num_children: MAX_DESCENDANTS + 1, data_length: 0 }, { num_children: 0, data_length: MAX_SUBTREE_BYTES + 1 }]) {
    let cancelled = false
    const body = new ReadableStream({ start: (c) => c.enqueue(Buffer.from(JSON.stringify({ path: "/d", stat }) + "\n")), cancel() { cancelled = true } })
    const { app } = page(t, () => new Response(body, { headers: { "Holt-Zxid": "5" } }))
    assert.equal(await readSmallSubtree(app.api, "/d"), null)
    assert.ok(cancelled)
  }
})
