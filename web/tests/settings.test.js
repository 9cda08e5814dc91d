import test from "node:test"
import assert from "node:assert/strict"
import { settings } from "../static/shell/settings.js"

test("a setting is kept in memory while the browser's storage is full", (t) => {
  const kept = new Map([["holt.read_only", ""]])
  let full = false
  t.after(() => delete globalThis.localStorage)
  globalThis.localStorage = { getItem: (k) => kept.get(k) ?? null, setItem: (k, v) => {
    if (full) throw new Error("full")
    kept.set(k, v)
  } }
  const s = settings()
  full = true
  s.set("read_only", "yes")
  assert.equal(s.get("read_only"), "yes")
  full = false
  s.set("read_only", "")
  assert.equal(s.get("read_only"), "")
  kept.set("holt.read_only", "yes") // by another tab
  assert.equal(s.get("read_only"), "yes")
})

test("servers with different path prefixes on one host have separate settings", (t) => {
  const kept = new Map([["holt.read_only", "yes"]])
  t.after(() => { delete globalThis.localStorage; delete globalThis.location })
  globalThis.localStorage = { getItem: (k) => kept.get(k) ?? null, setItem: (k, v) => kept.set(k, v) }
  const [root, one, two] = ["", "/one", "/two"].map((prefix) => {
    globalThis.location = /** @type {any} */ (new URL(`https://h:7070${prefix}/ui/`))
    return settings()
  })
  one.set("read_only", "yes")
  two.set("read_only", "")
  assert.deepEqual([root, one, two].map((s) => s.get("read_only")), ["yes", "yes", ""])
  assert.deepEqual([...kept.keys()], ["holt.read_only", "holt/one.read_only", "holt/two.read_only"])
})
