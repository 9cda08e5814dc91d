import test from "node:test"
import assert from "node:assert/strict"
import { raiseCountersAbove, raiseOps, txnWithRaises, withRaisedCounters } from "../static/tree/actions/counters.js"
import { errorResponse, newAction, page, serverResponse } from "./fake-app.js"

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
    [[{ path: "/q", created: 2 ** 53 + 2 }], false, [raise("/q", 2 ** 53)]],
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
  const sent = []
  const p = page(t, (_method, _url, { body }) => (sent.push(JSON.parse(body).ops) === 1 ? denial(1) : serverResponse(6, {})))
  await txnWithRaises(p.app, newAction(), [create], [raise("/new/q", 3)])
  assert.deepEqual(sent, [[create, raise("/new/q", 3)], [create]])
  assert.match(p.shownMessages.join(), /sequence counter of \/new\/q,/)
})

test("if a policy forbids the deferred ACL, only the denied raise is left out, and a toast says so", async (t) => {
  const create = (path, perms) => ({ op: "create", path, acl: [{ scheme: "world", id: "anyone", perms }] })
  const ops = [create("/frozen", "r"), create("/q", "cr")]
  let applied
  const p = page(t, (_method, _url, { body }) => {
    const sent = JSON.parse(body).ops
    const failed = sent.findIndex(({ op, path }) => op === "set_acl" || (op === "raise" && path === "/frozen" && sent[0].acl.length === 1))
    if (failed >= 0) return denial(failed)
    applied = sent
    return serverResponse(6, {})
  })
  await txnWithRaises(p.app, newAction(), ops, [raise("/frozen", 3), raise("/q", 4)])
  assert.deepEqual(applied, [...ops, raise("/q", 4)])
  assert.match(p.shownMessages.join(), /sequence counter of \/frozen,/)
})

test("a denied create is reported, also after its ACL was deferred", async (t) => {
  let requests = 0
  const p = page(t, () => denial(++requests === 1 ? 1 : 0))
  const create = { op: "create", path: "/q", acl: [{ scheme: "world", id: "anyone", perms: "r" }] }
  await assert.rejects(txnWithRaises(p.app, newAction(), [create], [raise("/q", 3)]), { code: "no_auth" })
  assert.deepEqual(p.shownMessages, [])
})

test("a caller that may create a znode but none of its siblings is not stopped by the raise", async (t) => {
  const create = { op: "create", path: "/tenants/0000000042" }
  const sent = []
  const p = page(t, (_method, _url, { body }) => (sent.push(JSON.parse(body).ops) === 1 ? denial(1) : serverResponse(6, {})))
  await txnWithRaises(p.app, newAction(), [create], raiseOps([create]))
  assert.deepEqual(sent, [[create, raise("/tenants", 43)], [create]])
})

test("a transaction with an unknown outcome is repeated as it was last sent, with its key", async (t) => {
  const create = { op: "create", path: "/q", acl: [{ scheme: "world", id: "anyone", perms: "r" }] }
  const sent = []
  let now = Date.now()
  t.mock.method(Date, "now", () => now)
  const p = page(t, (_method, _url, { body, headers }) => {
    const attempt = sent.push([body, new Headers(headers).get("Idempotency-Key")])
    if (attempt <= 2) return denial(attempt)
    if (attempt > 3) return serverResponse(6, {})
    now += 600000
    throw new TypeError("Failed to fetch")
  })
  const unresolved = new Map()
  const send = () => txnWithRaises(p.app, { ...newAction(), unresolved }, [create], [raise("/q", 3), raise("/other", 4)])
  await assert.rejects(send(), { code: "outcome_unknown" })
  await send()
  assert.deepEqual(sent[3], sent[2])
  assert.match(p.shownMessages.join(), /sequence counter of \/other,/)
  await send()
  assert.equal(sent[4][0], sent[0][0], "a resolved transaction starts afresh")
})

test("withRaisedCounters lifts the counter of a line above its children, and lowers none", () => {
  const lines = [{ path: "/q", created: 0 }, { path: "/q/item-0000000004", created: 7 }]
  assert.deepEqual(withRaisedCounters(lines).map(({ created }) => created), [5, 7])
})

test("raiseCountersAbove creates a missing parent with its counter, and needs no read permission on an existing one", async (t) => {
  const applied = []
  const p = page(t, (_method, url, { body }) => {
    if (url.pathname !== "/v1/txn") return denial(0)
    const { ops } = JSON.parse(body)
    if (ops[0].op === "create" && ops[0].path === "/old") return errorResponse(5, 409, "node_exists")
    applied.push(ops)
    return serverResponse(6, { results: ops.map(() => ({ stat: null })) })
  })
  await raiseCountersAbove(p.app, newAction(), ["/old/item-0000000001", "/old/item-0000000005", "/new/item-0000000002", "/plain/key"])
  assert.deepEqual(applied, [[raise("/old", 6)], [{ op: "create", path: "/new", parents: true }, raise("/new", 3)]])
})
