import test from "node:test"
import assert from "node:assert/strict"
import { createTour } from "../static/tree/tour.js"
import { page, errorResponse, settle, serverResponse } from "./fake-app.js"

test("a tour step whose event was lost in a stream reset is completed after at most one more click", async (t) => {
  let exists = false
  const p = page(t, (method) => (method === "GET" || method === "HEAD") ? serverResponse(2, "") : exists ? errorResponse(2, 409, "node_exists") : (exists = true) && serverResponse(2, {}))
  let emit = () => {}
  p.app.live = { subscribe() {}, listen: (fn) => { emit = fn; return () => {} } }
  p.app.shell.announce = () => {}
  const tour = createTour(p.app, () => {})
  p.body.append(tour.element)
  p.click("Create")
  await settle()
  emit({ kind: "reset", zxid: 2, reason: "history" })
  await settle()
  if (p.has("Create")) p.click("Create")
  await settle()
  assert.ok(p.has("Change"), `want the Change button, but the page shows ${p.text()} ${p.shownMessages}`)
  assert.match(p.text(), /✓ Done/)
  emit({ kind: "events", events: [{ type: "NodeDataChanged", path: "/hello" }] })
  assert.ok(p.has("Create an ephemeral"), "the tour did not advance to the step that creates an ephemeral")
})
