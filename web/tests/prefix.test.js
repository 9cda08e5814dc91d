import test from "node:test"
import assert from "node:assert/strict"
import { Api } from "../static/connection/api.js"
import { curl } from "../static/connection/curl.js"
import { serverUrl } from "../static/connection/path.js"
import { Stream } from "../static/connection/stream.js"
import "./polyfills.js"

/** at is the page, or a worker of it, at a URL. @param {import("node:test").TestContext} t @param {string} url */
function at(t, url) {
  t.after(() => delete globalThis.location)
  globalThis.location = /** @type {any} */ (new URL(url))
}

test("the server is where the folder of the page is", (t) => {
  for (const [url, server] of [
    ["http://h:7070/ui/", "http://h:7070"], ["http://h:7070/ui/index.html?a/b/c#/tree/a/b", "http://h:7070"], ["http://h:7070/ui/worker.js", "http://h:7070"],
    ["https://h/coordination/ui/#/tree", "https://h/coordination"], ["https://h/coordination/ui/worker.js", "https://h/coordination"],
    ["https://h/a/ui/b%20c/ui/", "https://h/a/ui/b%20c"], ["https://me:secret@h/a/ui/", "https://h/a"],
    ["https://h//elsewhere/ui/", "https://h//elsewhere"], // and not the host elsewhere
  ]) {
    at(t, url)
    assert.equal(serverUrl(), server, url)
  }
})

test("behind a prefix requests, the stream, links and lines for curl begin with it", async (t) => {
  at(t, "https://h/v1/holt/ui/#/tree/a")
  const asked = []
  // Only below /v1/ of the server an answer without a zxid is somebody else's.
  t.mock.method(globalThis, "fetch", async (url) => { asked.push(url); return Response.json({ member: "n1" }) })
  const api = new Api()
  assert.deepEqual(await api.get("/ui/config.json"), { member: "n1" })
  await assert.rejects(api.get("/v1/znodes", "/a"), { code: "unreachable" })
  const stream = new Stream(() => {}, () => {})
  stream.follow(["/a"], false, 3)
  stream.stop()
  assert.deepEqual(asked, ["/ui/config.json", "/v1/znodes/a", "/v1/watch?skip_unreadable=true&path=/a&since=3"].map((path) => "https://h/v1/holt" + path))
  assert.equal(api.url("/v1/tree", "/a b", { include: "data" }), "https://h/v1/holt/v1/tree/a%20b?include=data")
  assert.equal(curl("GET", api.url("/v1/znodes", "/a")), "curl https://h/v1/holt/v1/znodes/a")
})
