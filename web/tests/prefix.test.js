import test from "node:test"
import assert from "node:assert/strict"
import { Api } from "../static/connection/api.js"
import { curl } from "../static/connection/curl.js"
import { serverUrl } from "../static/connection/path.js"
import { Stream } from "../static/connection/stream.js"

/** Sets the URL of the page or its worker. @param {import("node:test").TestContext} t @param {string} url */
function setLocation(t, url) {
  t.after(() => delete globalThis.location)
  globalThis.location = /** @type {any} */ (new URL(url))
}

test("the server's URL is the parent of the page's directory", (t) => {
  for (const [url, server] of [
    ["http://h:7070/ui/", "http://h:7070"], ["http://h:7070/ui/index.html?a/b/c#/tree/a/b", "http://h:7070"], ["http://h:7070/ui/worker.js", "http://h:7070"],
    ["https://h/coordination/ui/#/tree", "https://h/coordination"], ["https://h/coordination/ui/worker.js", "https://h/coordination"],
    ["https://h/a/ui/b%20c/ui/", "https://h/a/ui/b%20c"], ["https://me:secret@h/a/ui/", "https://h/a"],
    ["https://h//elsewhere/ui/", "https://h//elsewhere"], // The double slash must not make "elsewhere" the host.
  ]) {
    setLocation(t, url)
    assert.equal(serverUrl(), server, url)
  }
})

test("requests, the stream, links and curl commands include a proxy's path prefix", async (t) => {
  setLocation(t, "https://h/v1/holt/ui/#/tree/a")
  const requested = []
  // Only the server's own /v1/ routes must respond with a zxid, although this prefix also begins with /v1/.
  t.mock.method(globalThis, "fetch", async (url) => { requested.push(url); return Response.json({ member: "n1" }) })
  const api = new Api()
  assert.deepEqual(await api.get("/ui/config.json"), { member: "n1" })
  await assert.rejects(api.get("/v1/znodes", "/a"), { code: "unreachable" })
  const stream = new Stream(() => {}, () => {})
  stream.follow(["/a"], false, 3)
  stream.stop()
  assert.deepEqual(requested, ["/ui/config.json", "/v1/znodes/a", "/v1/watch?skip_unreadable=true&path=/a&since=3"].map((path) => "https://h/v1/holt" + path))
  assert.equal(api.url("/v1/tree", "/a b", { include: "data" }), "https://h/v1/holt/v1/tree/a%20b?include=data")
  assert.equal(curl("GET", api.url("/v1/znodes", "/a")), "curl https://h/v1/holt/v1/znodes/a")
})
