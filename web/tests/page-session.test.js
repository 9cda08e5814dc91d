import test from "node:test"
import assert from "node:assert/strict"
import { Problem } from "../static/connection/problems.js"
import { pageSession } from "../static/connection/page-session.js"
import { Clock } from "./fake-clock.js"
import { gate, newAction, page as domPage, errorResponse, settle, serverResponse } from "./fake-app.js"

const settled = () => new Promise((done) => setImmediate(done))

/** Returns a fake app that records its requests, toasts and header. keepalive supplies the result of each renewal. */
function fakePage(t, keepalive) {
  const sent = [], shownMessages = [], header = new Set()
  const element = () => ({ textContent: "", setAttribute() {}, addEventListener() {}, append() {}, remove() { header.delete(this) } })
  const listeners = {}
  Object.assign(globalThis, { window: globalThis, document: { createElement: element } })
  globalThis.addEventListener = (name, f) => { listeners[name] = f }
  const clock = new Clock(t)
  t.mock.method(globalThis, "fetch", async (url, options) => { sent.push(`${options.method} ${url}${options.keepalive ? " when the page is gone" : ""}`) })
  const jsonResponse = (body) => ({ json: async () => body })
  const app = {
    api: {
      url: (resource) => resource,
      write: async (method, url) => { sent.push(`${method} ${url}`); return jsonResponse({ id: "secret", owner: "s7", timeout_ms: 150000 }) },
      request: async (method, url) => { sent.push(`${method} ${url}`); return jsonResponse(keepalive()) },
    },
    shell: { tools: { append: (e) => header.add(e) }, toast: (text) => shownMessages.push(text) },
  }
  const leave = (event = "pagehide") => listeners[event]()
  return { app, clock, sent, shownMessages, leave, header: () => [...header].map((e) => e.textContent) }
}

test("the page's session is opened once, renewed at the server's interval, and closed with the page", async (t) => {
  const p = fakePage(t, () => ({ next_keepalive_ms: 40000 }))
  const own = pageSession(p.app)
  assert.equal(pageSession(p.app), own)
  assert.deepEqual(await Promise.all([own.open(), own.open()]), ["secret", "secret"])
  assert.equal(await own.open(), "secret")
  const renewed = "POST /v1/sessions/secret/keepalive"
  assert.deepEqual(p.sent.splice(0), ["POST /v1/sessions", renewed]) // A session is renewed before it is reused.
  assert.deepEqual(p.header(), ["Session s7"])
  p.clock.pass(39999)
  await settled()
  assert.deepEqual(p.sent, [])
  p.clock.pass(1)
  await settled()
  assert.deepEqual(p.sent, [renewed])
  p.clock.pass(39999)
  await settled()
  assert.deepEqual(p.sent, [renewed])
  p.clock.pass(1)
  await settled()
  assert.equal(p.sent.length, 2, `the number of renewals after two intervals is ${p.sent.length}, want 2`)
  p.leave()
  assert.equal(p.sent[2], "DELETE /v1/sessions/secret when the page is gone")
  assert.deepEqual([own.id, own.owner, p.header()], ["", "", []])
})

test("the page's session is closed when its user signs out", async (t) => {
  const p = fakePage(t, () => {})
  const own = pageSession(p.app)
  await own.open()
  p.leave("holt-user-left")
  assert.match(p.sent.at(-1), /^DELETE \/v1\/sessions\/secret/)
  assert.deepEqual([own.id, p.header(), p.shownMessages], ["", [], []])
})

test("the header shows a failed renewal, and a toast reports an expired session", async (t) => {
  let errorCode = "unreachable"
  const p = fakePage(t, () => {
    if (errorCode) throw new Problem({ code: errorCode, detail: "It expired." })
    return { next_keepalive_ms: 50000 }
  })
  const own = pageSession(p.app)
  await own.open()
  const after = async (ms) => { p.clock.pass(ms); await settled() }
  await after(50000)
  assert.deepEqual(p.header(), ["Session s7: not renewed"])
  errorCode = ""
  await after(2000)
  assert.deepEqual(p.header(), ["Session s7"])
  errorCode = "session_expired"
  await after(50000)
  assert.deepEqual(p.header(), [])
  assert.match(p.shownMessages[0], /s7 has ended.*It expired\./)
  assert.equal(own.id, "")
  p.leave()
  assert.equal(p.sent.some((s) => s.startsWith("DELETE")), false, "leaving the page sent a DELETE for the expired session")
})

test("open replaces an expired session with a new one", async (t) => {
  const p = fakePage(t, () => { throw new Problem({ code: "session_expired", detail: "An operator killed it." }) })
  const own = pageSession(p.app)
  await own.open()
  p.sent.length = 0
  assert.equal(await own.open(), "secret")
  assert.deepEqual(p.sent, ["POST /v1/sessions/secret/keepalive", "POST /v1/sessions"])
  assert.match(p.shownMessages[0], /s7 has ended.*killed/)
})

test("a late response to closing one session does not end its successor", async (t) => {
  const { held, open } = gate()
  let ids = 0
  const deleted = []
  const p = domPage(t, (method, url) => {
    if (url.pathname === "/v1/sessions") return serverResponse(++ids, { id: `secret${ids}`, owner: `s${ids}`, timeout_ms: 150000 })
    if (method === "POST") return errorResponse(2, 410, "session_expired")
    return deleted.push(url.pathname) && held
  })
  new Clock(t)
  const own = pageSession(p.app)
  await own.open(newAction())
  p.click("Session s1", p.app.shell.tools)
  p.click("Close the session")
  await settle()
  assert.equal(await own.open(newAction()), "secret2", "open must replace the expired first session")
  open(serverResponse(3, ""))
  await settle()
  assert.deepEqual([deleted, own.id, own.owner, p.has("Session s2", p.app.shell.tools)], [["/v1/sessions/secret1"], "secret2", "s2", true])
})
