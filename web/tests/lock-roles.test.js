import test from "node:test"
import assert from "node:assert/strict"
import { lockRoles, MAX_LOCKS } from "../static/locks/lock-roles.js"
import { page, errorResponse, serverResponse } from "./fake-app.js"

const entry = (lock, n) => `${lock}/s1-lock-${String(n).padStart(10, "0")}`

// An entry that the response omits is waiting if the truncated queue already lists a waiter, and unknown otherwise. An
// entry of an unreadable lock is unknown, and a sequential znode that is not a lock entry has no role.
test("a lock entry is reported as held only if the lock's queue says so", async (t) => {
  const queue = (lock, holders, waiting, places) => serverResponse(5, { holders: holders.map((n) => ({ path: entry(lock, n) })), waiting: waiting.map((n) => ({ path: entry(lock, n) })), places })
  const { app } = page(t, (_, { pathname }) => ({
    "/v1/locks/short": queue("/short", [1], [2], 2), "/v1/locks/long": queue("/long", [1], [2], 900), "/v1/locks/shared": queue("/shared", [1, 2], [], 900),
  })[pathname] || errorResponse(5, 403, "no_auth"))
  const want = {
    [entry("/short", 1)]: "held", [entry("/short", 2)]: "waiting", [entry("/short", 3)]: "unknown",
    [entry("/long", 800)]: "waiting", [entry("/shared", 800)]: "unknown", [entry("/secret", 1)]: "unknown",
    "/services/web-0000000001": undefined,
  }
  const roleOf = await lockRoles(app.api, Object.keys(want))
  for (const [path, role] of Object.entries(want)) assert.equal(roleOf(path), role, path)
})

test("lockRoles sends at most MAX_LOCKS requests", async (t) => {
  let requests = 0
  const { app } = page(t, () => (requests++, errorResponse(5, 404, "no_node")))
  await lockRoles(app.api, Array.from({ length: 3 * MAX_LOCKS }, (_, i) => entry(`/lock${i}`, 1)))
  assert.equal(requests, MAX_LOCKS, `the number of requests is ${requests}, want ${MAX_LOCKS}`)
})

test("the entries of Curator and kazoo are recognised, and their readers hold a lock together", async (t) => {
  const names = ["_c_1f-__READ__", "_c_2f-__READ__", "3f__rlock__", "_c_4f-__WRIT__", "5f__lock__", "_c_6f-lock-", "_c_7f-latch-", "_c_8f-__READ__"]
  const paths = names.map((name, i) => `/lock/${name}000000000${i}`), [first, ...rest] = paths.map((path) => ({ path }))
  const { app } = page(t, () => serverResponse(5, { holders: [first], waiting: rest, places: paths.length }))
  assert.deepEqual(paths.map(await lockRoles(app.api, paths)), ["held", "held", "held", "waiting", "waiting", "waiting", "waiting", "waiting"])
})

// Granted leases and the head of an ordinary mutex are reported as held. A lease is unknown if the semaphore's queue is
// unreadable.
test("a client that waits for a semaphore of Curator or kazoo does not hold it", async (t) => {
  const at = (path, owner, fencing_token) => ({ path, owner, fencing_token })
  const granted = at("/pool/leases/_c_1-lease-0000000000", "s1", 3), pending = at("/pool/leases/_c_2-lease-0000000001", "s2", 6)
  const head = at("/pool/locks/_c_2-lock-0000000001", "s2", 5), second = at("/pool/locks/_c_3-lock-0000000002", "s3", 7)
  const kazoo = at("/workers-__lock__/4f__lock__0000000000", "s4", 8), mutex = at("/app/locks/_c_5-lock-0000000000", "s5", 9)
  const free = [at("/free/leases/_c_6-lease-0000000000", "s6", 10), at("/free/leases/_c_7-lease-0000000001", "s7", 11)]
  const hidden = [at("/hidden/leases/_c_8-lease-0000000000", "s8", 12), at("/hidden/leases/_c_9-lease-0000000001", "s9", 13)]
  const queues = {
    "/pool/leases": [granted, pending], "/pool/locks": [head, second], "/workers-__lock__": [kazoo], "/app/locks": [mutex], "/free/leases": free, "/hidden/leases": hidden,
  }
  const { app } = page(t, (_, { pathname }) => {
    const entries = queues[pathname.slice("/v1/locks".length)]
    if (entries) return serverResponse(5, { holders: entries.slice(0, 1), waiting: entries.slice(1), places: entries.length })
    return pathname.endsWith("/hidden/locks") ? errorResponse(5, 403, "no_auth") : errorResponse(5, 404, "no_node")
  })
  const want = [[granted, "held"], [pending, "waiting"], [head, "waiting"], [second, "waiting"], [kazoo, "waiting"], [mutex, "held"], [free[1], "held"], [hidden[1], "unknown"]]
  for (const [{ path }, role] of want) assert.equal((await lockRoles(app.api, [path]))(path), role, path)
})

test("lockRoles reports an election's first candidate as held, and the others as waiting", async (t) => {
  const paths = ["/election/1f-n_0000000000", "/election/2f-n_0000000001", "/election/candidate-0000000002", "/services/login_0000000003"]
  const [first, ...rest] = paths.slice(0, 3).map((path) => ({ path }))
  const { app } = page(t, () => serverResponse(5, { holders: [first], waiting: rest, places: 3 }))
  assert.deepEqual(paths.map(await lockRoles(app.api, paths)), ["held", "waiting", "waiting", undefined])
})
