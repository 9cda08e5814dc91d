import test from "node:test"
import assert from "node:assert/strict"
import { Locks } from "../static/tree/znode/outline-locks.js"
import { POLL_MS } from "../static/widgets/listing.js"
import { page, errorResponse, settle, serverResponse } from "./fake-app.js"

const lockAt = (path) => ({ path, kind: "lock", holders: [{ path: `${path}/lock-0000000000` }], waiting: [] })
const folded = (path, pzxid = 1) => ({ path, stat: { mzxid: 1, pzxid, num_children: 1 } })

/** Follows some rows of the root's outline on a server that has locks at the given paths. Setting fail replaces its responses. */
async function follow(t, rows, paths) {
  t.mock.timers.enable({ apis: ["setTimeout", "setInterval"] })
  const s = { requests: 0, fail: null, poll }
  const { app } = page(t, (_, url) => {
    s.requests++
    const limit = Number(url.searchParams.get("limit"))
    return s.fail?.() || serverResponse(1, { locks: paths.slice(0, limit).map(lockAt), next: paths[limit] || "" })
  })
  const locks = new Locks({ ...app, live: { paused: false } }, "/", () => {})
  t.after(() => locks.close())
  async function poll() {
    t.mock.timers.tick(POLL_MS)
    await settle()
  }
  locks.follow(rows)
  await settle()
  return Object.assign(s, { locks })
}

const nested = (n) => Array.from({ length: n }, (_, i) => `/apps/shard-${i}`)

test("a visible lock gets its summary even if a folded row contains 500 other locks", async (t) => {
  const { locks } = await follow(t, [folded("/apps"), folded("/master")], [...nested(500), "/master"])
  assert.deepEqual([...locks.summaries.keys()], ["/master"])
  assert.equal(locks.known, true, "the locks are unknown although the list was complete")
})

test("the set of locks is marked as unknown if the server's list is truncated", async (t) => {
  const { locks } = await follow(t, [folded("/apps")], nested(1001))
  assert.equal(locks.known, false, "the locks are known although the list was truncated")
})

test("locks that no row shows are not polled", async (t) => {
  const s = await follow(t, [folded("/apps")], nested(1))
  await s.poll()
  await s.poll()
  assert.equal(s.requests, 1, `the number of requests after two poll intervals is ${s.requests}, want 1`)
})

test("while the server is unreachable, a lock's last known holders are kept until its row changes", async (t) => {
  const s = await follow(t, [folded("/master")], ["/master"])
  s.fail = () => Promise.reject(new TypeError("failed to fetch"))
  await s.poll()
  assert.equal(s.requests, 2, `the number of requests after one poll is ${s.requests}, want 2`)
  assert.equal(s.locks.summaries.size, 1, `the number of summaries after the failed poll is ${s.locks.summaries.size}, want 1`)
  s.locks.follow([folded("/master", 2)])
  await s.poll()
  assert.equal(s.locks.summaries.size, 0, `the number of summaries after the row changed is ${s.locks.summaries.size}, want 0`)
})

test("after a 500 response, the locks are unknown until a read succeeds", async (t) => {
  const s = await follow(t, [folded("/master")], ["/master"])
  s.fail = () => errorResponse(1, 500, "internal")
  await s.poll()
  assert.deepEqual([s.locks.summaries.size, s.locks.known], [0, false])
  s.fail = null
  await s.poll()
  assert.deepEqual([s.locks.summaries.size, s.locks.known], [1, true])
})
