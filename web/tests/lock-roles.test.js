import test from "node:test"
import assert from "node:assert/strict"
import { lockRoles, MAX_LOCKS } from "../static/lock-roles.js"
import { page, refused, told } from "./fake-app.js"

const entry = (lock, n) => `${lock}/s1-lock-${String(n).padStart(10, "0")}`

test("an entry is reported as held only if its queue says so", async (t) => {
  const queue = (lock, holders, waiting, places) => told(5, { holders: holders.map((n) => ({ path: entry(lock, n) })), waiting: waiting.map((n) => ({ path: entry(lock, n) })), places })
  const { app } = page(t, (_, { pathname }) => ({
    "/v1/locks/short": queue("/short", [1], [2], 2), "/v1/locks/long": queue("/long", [1], [2], 900), "/v1/locks/shared": queue("/shared", [1, 2], [], 900),
  })[pathname] || refused(5, 403, "no_auth"))
  const want = {
    [entry("/short", 1)]: "held", [entry("/short", 2)]: "waiting", [entry("/short", 3)]: "unknown",
    [entry("/long", 800)]: "waiting", [entry("/shared", 800)]: "unknown", [entry("/secret", 1)]: "unknown",
    "/services/web-0000000001": undefined,
  }
  const roleOf = await lockRoles(app.api, Object.keys(want))
  for (const [path, role] of Object.entries(want)) assert.equal(roleOf(path), role, path)
})

test("the number of requests is limited", async (t) => {
  let requests = 0
  const { app } = page(t, () => (requests++, refused(5, 404, "no_node")))
  await lockRoles(app.api, Array.from({ length: 3 * MAX_LOCKS }, (_, i) => entry(`/lock${i}`, 1)))
  assert.equal(requests, MAX_LOCKS)
})

test("the entries of Curator and kazoo are recognised, and their readers hold a lock together", async (t) => {
  const names = ["_c_1f-__READ__", "_c_2f-__READ__", "3f__rlock__", "_c_4f-__WRIT__", "5f__lock__", "_c_6f-lock-", "_c_7f-latch-", "_c_8f-__READ__"]
  const paths = names.map((name, i) => `/lock/${name}000000000${i}`), [first, ...rest] = paths.map((path) => ({ path }))
  const { app } = page(t, () => told(5, { holders: [first], waiting: rest, places: paths.length }))
  assert.deepEqual(paths.map(await lockRoles(app.api, paths)), ["held", "held", "held", "waiting", "waiting", "waiting", "waiting", "waiting"])
})
