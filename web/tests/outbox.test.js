import { test } from "node:test"
import assert from "node:assert/strict"
import { MAX_QUEUED, Outbox } from "../static/connection/outbox.js"

const change = (zxid, n = 1) => ({ name: "message", data: { zxid, events: Array(n).fill({ type: "NodeDataChanged", path: "/a" }) } })

/** Returns the outbox of a tab that has not acknowledged its first batch. */
function busyTab() {
  const lists = []
  const box = new Outbox({ postMessage: (list) => lists.push(list) })
  box.post(change(1))
  assert.deepEqual(lists.splice(0), [[change(1)]])
  return { box, lists }
}

test("messages wait until a tab acknowledges its previous batch, and are then delivered as one batch, in order", () => {
  const { box, lists } = busyTab()
  const all = [change(2), { link: "open" }, change(3, MAX_QUEUED - 2)]
  for (const m of all) box.post(m)
  assert.deepEqual(lists, [])
  box.next()
  box.next()
  box.post(change(4))
  assert.deepEqual(lists, [all, [change(4)]])
})

// The Outbox queues messages for a busy tab, and overflows when more than MAX_QUEUED events are waiting.
test("an overflow replaces the queued events with a reset, but keeps the leader and the state of the stream", () => {
  const { box, lists } = busyTab()
  for (const m of [{ link: "retry" }, { name: "open", data: { zxid: 1, leader: "b" } }, { link: "open" }, { lost: true }, change(2, MAX_QUEUED), change(3)]) box.post(m)
  box.next()
  assert.deepEqual(lists, [[{ name: "reset", data: { zxid: 2, leader: "b", reason: "lagged" } }, { link: "open" }, { lost: true }, change(3)]])
})

test("when a tab's outbox overflows, a queued reset keeps its reason 'restored'", () => {
  const { box, lists } = busyTab()
  box.post({ name: "reset", data: { zxid: 0, reason: "restored" } })
  for (let zxid = 1; zxid <= 3 * MAX_QUEUED; zxid++) box.post(change(zxid))
  box.next()
  assert.deepEqual(lists, [[{ name: "reset", data: { zxid: 3 * MAX_QUEUED, leader: undefined, reason: "restored" } }]])
})
