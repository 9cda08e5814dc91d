import { test } from "node:test"
import assert from "node:assert/strict"
import { MAX_QUEUED, Outbox } from "../static/connection/outbox.js"

const change = (zxid, n = 1) => ({ name: "message", data: { zxid, events: Array(n).fill({ type: "NodeDataChanged", path: "/a" }) } })

/** A tab that has not taken its first list yet. */
function slow() {
  const lists = []
  const box = new Outbox({ postMessage: (list) => lists.push(list) })
  box.post(change(1))
  assert.deepEqual(lists.splice(0), [[change(1)]])
  return { box, lists }
}

test("what comes while a tab is busy goes in one list, in order", () => {
  const { box, lists } = slow()
  const all = [change(2), { link: "open" }, change(3, MAX_QUEUED - 2)]
  for (const m of all) box.post(m)
  assert.deepEqual(lists, [])
  box.next()
  box.next()
  box.post(change(4))
  assert.deepEqual(lists, [all, [change(4)]])
})

test("a tab that falls too far behind reads again, and knows of the leader and the stream", () => {
  const { box, lists } = slow()
  for (const m of [{ link: "retry" }, { name: "open", data: { zxid: 1, leader: "b" } }, { link: "open" }, { lost: true }, change(2, MAX_QUEUED), change(3)]) box.post(m)
  box.next()
  assert.deepEqual(lists, [[{ name: "reset", data: { zxid: 2, leader: "b", reason: "lagged" } }, { link: "open" }, { lost: true }, change(3)]])
})

test("a restore is not forgotten, however long a tab sleeps", () => {
  const { box, lists } = slow()
  box.post({ name: "reset", data: { zxid: 0, reason: "restored" } })
  for (let zxid = 1; zxid <= 3 * MAX_QUEUED; zxid++) box.post(change(zxid))
  box.next()
  assert.deepEqual(lists, [[{ name: "reset", data: { zxid: 3 * MAX_QUEUED, leader: undefined, reason: "restored" } }]])
})
