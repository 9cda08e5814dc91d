import test from "node:test"
import assert from "node:assert/strict"
import { raiseCountersAbove, raiseOps, txnWithRaises, withRaisedCounters } from "../static/tree/actions/counters.js"
import { newAction, page, serverResponse } from "./fake-app.js"

const raise = (path, created) => ({ op: "raise", path, created })
const denial = (failed) => serverResponse(5, { status: 403, code: "no_auth", failed }, { status: 403 })

test("raiseOps raises only the counters that the creates leave too low", () => {
  for (const [znodes, parents, want] of [
    [[{ path: "/q/item-0000000007" }, { path: "/q/item-0000000002" }], false, [raise("/q", 8)]],
    [[{ path: "/q", created: 9 }, { path: "/q/item-0000000002" }], false, [raise("/q", 9)]],
    [[{ path: "/q", created: 1 }, { path: "/q/item-0000000002" }], false, [raise("/q", 3)]],
    [[{ path: "/q/item-0000000007/note" }], true, [raise("/q", 8)]],
    [[{ path: "/q/item-0000000007/note" }], false, []],
    [[{ path: "/app", created: 2 }, { path: "/app/port" }, { path: "/app/backup-1799164431" }], false, []],
    [[{ path: "/lock", mode: "container", created: 4 }], false, []],
  ]) assert.deepEqual(raiseOps(znodes, parents), want, JSON.stringify([znodes, parents]))
})

test("a new znode whose ACL denies its raise gets that ACL last, in the same transaction", async (t) => {
  const acl = [{ scheme: "world", id: "anyone", perms: "r" }]
  const sent = []
  const p = page(t, (_method, _url, { body }) => (sent.push(JSON.parse(body).ops) === 1 ? denial(1) : serverResponse(6, {})))
  await txnWithRaises(p.app, newAction(), [{ op: "create", path: "/q", acl }], [raise("/q", 3)])
  assert.deepEqual(sent[1], [
    { op: "create", path: "/q", acl: [...acl, { scheme: "world", id: "anyone", perms: "ca" }] },
    raise("/q", 3),
    { op: "set_acl", path: "/q", acl },
  ])
})

test("missing parents never get the temporary ACL", async (t) => {
  const create = { op: "create", path: "/new/q", parents: true, acl: [{ scheme: "world", id: "anyone", perms: "r" }] }
  const p = page(t, (_method, _url, { body }) => {
    assert.deepEqual(JSON.parse(body).ops[0], create)
    return denial(1)
  })
  await assert.rejects(txnWithRaises(p.app, newAction(), [create], [raise("/new/q", 3)]), { code: "no_auth" })
})

test("a caller that may create a znode but none of its siblings is not stopped by the raise", async (t) => {
  const create = { op: "create", path: "/tenants/0000000042" }
  const sent = []
  const p = page(t, (_method, _url, { body }) => (sent.push(JSON.parse(body).ops) === 1 ? denial(1) : serverResponse(6, {})))
  await txnWithRaises(p.app, newAction(), [create], raiseOps([create]))
  assert.deepEqual(sent, [[create, raise("/tenants", 43)], [create]])
})

test("withRaisedCounters lifts the counter of a line above its children, and lowers none", () => {
  const lines = [{ path: "/q", created: 0 }, { path: "/q/item-0000000004", created: 7 }]
  assert.deepEqual(withRaisedCounters(lines).map(({ created }) => created), [5, 7])
})

test("raiseCountersAbove creates a missing parent with its counter", async (t) => {
  const writes = []
  const p = page(t, async (method, url, { body }) => {
    const content = JSON.parse(await new Response(body).text())
    const { path, created } = content.ops?.[0] ?? content
    writes.push(`${method} ${url.pathname} ${path} ${created}`)
    return serverResponse(6, { results: [{ stat: path === "/old" ? {} : null }] })
  })
  await raiseCountersAbove(p.app, newAction(), ["/old/item-0000000001", "/old/item-0000000005", "/new/item-0000000002", "/plain/key"])
  assert.deepEqual(writes, ["POST /v1/txn /old 6", "POST /v1/txn /new 3", "PUT /v1/tree/new /new 3"])
})
