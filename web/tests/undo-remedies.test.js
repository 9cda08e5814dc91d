import test from "node:test"
import assert from "node:assert/strict"
import { undo } from "../static/tree/actions/undo.js"
import { errorResponse, newAction, page, serverResponse, settle } from "./fake-app.js"

const open = [{ scheme: "world", id: "anyone", perms: "cdrwa" }]
const local = [{ scheme: "ip", id: "::1", perms: "cdrwa" }]
const line = (path, data = "", acl = open) =>
  ({ path, mode: "persistent", data, encoding: "utf8", acl, stat: { czxid: 9 } })

/** Undoes the delete of some lines on a server that has the existing ones. Its history has a delete of every znode at
 * zxid 6, which it can undo if historyWorks is set. Returns the page, the applied transactions and the error. */
async function undoDelete(t, deleted, existing, historyWorks) {
  const find = (path) => existing.find((z) => z.path === path)
  const applied = []
  const refusal = (code, path) => serverResponse(9, { status: 409, code, path }, { status: 409 })
  const p = page(t, (_, url, { body }) => {
    const [, resource, path = "/"] = /^\/v1\/(\w+)(.+)?/.exec(url.pathname)
    if (resource === "tree") return serverResponse(9, find(path))
    if (resource === "acl") return serverResponse(9, { may: "cdrwa" })
    if (resource === "history") return serverResponse(9, { changes: [{ op: "delete", zxid: 6, path }] })
    if (resource === "revert") {
      return historyWorks ? serverResponse(9, { changes: [{ op: "set", path }] }) : errorResponse(9, 412, "bad_version")
    }
    const { ops } = JSON.parse(body)
    if (ops[0].op === "exists") {
      const exists = (op) => ({ path: op.path, exists: op.path === "/" || !!find(op.path), stat: { num_children: 1 } })
      return serverResponse(9, { results: ops.map(exists) })
    }
    const clash = ops.find((op) => op.op === "create" && find(op.path))
    if (clash) return refusal("node_exists", clash.path)
    if (!existing.length) return refusal("no_node", "/app")
    applied.push(ops.map((op) => [op.op, op.path, op.data].filter(Boolean).join(" ")))
    return serverResponse(10, { results: [] })
  })
  const entry = { trees: [deleted], zxid: 5, at: 0, epoch: 0, undone: t.mock.fn() }
  const error = await undo(p.app, newAction(), entry).catch((err) => err.message)
  return { p, applied, error, entry }
}

test("an undo that meets a recreated root offers the history's undo, if that works", async (t) => {
  const [deleted, existing] = [[line("/svc", "value"), line("/svc/key")], [line("/svc")]]
  const { p } = await undoDelete(t, deleted, existing, true)
  assert.ok(p.has("Undo with the history…"), p.text())
  const refused = await undoDelete(t, deleted, existing, false)
  assert.match(refused.error, /Nothing was restored, because \/svc exists.*stop the clients that use it/)
  assert.equal(refused.p.text(), "")
})

const jobs = [line("/q/item-0000000000", "first"), line("/q/item-0000000001", "second")]
const newQueue = [line("/q"), line("/q/item-0000000000", "newer")]

test("an undo that meets a new job offers to add the deleted ones at the end", async (t) => {
  const { p, applied } = await undoDelete(t, [line("/q"), ...jobs], newQueue, false)
  assert.deepEqual(applied, [])
  p.click("Add the jobs at the end")
  await settle()
  assert.deepEqual(applied, [["check /q", "create /q/item- first", "create /q/item- second"]])
})

test("jobs cannot be added twice, although the value of their queue was not restored", async (t) => {
  const { p, entry } = await undoDelete(t, [line("/q", "value"), ...jobs], newQueue, false)
  p.click("Add the jobs at the end")
  await settle()
  assert.equal(entry.undone.mock.callCount(), 1)
})

test("an undo gives a recreated queue its ACL back together with its jobs", async (t) => {
  for (const [existing, label, want] of [
    [newQueue, "Add the jobs at the end", ["create /q/item- first", "create /q/item- second"]],
    [[line("/q")], "Restore the jobs", jobs.map(({ path, data }) => `create ${path} ${data}`)],
  ]) {
    const { p, applied } = await undoDelete(t, [line("/q", "", local), ...jobs], existing, false)
    assert.match(p.text(), /Set the ACL of \/q.*\+ Address ::1/)
    p.click(label)
    await settle()
    assert.deepEqual(applied.flat().filter((op) => op !== "raise /q"), ["check /q", ...want, "set_acl /q"])
  }
})

test("an undo leaves it to the user to replace a queue's new ACL, which may be stricter", async (t) => {
  const { p, applied } = await undoDelete(t, [line("/q"), ...jobs], [line("/q", "", local), newQueue[1]], false)
  assert.match(p.text(), /Make these changes in the ACL tab.*Set the ACL of \/q.*\+ Everyone/)
  assert.ok(!p.has("Add the jobs at the end"))
  assert.deepEqual(applied, [])
})

test("an undo whose parent is missing offers to restore that", async (t) => {
  const { p } = await undoDelete(t, [line("/app/key", "value")], [], false)
  assert.ok(p.has("Restore the parent…"), p.text())
})
