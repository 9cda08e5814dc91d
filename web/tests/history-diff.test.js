import test from "node:test"
import assert from "node:assert/strict"
import { versionReader } from "../static/tree/znode/history-diff.js"
import { page, serverResponse } from "./fake-app.js"

test("versionReader serves versions from one page of history, and sends another request only for an older version", async (t) => {
  const stretch = [{ zxid: 9, path: "/a/x", data: "new" }, { zxid: 9, path: "/a/y", data_length: 20000 }, { zxid: 5, path: "/a/x", data: "old" }]
  const { app } = page(t, (_, url) => serverResponse(9, { changes: url.pathname.endsWith("/a") ? stretch : [{ data: "oldest" }] }))
  const read = versionReader(app, "/a", () => ({ recursive: true }))
  const versions = await Promise.all([read("/a/x", 9), read("/a/x", 8), read("/a/y", 9), read("/a/y", 8)])
  assert.deepEqual(versions.map((version) => version.data ?? version.size), ["new", "old", 20000, "oldest"])
  assert.equal(fetch.mock.callCount(), 2, `the number of requests is ${fetch.mock.callCount()}, want 2`)
})
