import test from "node:test"
import assert from "node:assert/strict"
import { toggleNotify } from "../static/shell/notify.js"
import { Clock } from "./fake-clock.js"
import { page } from "./fake-app.js"

// toggleNotify turns notifications about one znode on and off. Many changes in quick succession produce only two.
test("a burst notifies of its first and last change, and changes before enabling or after disabling are ignored", (t) => {
  const clock = new Clock(t)
  const p = page(t, () => {})
  let emit = null
  document.hasFocus = () => true
  p.app.store = { follow: (_, fn) => (emit = fn, () => { emit = null }) }
  p.app.api.zxid = 5
  const notifications = () => p.shownMessages.slice(1).map((text) => text.split(",")[0])
  toggleNotify(p.app, "/a")
  emit({ type: "created", zxid: 5 })
  for (let zxid = 6; zxid < 100; zxid++) emit({ type: "data", zxid })
  emit({ type: "deleted", zxid: 100 })
  assert.deepEqual(notifications(), ["/a changed"])
  clock.pass(2000)
  emit({ type: "created", zxid: 101 })
  toggleNotify(p.app, "/a")
  clock.pass(10000)
  assert.deepEqual(notifications(), ["/a changed", "/a was deleted"])
  assert.equal(emit, null)
})
