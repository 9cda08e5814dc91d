import test from "node:test"
import assert from "node:assert/strict"
import { Api } from "../static/connection/api.js"
import { errorMessage, Problem } from "../static/connection/problems.js"
import { gate, newAction, settle } from "./fake-app.js"
import { Clock } from "./fake-clock.js"

const holtHeaders = { "Holt-Zxid": "7", "Content-Type": "application/json" }
const proxyPage = () => new Response("<html>Sign in</html>", { status: 200, headers: { "Content-Type": "text/html" } })
const truncatedResponse = () => new Response(new ReadableStream({ start: (c) => c.error(new Error("cut")) }), { headers: holtHeaders })
const networkError = () => Promise.reject(new TypeError("no network"))
const errorResponse = (code, status) => () => new Response(JSON.stringify({ code, status }), { status, headers: holtHeaders })

/** Mocks fetch with a sequence of responses, of which the last repeats. Timers fire at once. Returns the requests. */
function server(t, ...responses) {
  const sent = []
  const clock = new Clock(t)
  t.mock.method(globalThis, "setTimeout", (f) => { clock.pass(1000); setImmediate(f) })
  t.mock.method(globalThis, "fetch", async (url, request) => {
    sent.push({ method: request.method, key: request.headers.get("Idempotency-Key") })
    return (responses.length > 1 ? responses.shift() : responses[0])()
  })
  return sent
}

test("a write is retried with the same idempotency key if its response is lost, truncated or from a proxy", async (t) => {
  const sent = server(t, networkError, proxyPage, truncatedResponse, () => new Response("<h1>502</h1>", { status: 502 }), () => new Response('{"stat":{"version":3}}', { headers: { ...holtHeaders, ETag: 'W/"3.9"' } }))
  const api = new Api()
  const response = await api.write("PUT", "/v1/znodes/a", { action: newAction(), body: "x" })
  assert.deepEqual(await response.json(), { stat: { version: 3 } })
  assert.equal(response.etag, '"3.9"') // If-Match needs the strong form.
  assert.equal(sent.length, 5, `the number of attempts is ${sent.length}, want 5`)
  assert.equal(new Set(sent.map((s) => s.key)).size, 1,
    `the number of idempotency keys is ${new Set(sent.map((s) => s.key)).size}, want 1`)
})

test("a write has an unknown outcome unless a response proves that no attempt was applied", async (t) => {
  for (const [i, [code, ...responses]] of [
    ["outcome_unknown", proxyPage], ["outcome_unknown", truncatedResponse], ["outcome_unknown", networkError], ["outcome_unknown", networkError, errorResponse("no_leader", 503)],
    ["no_leader", errorResponse("no_leader", 503)], ["bad_version", errorResponse("bad_version", 412)], ["bad_version", networkError, errorResponse("bad_version", 412)],
    ["not_holt", () => new Response("no", { status: 403 })],
    // These errors precede the lookup of the idempotency key, so the earlier attempt may have been applied.
    ...["auth_failed", "no_auth", "wrong_host", "cross_origin", "disk_full", "internal"].map((c) => ["outcome_unknown", networkError, errorResponse(c, 400)]),
    ["outcome_unknown", networkError, () => new Response("no", { status: 403 })],
  ].entries()) {
    server(t, ...responses)
    await assert.rejects(new Api().write("PUT", "/v1/znodes/a", { action: newAction(), body: "x" }),
      (err) => err.code === code || assert.fail(`case ${i}: the write failed with ${err.code}, want ${code}`),
      `case ${i}: the write succeeded, want ${code}`)
    t.mock.restoreAll()
  }
})

test("a write that is aborted in flight has an unknown outcome", async (t) => {
  const stop = new AbortController()
  t.mock.method(globalThis, "fetch", () => new Promise((_, reject) => stop.signal.addEventListener("abort", () => reject(stop.signal.reason))))
  const write = new Api().write("PUT", "/v1/tree/a", { action: newAction(), body: "x", signal: stop.signal })
  stop.abort()
  await assert.rejects(write, { code: "outcome_unknown" })
})

// The error of the read names the proxy's HTTP status, whether that is 200, 404 or 502.
test("a response without Holt-Zxid comes from a proxy, so the server counts as unreachable", async (t) => {
  const statuses = []
  for (const [status, code] of [[200, "unreachable"], [404, "unreachable"], [502, "unreachable"]]) {
    server(t, () => new Response("<html>", { status }))
    const api = new Api()
    api.onResult = (p) => statuses.push(p && p.status)
    await assert.rejects(api.get("/v1/znodes", "/a"),
      (err) => err.code === code && errorMessage(err).includes(`with status ${status}`) ||
        assert.fail(`the read failed with ${err.code}: "${errorMessage(err)}", want ${code} "with status ${status}"`),
      `the read succeeded after a proxy's response with status ${status}, want ${code}`)
    t.mock.restoreAll()
  }
  assert.deepEqual(statuses, [0, 0, 0]) // Status 0 means that the server did not respond.
})

test("a write without an idempotency key is sent once, and a lost response is an unknown outcome", async (t) => {
  let requests = 0
  t.mock.method(globalThis, "fetch", async () => { requests++; throw new TypeError("the connection was reset") })
  const write = new Api().writeOnce("POST", "/v1/users/ann/tokens", { action: newAction() })
  await assert.rejects(write, { code: "outcome_unknown" })
  assert.equal(requests, 1, `the number of requests is ${requests}, want 1`)
})

test("a redirected write has an unknown outcome, and the next one is not sent until the proxy lets a read through", async (t) => {
  const redirect = () => ({ type: "opaqueredirect", status: 0, headers: new Headers() })
  const success = () => new Response("{}", { headers: holtHeaders })
  const sent = server(t, redirect, redirect, redirect, success)
  const api = new Api()
  const write = () => api.write("PUT", api.url("/v1/znodes", "/a"), { action: newAction() })
  await assert.rejects(write(),
    (err) => err.code === "outcome_unknown" && errorMessage(err).includes("proxy") ||
      assert.fail(`the write failed with ${err.code}: "${errorMessage(err)}", want outcome_unknown and "proxy"`),
    "the redirected write succeeded, want outcome_unknown")
  await assert.rejects(write(), { code: "proxy_login" })
  await write()
  assert.deepEqual(sent.map((request) => request.method), ["PUT", "GET", "GET", "GET", "PUT"])
})

test("a cancelled write is not retried, and has an unknown outcome only if it may have been applied", async (t) => {
  for (const [response, code] of [[errorResponse("no_leader", 503), "cancelled"], [networkError, "outcome_unknown"]]) {
    const sent = server(t, response)
    const stop = new AbortController()
    const action = { ...newAction(stop.signal), onRetry: () => stop.abort() }
    await assert.rejects(new Api().write("PUT", "/v1/znodes/a", { action }), { code })
    assert.equal(sent.length, 1, `the number of attempts is ${sent.length}, want 1`)
    t.mock.restoreAll()
  }
})

test("a write is not retried with another login", async (t) => {
  const sent = server(t, networkError)
  const api = new Api()
  const action = { ...newAction(), onRetry: () => { api.login = "Basic Ym9iOg==" } }
  await assert.rejects(api.write("PUT", "/v1/znodes/a", { action }), { code: "outcome_unknown" })
  assert.equal(sent.length, 1, `the number of attempts is ${sent.length}, want 1`)
})

test("a repeated write keeps its idempotency key only while it is equal and unresolved", async (t) => {
  let isDown = true
  const sent = server(t, () => (isDown ? networkError() : new Response("{}", { headers: holtHeaders })))
  const api = new Api()
  const action = newAction()
  async function keyOf(json) {
    await api.write("PUT", "/v1/acl/a", { action, json }).catch(() => {})
    return sent.at(-1).key
  }
  const other = await keyOf("other")
  const unresolved = await keyOf("mine")
  assert.notEqual(unresolved, other)
  isDown = false
  assert.equal(await keyOf("mine"), unresolved)
  assert.notEqual(await keyOf("mine"), unresolved)
})

test("a change of the user aborts the requests in flight", async (t) => {
  const { held, open } = gate()
  t.mock.method(globalThis, "fetch", (_, { signal }) => new Promise((resolve, reject) => {
    signal.addEventListener("abort", () => reject(signal.reason))
    held.then(resolve)
  }))
  const api = new Api()
  const write = api.write("PUT", "/v1/znodes/a", { action: newAction() })
  const results = Promise.allSettled([api.get("/v1/znodes", "/a"), write])
  await settle()
  api.endTurn()
  open(new Response("{}", { headers: holtHeaders }))
  assert.deepEqual((await results).map((result) => result.reason?.code), ["cancelled", "cancelled"])
})

test("after a failover, a read moves to the new member, and the old one's silence is not reported", async (t) => {
  const timeout = gate()
  t.mock.method(globalThis, "fetch", (url, { signal }) => {
    if (url.startsWith("http://new")) return Promise.resolve(new Response('"fresh"', { headers: holtHeaders }))
    return new Promise((_, reject) => {
      signal.addEventListener("abort", reject)
      void timeout.held.then(reject)
    })
  })
  const api = new Api("http://frozen")
  const results = []
  api.onResult = (problem) => results.push(problem?.code ?? "ok")
  const read = api.get("/v1/cluster")
  const transaction = api.request("POST", api.url("/v1/txn")).catch((err) => err.code)
  api.switchServer("http://new")
  await settle()
  timeout.open()
  assert.deepEqual(await Promise.all([read, transaction]), ["fresh", "unreachable"])
  assert.deepEqual(results, ["ok"])
})

test("a message that has its own reason and remedy gets no general advice", () => {
  for (const [code, detail] of [
    ["bad_arguments", "a queue cannot be moved while one of its items is running"],
    ["behind", "the cluster is awaiting data, and serves no client; run 'holt cluster init'"],
  ]) {
    assert.equal(errorMessage(new Problem({ code, detail, status: 400 })), `The server says: ${detail}.`)
  }
})
