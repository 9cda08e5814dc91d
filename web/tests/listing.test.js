import test from "node:test"
import assert from "node:assert/strict"
import { sessionsView } from "../static/sessions/sessions.js"
import { watchesView } from "../static/watches/watches.js"
import { Clock } from "./fake-clock.js"
import { page, errorResponse, settle, serverResponse } from "./fake-app.js"

/** Returns the address of a view with a query. */
const addressOf = (section, query) => ({ section, path: "", query: new URLSearchParams(query) })

for (const [section, view, from, to, body] of [
  ["watches", watchesView, "path=/one", "path=/two", { watches: [{ owner: "s1", path: "/one", mode: "data" }], next: "" }],
  ["sessions", sessionsView, "", "after=s1", { sessions: [{ owner: "s1", opened: 1, timeout_ms: 1000, expires_in_ms: 500 }], next: "s1" }],
]) {
  test(`the ${section} view hides the previous list while the next one loads or fails, and retries the read`, async (t) => {
    const clock = new Clock(t)
    let busy = false
    const p = page(t, (_, url) => {
      if (busy) return errorResponse(5, 429, "throttled")
      return serverResponse(5, url.pathname === "/v1/streams" ? { member: "n1", count: 0, streams: [] } : body)
    })
    const v = view(p.app, addressOf(section, from))
    t.after(() => v.close())
    p.body.append(v.element)
    await settle()
    assert.ok(p.has("s1"), "the first page does not list s1")
    assert.doesNotMatch(p.text(), /internal error/)
    busy = true
    v.update(addressOf(section, to))
    assert.ok(!p.has("s1"), "the previous page is still shown while the next one loads")
    await settle()
    assert.ok(!p.has("s1"), "s1 is still listed for a page that could not be read")
    assert.match(p.text(), /The server is busy/)
    busy = false
    clock.pass(5000)
    await settle()
    assert.ok(p.has("s1"), "the failed page was not read again")
    assert.doesNotMatch(p.text(), /The server is busy/)
  })
}
