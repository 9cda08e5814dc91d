import test from "node:test"
import assert from "node:assert/strict"
import { statusText } from "../static/shell/status-indicator.js"

const state = (name) => ({ name, zxid: 1234, leader: "a", partial: false, lastResponseAt: 0 })

// The text also counts the waiting changes. Without a pause, it marks a stream that covers only some paths as partial.
test("the status text still reports a problem while updates are paused", () => {
  assert.equal(statusText(state("live"), true, 1), "Paused: 1 change waiting")
  assert.match(statusText(state("offline"), true, 2), /^Paused: 2 changes waiting\. Offline: as of /)
  assert.equal(statusText(state("signed_out"), true, 0), "Paused: 0 changes waiting. Signed out")
  assert.equal(statusText({ ...state("live"), partial: true }, false, 0), "Live (partial)")
})

test("the status text says Degraded for a warning and Critical for a critical problem, but omits a risk", () => {
  assert.equal(statusText({ ...state("live"), degraded: "x", severity: "risk" }, false, 0), "Live")
  assert.equal(statusText({ ...state("live"), degraded: "x", severity: "warning" }, false, 0), "Degraded · Live")
  assert.equal(statusText({ ...state("live"), degraded: "x", severity: "critical" }, false, 0), "Critical · Live")
  assert.equal(statusText({ ...state("live"), degraded: "x", severity: "critical" }, true, 0), "Paused: 0 changes waiting. Critical")
})
