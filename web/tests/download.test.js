import test from "node:test"
import assert from "node:assert/strict"
import { download } from "../static/widgets/download.js"
import { page, settle } from "./fake-app.js"

const MINUTE = 60000

/** Starts a download as a signed-in user, with a fake clock. The test sends the body. */
async function start(t) {
  t.mock.timers.enable({ apis: ["setTimeout"] })
  t.mock.method(AbortSignal, "timeout", (ms) => {
    const timer = new AbortController()
    setTimeout(() => timer.abort(), ms)
    return timer.signal
  })
  const saved = []
  t.mock.method(URL, "createObjectURL", (blob) => (saved.push(blob), "blob:saved"))
  let body
  const { app } = page(t, (_method, _url, { signal }) => {
    signal.addEventListener("abort", () => body.error(signal.reason))
    return new Response(new ReadableStream({ start: (c) => { body = c } }), { headers: { "Holt-Zxid": "5" } })
  })
  const create = document.createElement
  document.createElement = (tag) => Object.assign(create(tag), { click() {} })
  app.api.login = "Basic cm9vdDo="
  const outcome = download(app, app.api.url("/v1/snapshot"), "backup").then(() => "saved", (err) => err.code)
  await settle()
  return { body, saved, outcome }
}

test("a download that takes 20 minutes is saved completely if data arrives every minute", async (t) => {
  const { body, saved, outcome } = await start(t)
  for (let i = 0; i < 20; i++) {
    body.enqueue(new Uint8Array(10))
    await settle()
    t.mock.timers.tick(MINUTE)
  }
  body.close()
  assert.equal(await outcome, "saved")
  assert.deepEqual(saved.map((blob) => [blob.size, blob.type]), [[200, "application/octet-stream"]])
})

test("a download that stalls saves nothing", async (t) => {
  const { body, saved, outcome } = await start(t)
  body.enqueue(new Uint8Array(10))
  await settle()
  t.mock.timers.tick(6 * MINUTE)
  assert.equal(await outcome, "unreachable")
  assert.deepEqual(saved, [])
})

test("a download that is cut off saves nothing", async (t) => {
  const { body, saved, outcome } = await start(t)
  body.enqueue(new Uint8Array(10))
  await settle()
  body.error(new TypeError("network error"))
  assert.equal(await outcome, "unreachable")
  assert.deepEqual(saved, [])
})

test("a download by a link accepts stale data only while there is no leader", async (t) => {
  const { app } = page(t, () => {})
  const followed = []
  const create = document.createElement
  document.createElement = (tag) => Object.assign(create(tag), { click() { followed.push(this.attributes.href) } })
  for (const leader of ["n1", ""]) {
    app.live = { state: { leader } }
    await download(app, "http://x/v1/znodes/a", "a")
  }
  assert.deepEqual(followed, ["http://x/v1/znodes/a", "http://x/v1/znodes/a?consistency=local"])
})
