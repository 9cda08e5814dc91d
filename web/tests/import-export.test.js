import test from "node:test"
import assert from "node:assert/strict"
import { importDialog } from "../static/tree/actions/import-export.js"
import { Clock } from "./fake-clock.js"
import { gate, page, errorResponse, settle, serverResponse } from "./fake-app.js"

const line = (path) => JSON.stringify({ path, mode: "persistent", data: "old", encoding: "utf8" }) + "\n"

/** Opens the import dialog at /at, and chooses a file with the lines. */
async function openImport(p, ...lines) {
  importDialog(p.app, "/at")
  await settle()
  return choose(p, async () => new TextEncoder().encode(lines.join("")).buffer)
}
async function choose(p, arrayBuffer) {
  const f = p.control("File")
  f.files = [{ name: "f.ndjson", size: 5, arrayBuffer }]
  f.fire("change")
  await settle()
}

/** Changes a control, and waits for the preview that follows. */
async function enterAndPause(t, p, label, properties) {
  const clock = new Clock(t)
  p.enter(label, properties)
  clock.pass(1000)
  await settle()
}

test("an import writes nothing between a change of an input and the new preview", async (t) => {
  for (const [label, properties] of [
    ["To", { value: "/prod" }],
    ["Replace data and ACLs that differ", { checked: true }],
  ]) {
    await t.test(label, async (t) => {
      const writes = []
      const p = page(t, (method, url) => {
        if (method === "GET") return errorResponse(5, 404, "no_node")
        writes.push(url.pathname)
        return serverResponse(6, { made: 1 })
      })
      await openImport(p, line("/at"))
      const clock = new Clock(t)
      p.enter(label, properties)
      p.click("Import")
      await settle()
      assert.deepEqual(writes, [])
      assert.match(p.text(), /the preview was not ready/)
      clock.pass(1000)
      await settle()
      p.click("Import")
      await settle()
      assert.deepEqual(writes, [`/v1/tree${properties.value || "/at"}`])
    })
  }
})

test("an import that replaces nothing works without a preview", async (t) => {
  const p = page(t, (method) => (method === "GET" ? errorResponse(5, 403, "no_auth") : serverResponse(6, { made: 1 })))
  await openImport(p, line("/at"))
  p.click("Import")
  await settle()
  assert.match(p.text(), /1 created/)
})

test("a running import ignores later changes of its target and options", async (t) => {
  const { held, open } = gate()
  const writes = []
  const p = page(t, (method, url) => {
    if (method === "GET") return errorResponse(5, 404, "no_node")
    writes.push(url.pathname + url.search)
    return writes.length === 1 ? held : serverResponse(7, { made: 1 })
  })
  await openImport(p, line("/x/one"), line("/x/two"))
  await enterAndPause(t, p, "To", { value: "/to" })
  p.click("Import")
  await settle()
  p.control("To").value = "/elsewhere"
  p.control("Replace data and ACLs that differ").checked = true
  open(serverResponse(6, { made: 1 }))
  await settle()
  assert.deepEqual(writes, ["/v1/tree/to/one?parents=true", "/v1/tree/to/two?parents=true"])
})

test("an import replaces nothing if its preview could not be read", async (t) => {
  const writes = []
  const p = page(t, (method, url) => {
    if (method === "GET") return errorResponse(5, 429, "throttled")
    writes.push(url.pathname)
    return serverResponse(6, { changed: 1 })
  })
  await openImport(p, line("/at"))
  await enterAndPause(t, p, "Replace data and ACLs that differ", { checked: true })
  p.click("Import")
  await settle()
  assert.deepEqual(writes, [])
  assert.match(p.text(), /No preview is available/)
})

test("the import preview shows the last chosen file, even if an earlier one loads later", async (t) => {
  const p = page(t, () => errorResponse(5, 404, "no_node"))
  const { held, open } = gate()
  importDialog(p.app, "/at")
  await choose(p, () => held)
  await choose(p, async () => new TextEncoder().encode(line("/second")).buffer)
  open(new TextEncoder().encode(line("/first")).buffer)
  await settle()
  assert.match(p.text(), /\/at\/second/)
  assert.doesNotMatch(p.text(), /\/first/)
})

test("in the import dialog, one file's late preview does not hide the next file's errors", async (t) => {
  const { held, open } = gate()
  const p = page(t, () => held)
  await openImport(p, line("/one"))
  await choose(p, async () => new TextEncoder().encode("nothing\n").buffer)
  open(errorResponse(5, 404, "no_node"))
  await settle()
  assert.match(p.text(), /The file has errors/)
})

test("cancelling an import after its last write still shows its result", async (t) => {
  const { held, open } = gate()
  let writes = 0
  const p = page(t, (method, _, { signal }) => {
    if (method !== "GET") return ++writes && serverResponse(6, { made: 1 })
    if (!writes) return errorResponse(5, 404, "no_node")
    return new Promise((_, fail) => { signal.addEventListener("abort", () => fail(signal.reason)); held.then(fail) })
  })
  await openImport(p, line("/one"))
  p.click("Import")
  await settle()
  p.click("Cancel")
  await settle()
  open()
  assert.match(p.text() + p.shownMessages, /1 created/)
})

test("an export suggests its own path as the destination, unless one was typed", async (t) => {
  const p = page(t, () => errorResponse(5, 404, "no_node"))
  await openImport(p, line("/at/prod"))
  assert.equal(p.control("To").value, "/at/prod")
  p.enter("To", { value: "/staging" })
  await choose(p, async () => new TextEncoder().encode(line("/at/test")).buffer)
  assert.equal(p.control("To").value, "/staging")
})

test("an import of an item first raises the counter of its queue", async (t) => {
  const writes = []
  const p = page(t, (method, url, { body }) => {
    if (method === "GET") return errorResponse(5, 404, "no_node")
    if (method === "POST" && JSON.parse(body).ops[0].op === "create") return errorResponse(5, 409, "node_exists")
    writes.push(method === "POST" ? JSON.parse(body).ops : url.pathname)
    return serverResponse(6, { results: [{ stat: null }] })
  })
  await openImport(p, line("/other/item-0000000007"))
  p.click("Import")
  await settle()
  assert.deepEqual(writes, [[{ op: "raise", path: "/at", created: 8 }], "/v1/tree/at/item-0000000007"])
})

test("a document does not inherit the destination of the export before it, whose preview calls no directory a string", async (t) => {
  const p = page(t, () => errorResponse(5, 404, "no_node"))
  await openImport(p, line("/old").replace('"old"', '""'), line("/old/key"))
  assert.equal(p.control("To").value, "/at/old")
  assert.doesNotMatch(p.text(), /empty string/)
  p.control("File").files = [{ name: "f.yaml", size: 5, arrayBuffer: async () => new TextEncoder().encode("a: 1\n").buffer }]
  p.control("File").fire("change")
  await settle()
  assert.equal(p.control("To").value, "/at")
})

test("an import stops if a queue has been created since the preview", async (t) => {
  const writes = []
  let exists = false
  const p = page(t, (method, url) => {
    if (method !== "GET") writes.push(url.pathname)
    if (url.pathname === "/v1/limits") return serverResponse(5, { txn_ops: 20, txn_bytes: 1000 })
    if (!exists) return serverResponse(5, { status: 404, code: "no_node", path: "/at" }, { status: 404 })
    if (url.pathname === "/v1/children/at") return serverResponse(5, { children: ["item-0000000005"], next: "" })
    if (url.searchParams.has("count")) return serverResponse(5, { descendants: 0, bytes: 10 })
    return serverResponse(5, JSON.stringify({ path: "/at", data: "old", mode: "persistent", encoding: "utf8" }) + "\n")
  })
  await openImport(p, line("/at"), line("/at/item-0000000000"))
  exists = true
  p.click("Import")
  await settle()
  assert.deepEqual(writes, [])
  assert.match(p.text(), /The tree changed since the preview/)
})

test("an import asks before a job replaces or overtakes another, and can add it at the end", async (t) => {
  for (const waiting of ["item-0000000000", "item-0000000005"]) {
    await t.test(waiting, async (subtest) => {
      const writes = []
      const p = page(subtest, async (method, url, { body }) => {
        if (method !== "GET") {
          writes.push(await new Response(body).text())
          return serverResponse(6, {})
        }
        if (url.pathname === "/v1/limits") return serverResponse(5, { txn_ops: 20, txn_bytes: 1000 })
        if (url.pathname === "/v1/queues/at") return serverResponse(5, { items: [] })
        if (url.pathname === "/v1/children/at") return serverResponse(5, { children: [waiting], next: "" })
        if (url.searchParams.has("count")) return serverResponse(5, { descendants: 1, bytes: 10 })
        const existing = [["/at", "old"], [`/at/${waiting}`, "waiting"]]
        return serverResponse(5, existing.map(([path, data]) =>
          JSON.stringify({ path, data, mode: "persistent", ttl_ms: 0, encoding: "utf8" }) + "\n").join(""))
      })
      await openImport(p, line("/at"), line("/at/item-0000000000"), line("/at/item-0000000000/delay"))
      p.click("Import")
      await settle()
      assert.deepEqual(writes, [])
      assert.match(p.text(), /is another job with the same number|would run before/)
      await enterAndPause(subtest, p, "Jobs", { value: "end" })
      p.click("Import")
      await settle()
      assert.equal(writes.length, 2)
      assert.doesNotMatch(writes[0], /item-/)
      assert.deepEqual(JSON.parse(writes[1]).ops,
        [{ op: "create", path: "/at/item-", mode: "persistent_sequential", data: "old", encoding: "utf8" }])
    })
  }
})
