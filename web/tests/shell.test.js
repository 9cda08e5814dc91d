import test from "node:test"
import assert from "node:assert/strict"
import { makeShell } from "../static/shell/shell.js"
import { Clock } from "./fake-clock.js"
import { page } from "./fake-app.js"

test("a toast stays while it has the focus, and expires afterwards", (t) => {
  const clock = new Clock(t)
  const p = page(t)
  Object.assign(globalThis, { innerWidth: 1000 })
  document.documentElement = { dataset: {} }
  const shell = makeShell({ member: "n1", version: "1", banner: "" }, { get: () => "", set() {} })
  shell.toast("Saved.")
  const toast = p.body.all().find((e) => e.attributes.class === "toast ")
  toast.fire("focusin")
  clock.pass(60000)
  assert.ok(toast.isConnected, "the toast disappeared while it had the focus")
  toast.fire("focusout")
  clock.pass(60000)
  assert.ok(!toast.isConnected, "the toast did not expire after it lost the focus")
})
