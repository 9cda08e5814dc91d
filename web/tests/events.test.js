import { test } from "node:test"
import assert from "node:assert/strict"
import { EventLog, LOG_MAX, ndjson } from "../static/events/events.js"
import { timeOfChange } from "../static/events/values.js"
import { Problem } from "../static/connection/problems.js"
import { Clock } from "./fake-clock.js"
import { gate, settle, withPolicies } from "./fake-app.js"

/** Returns a fake of Live that records the subscriptions. Its emit delivers a message to the listener. */
function stream(api = withPolicies({})) {
  const s = /** @type {any} */ ({ api, state: { zxid: 7 }, subscriptions: {}, subscribe: (/** @type {string} */ owner, /** @type {any} */ subscription) => { s.subscriptions[owner] = subscription }, listen: (/** @type {any} */ fn) => { s.emit = fn } })
  return s
}
const event = (/** @type {string} */ path, type = "NodeCreated") => ({ type, path })

test("the event log records only events at and below the followed path, in order, until it is stopped", () => {
  const live = stream()
  const log = new EventLog(live)
  live.emit({ kind: "events", zxid: 1, events: [event("/app/early")] })
  log.follow("/app")
  assert.deepEqual(live.subscriptions.events, { paths: ["/app"], recursive: true })
  live.emit({ kind: "events", zxid: 2, events: [event("/app/a"), event("/apple"), event("/app")] })
  live.emit({ kind: "events", zxid: 3, events: [{ ...event("/app/a", "NodeDeleted"), cause: "session_expired" }] })
  assert.deepEqual(log.lines.map((l) => [l.n, l.zxid, l.type, l.path, l.cause]),
    [[1, 2, "NodeCreated", "/app/a", undefined], [2, 2, "NodeCreated", "/app", undefined], [3, 3, "NodeDeleted", "/app/a", "session_expired"]])
  log.follow("")
  assert.equal(live.subscriptions.events, null)
  live.emit({ kind: "events", zxid: 4, events: [event("/app/late")] })
  assert.equal(log.lines.length, 3, `the number of lines after following has stopped is ${log.lines.length}, want 3`)
})

test("the event log filters by type and path, but always shows its notes about a reset or a new path", () => {
  const live = stream()
  const log = new EventLog(live)
  log.follow("/a")
  assert.equal(log.lines.length, 0)
  live.emit({ kind: "events", zxid: 2, events: [event("/a/one"), event("/a/two", "NodeDataChanged")] })
  live.emit({ kind: "reset", zxid: 9, reason: "history" })
  log.follow("/b")
  const notes = log.select("NodeDeleted", "nothing").map((l) => l.note)
  assert.equal(notes.length, 2, `the number of notes is ${notes.length}, want 2`)
  assert.match(notes[0] || "", /Events may be missing/)
  assert.match(notes[1] || "", /\/b/)
  assert.deepEqual(log.select("NodeCreated", "").filter((l) => !l.note).map((l) => l.path), ["/a/one"])
  assert.deepEqual(log.select("", "tw").filter((l) => !l.note).map((l) => l.path), ["/a/two"])
})

test("a full event log drops its oldest lines and counts them, and clear resets both", () => {
  const live = stream()
  const log = new EventLog(live)
  log.follow("/")
  for (let i = 0; i < 2 * LOG_MAX; i++) live.emit({ kind: "events", zxid: i, events: [event("/" + i)] })
  assert.ok(log.lines.length <= LOG_MAX && log.lines.length > LOG_MAX / 2,
    `the full log has ${log.lines.length} lines, want more than ${LOG_MAX / 2} and at most ${LOG_MAX}`)
  assert.equal(log.dropped + log.lines.length, 2 * LOG_MAX,
    `the sum of dropped and kept lines is ${log.dropped + log.lines.length}, want ${2 * LOG_MAX}`)
  assert.equal(log.lines.at(-1)?.n, 2 * LOG_MAX)
  log.clear()
  assert.equal(log.dropped + log.lines.length, 0,
    `the sum of dropped and kept lines after clear is ${log.dropped + log.lines.length}, want 0`)
})

test("an export of the event log has one JSON object on each line, and omits an unknown time", () => {
  const out = ndjson([{ n: 1, seen: 0, zxid: 2, type: "NodeDeleted", path: "/a\nb", cause: "session_expired" }, { n: 2, seen: 1, zxid: 3, note: "lost" }])
  assert.deepEqual(out.trimEnd().split("\n").map((l) => JSON.parse(l)), [
    { zxid: 2, type: "NodeDeleted", path: "/a\nb", cause: "session_expired" },
    { seen: "1970-01-01T00:00:00.001Z", zxid: 3, note: "lost" }])
})

test("the log follows the readable subtrees below an unreadable path, and updates them when the login changes", async () => {
  const policies = { "/": "", "/shop": "r", "/teams/pay": "r", "/other": "" }
  const live = stream(withPolicies(policies))
  const log = new EventLog(live)
  log.follow("/")
  await settle()
  assert.deepEqual(live.subscriptions.events, { paths: ["/", "/shop", "/teams/pay"], recursive: true, since: 7 })
  assert.match(log.describe(), /^Following \/shop, \/teams\/pay and below/)
  live.emit({ kind: "events", zxid: 8, events: [event("/shop/a")] })

  Object.assign(policies, { "/shop": "", "/teams/pay": "", "/other": "r" })
  live.emit({ kind: "reset", zxid: 9, reason: "login" })
  await settle()
  assert.deepEqual(live.subscriptions.events, { paths: ["/", "/other"], recursive: true, since: 9 })
  assert.deepEqual(log.lines, [])

  log.follow("/shop")
  await settle()
  assert.equal(log.describe(), "There is nothing that you may read at or below /shop.")
})

/** Creates a log that follows /app. Its request for the history ends when respond is called with the changes. */
async function followWithHistory() {
  const api = withPolicies({})
  const { get } = api
  const history = gate()
  api.get = (route, ...rest) => (route === "/v1/history" ? history.held.then((changes) => ({ changes })) : get(route, ...rest))
  const live = stream(api)
  const log = new EventLog(live)
  log.follow("/app")
  await settle()
  const respond = (...paths) => (history.open(paths.map((path, i) => ({ zxid: 7 - i, time: 1, path, op: "delete" }))), settle())
  return { live, log, respond, paths: () => log.select("", "").map((line) => line.path || "note") }
}

test("live events do not wait for the history, and a change that both report is listed once", async () => {
  const { live, respond, paths } = await followWithHistory()
  live.emit({ kind: "events", zxid: 7, events: [event("/app/both", "NodeDeleted")] })
  live.emit({ kind: "events", zxid: 8, events: [event("/app/new")] })
  assert.deepEqual(paths(), ["/app/both", "/app/new"])
  await respond("/app/both", "/app/old", "/app/oldest")
  assert.deepEqual(paths(), ["/app/oldest", "/app/old", "note", "/app/both", "/app/new"])
})

test("the event log discards a history response that arrives after the login has changed", async () => {
  const { live, respond, paths } = await followWithHistory()
  live.api.get = async () => ({ access: { may: "" } })
  live.emit({ kind: "reset", zxid: 9, reason: "login" })
  await respond("/app/secret")
  assert.deepEqual(paths(), [])
})

test("a failed read of the history is reported, and retried if the server was unreachable but not if the login failed", async (t) => {
  const clock = new Clock(t)
  for (const [code, retries] of [["unreachable", true], ["auth_failed", false]]) {
    for (const paths of [[], ["/app/old"]]) {
      const api = withPolicies({})
      const { get } = api
      api.get = (route, ...rest) => (route === "/v1/history" ? Promise.reject(new Problem({ code })) : get(route, ...rest))
      const log = new EventLog(stream(api))
      const showsError = () => log.past.some((line) => line.note?.includes("could not be read"))
      log.follow("/app")
      await settle()
      assert.ok(showsError(), `the read of the history failed with ${code}, but the log shows no error`)
      api.get = async () => ({ changes: paths.map((path) => ({ zxid: 7, time: 1, path, op: "delete" })) })
      clock.pass(60000)
      await settle()
      assert.equal(showsError(), !retries, `a minute after ${code}, the error is shown: ${retries}, want ${!retries}`)
      assert.deepEqual(log.past.flatMap((line) => line.path || []), retries ? paths : [],
        `the paths in the log a minute after ${code}, with the history [${paths}]`)
    }
  }
})

test("the event log shows an event that waited during a pause with the time of its arrival", () => {
  const live = stream()
  const log = new EventLog(live)
  log.follow("/")
  live.emit({ kind: "events", zxid: 8, events: [event("/a")], seen: 1000 })
  live.emit({ kind: "reset", zxid: 9, reason: "lagged", seen: 2000 })
  assert.deepEqual(log.lines.map((l) => l.seen), [1000, 2000])
})

test("the event log reports no gap when its member gets its first state, and reads the past up to that state", () => {
  const live = stream()
  const log = new EventLog(live)
  log.follow("/")
  live.emit({ kind: "reset", zxid: 90, reason: "started" })
  assert.deepEqual(log.lines, [])
  assert.equal(log.pastRequest?.zxid, 90)
})

test("the changes that were missed while the log was stopped are listed in the order of their zxids", async () => {
  const api = withPolicies({})
  const live = stream(api)
  const log = new EventLog(live)
  log.follow("/app")
  await settle()
  live.emit({ kind: "events", zxid: 8, events: [event("/app/older")] })
  log.follow("")
  const { get } = api
  const changes = [{ zxid: 9, time: 1, path: "/app/newer", op: "delete" }]
  api.get = async (route, ...rest) => (route === "/v1/history" ? { changes } : get(route, ...rest))
  api.zxid = 9
  log.follow("/app")
  await settle()
  assert.deepEqual(log.select("", "").flatMap((line) => line.path || []), ["/app/older", "/app/newer"])
})

test("the count of events omits those of the previous path", () => {
  const live = stream()
  const log = new EventLog(live)
  log.follow("/a")
  live.emit({ kind: "events", zxid: 8, events: [event("/a/one"), event("/a/two")] })
  log.follow("/b")
  live.emit({ kind: "events", zxid: 9, events: [event("/b/one")] })
  log.follow("")
  assert.equal(log.eventCount(), 1)
})

test("a replayed event gets the time of its own change, or none", async () => {
  const line = { path: "/a", zxid: 8, epoch: 0 }
  const refusal = new Problem({ code: "history_expired", status: 410 })
  for (const [change, stat, want] of [
    [{ zxid: 8, time: 100 }, { mzxid: 9, mtime: 300 }, 100],
    [null, { czxid: 8, ctime: 100, mzxid: 9, mtime: 300 }, 100],
    [null, { czxid: 2, ctime: 50, mzxid: 8, mtime: 100 }, 100],
    [{ zxid: 7, time: 50 }, { czxid: 9, ctime: 300, mzxid: 9, mtime: 300 }, 0],
  ]) {
    const history = () => (change ? Promise.resolve({ changes: [change] }) : Promise.reject(refusal))
    const api = { epoch: 0, get: async (route) => (route === "/v1/history" ? history() : { stat }) }
    assert.equal(await timeOfChange(api, line), want, JSON.stringify([change, stat]))
  }
})
