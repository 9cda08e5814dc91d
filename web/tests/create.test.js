import test from "node:test"
import assert from "node:assert/strict"
import { createDialog, fullPath } from "../static/tree/actions/create.js"
import { createAgain } from "../static/tree/znode/missing-znode.js"
import { newAction, page, serverResponse, settle } from "./fake-app.js"

test("fullPath joins a name to its parent, unless the name is an absolute path", () => {
  for (const [dir, name, want] of [
    ["/", "a", "/a"], ["/a", "b", "/a/b"], ["/a/", "b/c", "/a/b/c"], ["/a", "/b", "/b"], ["", "a", "/a"], ["/a", "", "/a/"],
  ]) assert.equal(fullPath(dir, name), want, `fullPath("${dir}", "${name}")`)
})

/** Creates a page that accepts every write, and records its URL and its body. */
function recordingPage(t) {
  const writes = []
  const p = page(t, (method, url, { body }) => {
    if (method !== "GET") writes.push([url.pathname, body])
    return serverResponse(5, { path: "/new", results: [{ path: "/new" }] })
  })
  return { p, writes }
}

/** Fills in the dialog below /q, and presses Create. */
async function create(p, name, data) {
  createDialog(p.app, "/q")
  p.enter("Name", { value: name })
  p.enter("Data", { value: data })
  p.enter("Mode", { value: "persistent" })
  p.click("Create")
  await settle()
}

test("Create and 'Create it again' raise the counter of the parent together with a numbered znode", async (t) => {
  const { p, writes } = recordingPage(t)
  const path = "/q/item-0000000007"
  await create(p, "item-0000000007", "job")
  await createAgain(p.app, newAction(), path, { znode: {} }, new TextEncoder().encode("job"), { parents: false })
  const ops = [{ op: "create", path, mode: "persistent", parents: false, data: "job", encoding: "utf8" }, { op: "raise", path: "/q", created: 8 }]
  assert.deepEqual(writes.map(([url, body]) => [url, JSON.parse(body)]), [["/v1/txn", { ops }], ["/v1/txn", { ops }]])
})

test("Create stores broken JSON only at the second press", async (t) => {
  const { p, writes } = recordingPage(t)
  await create(p, "key", '{"a": 1,}')
  assert.match(p.text(), /not valid JSON/)
  assert.deepEqual(writes, [])
  p.click("Create")
  await settle()
  assert.deepEqual(writes, [["/v1/znodes/q/key", '{"a": 1,}']])
})

test("Escape asks before it discards a typed name or data, but not a preset", (t) => {
  for (const label of ["Name", "Data", null]) {
    const { p } = recordingPage(t)
    globalThis.confirm = () => false
    t.mock.method(Element.prototype, "querySelectorAll", function (selector) {
      return this.all().filter((e) => selector.split(", ").includes(e.tag))
    })
    createDialog(p.app, "/q", { name: "preset", data: "preset", parents: true })
    if (label) p.enter(label, { value: "typed" })
    p.body.firstChild.fire("keydown", { key: "Escape" })
    assert.equal(p.has("Create"), !!label, `whether the dialog is open after typing into ${label}`)
  }
})
