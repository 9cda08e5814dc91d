import test from "node:test"
import assert from "node:assert/strict"
import { listChildren, MAX_VALUE_BYTES } from "../static/tree/znode/children.js"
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
  const first = await listChildren(app.api, "/d", [])
  assert.deepEqual(first.children.map((c) => c.preview), ["one", "two lines", "", "", "", "é".repeat(160) + "…"])
  assert.deepEqual([fetched.splice(0), first.total, first.unreadable], [[["a", "b"], ["bin"], ["long"]], 7, 1])

  tree.b = "new"
  mzxids.b = 2
  const second = await listChildren(app.api, "/d", first.children)
  assert.deepEqual([fetched, second.children[0].preview, second.children[1].preview], [[["b"]], "one", "new"])
})
