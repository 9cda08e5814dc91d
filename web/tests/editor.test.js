import test from "node:test"
import assert from "node:assert/strict"
import { Editor } from "../static/tree/editor/editor.js"
import { compress, decompress } from "../static/widgets/data/gzip.js"
import { gate, page, errorResponse, settle, serverResponse } from "./fake-app.js"

const stat = (version, zxid) => ({ version, mzxid: zxid, czxid: 1, cversion: 0, ephemeral_owner: "", data_length: 1, num_children: 0 })
const znode = (data, version, zxid) => ({ path: "/a", mode: "persistent", ttl_ms: 0, data, encoding: "utf8", stat: stat(version, zxid) })
/** Returns the snapshot of /a that the pane would have after a read at the zxid. */
const snapshotOf = (data, version, zxid, czxid = 1) => ({ znode: znode(data, version, zxid), bytes: new TextEncoder().encode(data), etag: `"${version}.${czxid}"`, zxid, epoch: 0 })
/** Returns a response with a version of /a. */
const znodeResponse = (data, version, zxid) => serverResponse(zxid, znode(data, version, zxid), { headers: { ETag: `"${version}.1"` } })

/** Opens an editor for /a, which has the data "one" in version 0. */
async function startEditing(t, server, saved = () => {}) {
  const p = page(t, server)
  const closed = []
  const e = new Editor(p.app, "/a", () => closed.push("closed"), saved)
  p.body.append(e.element)
  await e.start(snapshotOf("one", 0, 1))
  return { ...p, e, closed, notice: () => e.notice.textContent, title: () => e.title.textContent }
}

// After "Take theirs", the editor loads the newest version. After "Merge", it reports a new conflict with that version.
test("a change that arrives while the conflict dialog is open is shown after the decision", async (t) => {
  for (const decision of ["Take theirs", "Merge"]) {
    await t.test(decision, async (t) => {
      const p = await startEditing(t, () => znodeResponse("two\nx", 1, 2))
      p.e.area.value = "one\nmine"
      p.e.changed(snapshotOf("two\nx", 1, 2))
      await settle()
      p.click("Compare")
      await settle()
      if (decision === "Merge") for (const r of p.body.all().filter((e) => e.attributes.type === "radio").slice(0, 1)) r.fire("change")
      p.e.changed(snapshotOf("three", 2, 3))
      p.click(decision)
      await settle()
      // Without local changes, the editor shows the new version. With them, it reports a conflict.
      if (decision === "Merge") assert.match(p.notice(), /saved version 2 while/)
      else assert.deepEqual([p.e.area.value, p.title().slice(0, 17)], ["three", "Editing version 2"])
    })
  }
})

test("a deletion that arrives while the conflict dialog is open is reported after the decision", async (t) => {
  const p = await startEditing(t, () => znodeResponse("two", 1, 2))
  p.e.area.value = "mine"
  p.e.changed(snapshotOf("two", 1, 2))
  await settle()
  p.click("Compare")
  await settle()
  p.e.changed(null)
  p.click("Take theirs")
  await settle()
  assert.match(p.notice(), /was deleted while/)
})

test("a late no_node response does not make a recreated znode appear deleted", async (t) => {
  for (const which of ["response to a save", "response to a comparison"]) {
    await t.test(which, async (t) => {
      const { held, open } = gate()
      let reread = () => {}
      const p = await startEditing(t, () => held, () => reread())
      // The pane reads the znode again when the editor requests that.
      reread = () => p.e.changed(snapshotOf("new", 0, 4, 4))
      p.e.area.value = "mine"
      if (which === "response to a save") {
        p.e.review()
        p.click("Save")
      } else {
        p.e.changed(snapshotOf("two", 1, 2))
        await settle()
        p.click("Compare")
      }
      await settle()
      p.e.changed(snapshotOf("new", 0, 4, 4))
      open(errorResponse(3, 404, "no_node"))
      await settle()
      assert.match(p.notice(), /Someone else saved version 0/)
    })
  }
})

// The editor's Compare request returns version 1 after version 2 has arrived. "Take theirs" must load version 2.
test("a late response with an older version does not hide a newer one", async (t) => {
  const { held, open } = gate()
  let reread = () => {}
  const p = await startEditing(t, () => held, () => reread())
  reread = () => p.e.changed(snapshotOf("three", 2, 3))
  p.e.area.value = "mine"
  p.e.changed(snapshotOf("two", 1, 2))
  await settle()
  p.click("Compare")
  await settle()
  reread()
  open(znodeResponse("two", 1, 2))
  await settle()
  p.click("Take theirs")
  await settle()
  assert.deepEqual([p.e.area.value, p.title().slice(0, 17)], ["three", "Editing version 2"])
})

test("a save that succeeds after the editor was stopped shows its toast, but calls no callback", async (t) => {
  const { held, open } = gate()
  const p = await startEditing(t, () => held, () => p.closed.push("unexpected call of the saved callback"))
  p.e.area.value = "mine"
  p.e.review()
  p.click("Save")
  await settle()
  p.click("Cancel")
  p.e.stop() // as the pane does
  open(znodeResponse("mine", 1, 2))
  await settle()
  assert.deepEqual([p.closed, p.shownMessages], [[], ["Saved: version 1 of /a."]])
})

test("a save that is refused after the editor was stopped still shows its error", async (t) => {
  for (const [status, code, wantMessage] of [[404, "no_node", "There is no such znode."], [412, "bad_version", "Someone else changed it in the meantime."]]) {
    await t.test(code, async (t) => {
      const { held, open } = gate()
      const p = await startEditing(t, (method) => (method === "PUT" ? held : znodeResponse("theirs", 1, 2)))
      p.e.area.value = "mine"
      p.e.review()
      p.click("Save")
      await settle()
      p.click("Cancel")
      p.e.stop()
      p.e.element.remove()
      open(errorResponse(2, status, code))
      await settle()
      await new Promise((done) => setTimeout(done))
      await settle()
      assert.ok(p.text().includes(wantMessage), `the page shows "${p.text()}", want "${wantMessage}"`)
      assert.ok(!p.has("Merge"), "Merge is offered although the editor is closed")
    })
  }
})

/** Returns a fake file. If bytes is a promise, reading the file waits for it. */
const file = (name, bytes) => ({ name, size: 5, arrayBuffer: async () => bytes })
const bytes = (text) => new TextEncoder().encode(text).buffer

test("loading a file into the editor keeps the offer to recreate a deleted znode", async (t) => {
  const p = await startEditing(t)
  p.e.changed(null)
  p.e.fileInput.files = [file("f", bytes("of a file"))]
  p.e.fileInput.fire("change")
  await settle()
  assert.equal(p.e.area.value, "of a file")
  assert.ok(p.has("Create it again"), "the button that recreates the znode has disappeared")
})

test("the editor loads the file that was chosen last, and reports a file that cannot be read", async (t) => {
  const p = await startEditing(t)
  const { held, open } = gate()
  p.e.fileInput.files = [file("first", held)]
  p.e.fileInput.fire("change")
  p.e.fileInput.files = [file("second", bytes("second"))]
  p.e.fileInput.fire("change")
  await settle()
  open(bytes("first"))
  await settle()
  assert.equal(p.e.area.value, "second")
  p.e.fileInput.files = [file("third", Promise.reject(new Error("it went")))]
  p.e.fileInput.fire("change")
  await settle()
  assert.deepEqual(p.shownMessages, ["third cannot be read: it went"])
})

test("the editor shows a new version that arrives while it is decompressing the previous version", async (t) => {
  const p = page(t)
  const e = new Editor(p.app, "/a", () => {}, () => {})
  const gzipped = await compress(new TextEncoder().encode("long ".repeat(1e5)))
  const begun = e.start({ ...snapshotOf("", 0, 1), bytes: gzipped })
  e.changed(snapshotOf("two", 1, 2))
  await begun
  await settle()
  assert.deepEqual([e.area.value, e.title.textContent.slice(0, 17)], ["two", "Editing version 1"])
})

test("two clicks on Create it again send only one write", async (t) => {
  const { held, open } = gate()
  let writes = 0
  const p = await startEditing(t, (method) => (method === "PUT" ? ++writes && held : znodeResponse("mine", 0, 5)))
  p.e.area.value = "mine"
  p.e.changed(null)
  p.click("Create it again")
  p.click("Create it again")
  await settle()
  assert.equal(writes, 1, `the number of writes after two clicks is ${writes}, want 1`)
  open(znodeResponse("mine", 0, 5))
  await settle()
  assert.deepEqual([p.closed, p.shownMessages], [["closed"], ["Saved: version 0 of /a."]])
})

// The comparison is the read that the editor's Compare button starts after a conflicting write.
test("a comparison that finishes after the editor was stopped shows neither a dialog nor an error", async (t) => {
  for (const [what, late] of [["a success", () => znodeResponse("two", 1, 2)], ["a refusal", () => errorResponse(2, 429, "throttled")]]) {
    await t.test(what, async (t) => {
      const { held, open } = gate()
      const p = await startEditing(t, () => held, () => p.shownMessages.push("unexpected call of the saved callback"))
      p.e.area.value = "mine"
      p.e.changed(snapshotOf("two", 1, 2))
      await settle()
      p.click("Compare")
      await settle()
      p.e.stop()
      open(late())
      await settle()
      assert.deepEqual([p.has("Merge"), p.shownMessages], [false, []])
    })
  }
})

test("Save as a string records the type string for a text that looks like a number", async (t) => {
  const ops = []
  const p = await startEditing(t, (_method, _url, { body }) => {
    ops.push(...JSON.parse(body).ops)
    return serverResponse(2, { results: [{ stat: stat(1, 2) }] })
  })
  p.e.area.value = "1.11"
  p.e.review()
  p.click("Save as a string")
  await settle()
  assert.deepEqual(ops.map((op) => [op.data, op.type]), [["1.11", "string"]])
})

test("a file that replaces gzip data is stored with one layer of compression", async (t) => {
  const content = new Uint8Array(bytes("of the file"))
  const large = new Uint8Array(9 << 20)
  for (const [what, loaded, want] of [
    ["plain", content, content],
    ["gzip", await compress(content), content],
    ["gzip that is too large to edit", await compress(large), large],
  ]) {
    await t.test(what, async (t) => {
      const { held: stored, open: store } = gate()
      const p = page(t, (_method, _url, { body }) => {
        store(body)
        return znodeResponse("", 1, 2)
      })
      const e = new Editor(p.app, "/a", () => {}, () => {})
      await e.start({ ...snapshotOf("", 0, 1), bytes: await compress(new Uint8Array(bytes("old"))) })
      e.fileInput.files = [file("f", loaded.buffer)]
      await e.replace()
      e.review()
      p.click("Save")
      const { bytes: got } = await decompress(await stored, 2 * large.length)
      assert.ok(Buffer.compare(got, want) === 0, `the content has ${got.length} bytes, want ${want.length}`)
      await settle()
    })
  }
})

test("Format keeps CR LF and the final newline", async (t) => {
  const p = await startEditing(t)
  p.e.kind = "json"
  for (const [text, want] of [
    ['{"a":1}', '{\n  "a": 1\n}'],
    ['{"a":1}\n', '{\n  "a": 1\n}\n'],
    ['{"a":\r\n1}\r\n', '{\r\n  "a": 1\r\n}\r\n'],
  ]) {
    p.e.area.value = text
    p.click("Format")
    assert.equal(p.e.area.value, want)
  }
})
