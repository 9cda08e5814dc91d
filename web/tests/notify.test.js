import test from "node:test"
import assert from "node:assert/strict"
import { toggleNotify } from "../static/shell/notify.js"
import { Clock } from "./fake-clock.js"
import { page } from "./fake-app.js"

test("of many changes the first and the last are told; nothing from before, and nothing after the end", (t) => {
  const clock = new Clock(t)
  const p = page(t, () => {})
  let hear = null
  document.hasFocus = () => true
  p.app.store = { follow: (_, fn) => (hear = fn, () => { hear = null }) }
  p.app.api.zxid = 5
  const told = () => p.said.slice(1).map((text) => text.split(",")[0])
  toggleNotify(p.app, "/a")
  hear({ type: "created", zxid: 5 })
  for (let zxid = 6; zxid < 100; zxid++) hear({ type: "data", zxid })
  hear({ type: "deleted", zxid: 100 })
  assert.deepEqual(told(), ["/a changed"])
  clock.pass(2000)
  hear({ type: "created", zxid: 101 })
  toggleNotify(p.app, "/a")
  clock.pass(10000)
  assert.deepEqual(told(), ["/a changed", "/a was deleted"])
  assert.equal(hear, null)
})
