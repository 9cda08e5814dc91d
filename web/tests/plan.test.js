import test from "node:test"
import assert from "node:assert/strict"
import { trackGestures } from "../static/widgets/clicks.js"
import { openDialog } from "../static/widgets/dialog.js"
import { actWithToast, Preview, reportCancellations } from "../static/widgets/plan.js"
import { errorResponse, gate, page, serverResponse, settle } from "./fake-app.js"
import { Clock } from "./fake-clock.js"

/** Opens a dialog whose preview numbers its plans, and whose button Apply records them. send dispatches an event. */
async function openPlan(t) {
  const p = page(t, () => {})
  const clock = new Clock(t)
  const listeners = {}
  globalThis.addEventListener = (type, listener) => { listeners[type] = listener }
  trackGestures()
  t.after(() => clock.pass(1)) // This ends the last gesture.
  let plans = 0
  const preview = new Preview(async () => ({ content: "A plan", value: ++plans }))
  const applied = []
  function run(_, plan) {
    applied.push(plan)
    return false
  }
  openDialog({ title: "Plan", preview, body: [preview.element], buttons: [{ label: "Apply", kind: "main", run }] })
  await settle()
  const send = (type, event) => listeners[type]({ timeStamp: performance.now(), ...event })
  async function apply() {
    p.click("Apply")
    await settle()
  }
  return { ...p, preview, applied, send, apply }
}

for (const [name, press, release] of [
  ["a click", ["pointerdown"], ["click", { detail: 1 }]],
  ["the space bar", ["keydown", { key: " " }], ["keyup", { key: " " }]],
]) {
  test(`${name} applies only the plan that was shown when it began`, async (t) => {
    const p = await openPlan(t)
    p.send(...press)
    await p.preview.refresh()
    p.send(...release)
    await p.apply()
    assert.deepEqual(p.applied, [])
    assert.match(p.text(), /the preview was not ready/)
    p.send(...press)
    p.send(...release)
    await p.apply()
    assert.deepEqual(p.applied, [2])
  })
}

test("the second click of a double click and a held key apply nothing, but a second key press does", async (t) => {
  const p = await openPlan(t)
  for (const [type, event, wantApplied] of [
    ["click", { detail: 1 }, 1],
    ["click", { detail: 2 }, 1],
    ["keydown", { key: "Enter", repeat: false }, 2],
    ["keypress", { key: "Enter", repeat: true }, 2],
    ["keydown", { key: "Enter", repeat: false }, 3],
  ]) {
    p.send(type, event)
    await p.apply()
    assert.equal(p.applied.length, wantApplied, `the number of applied plans after ${type} ${JSON.stringify(event)}`)
  }
})

test("typing withdraws the plan at once, but makes a new one only after a pause", async (t) => {
  page(t, () => {})
  const clock = new Clock(t)
  let text = ""
  const previewed = []
  async function make() {
    previewed.push(text)
    return { content: text, value: text }
  }
  const preview = new Preview(make, () => [text])
  await preview.refresh()
  for (const key of "/app") {
    text += key
    preview.followInputs()
    assert.equal(preview.value, undefined)
    clock.pass(100)
  }
  clock.pass(1000)
  await settle()
  assert.deepEqual([previewed, preview.value], [["", "/app"], "/app"])
})

/** Returns a page whose toasts are listed while they are open, and a function that writes as an action. */
function pageWithToasts(t, respond) {
  const p = page(t, respond)
  const toasts = new Map()
  p.app.shell.toast = (text, options) => {
    toasts.set(text, options)
    return { close: () => toasts.delete(text) }
  }
  reportCancellations(p.app.shell.toast)
  const write = (action) => p.app.api.write("PUT", "/v1/znodes/a", { action })
  return { ...p, toasts, write, messages: () => [...toasts.keys()].join() }
}

test("after Cancel, the page says that an attempt may still be applied until its outcome is known", async (t) => {
  for (const [name, response, want] of [
    ["applied", () => serverResponse(2, {}), /^$/],
    ["rejected", () => errorResponse(1, 503, "no_leader"), /^The cancelled write was not applied\.$/],
    ["lost", () => Promise.reject(new TypeError("no network")), /may still be applied/],
  ]) {
    await t.test(name, async (subtest) => {
      const { held, open } = gate()
      const p = pageWithToasts(subtest, () => held)
      openDialog({ title: "Write", body: [], buttons: [{ label: "Save", kind: "main", run: p.write }] })
      p.click("Save")
      await settle()
      p.click("Cancel")
      assert.match(p.messages(), /may still be applied/)
      open(response())
      await settle()
      assert.match(p.messages(), want)
      assert.deepEqual([fetch.mock.callCount(), p.text()], [1, ""])
    })
  }
})

test("a dialog says that it has ignored a control in its body while another action was running", async (t) => {
  const { held, open } = gate()
  const p = pageWithToasts(t, () => held)
  const dialog = openDialog({ title: "Tokens", body: [], buttons: [] })
  const revoke = async (action) => {
    await p.write(action)
    return false
  }
  const first = dialog.press(revoke)
  await dialog.press(revoke)
  open(serverResponse(2, {}))
  await first
  assert.match(p.text(), /did nothing/)
  assert.equal(fetch.mock.callCount(), 1)
})

test("an action outside a dialog offers Cancel in a toast while it retries", async (t) => {
  const p = pageWithToasts(t, () => errorResponse(1, 503, "no_leader"))
  const clock = new Clock(t)
  const done = actWithToast(p.app, p.write)
  await settle()
  assert.match(p.messages(), /no leader.*Retrying/)
  p.toasts.get(p.messages()).action.run()
  clock.pass(5000)
  await done
  assert.deepEqual([fetch.mock.callCount(), p.messages(), p.shownMessages], [1, "", []])
})
