import assert from "node:assert/strict"
import { test } from "node:test"
import { gzipSync } from "node:zlib"
import { detect, check } from "../static/widgets/data/viewers.js"
import { toDraft, compress, decompress } from "../static/widgets/data/gzip.js"
import { hexLines } from "../static/widgets/data/hex.js"

const bytes = (/** @type {string} */ s) => new TextEncoder().encode(s)

test("detect recognizes the kind of data from its beginning", () => {
  for (const [text, kind] of [["", "empty"], ["hello", "text"], ["3", "text"], ['{"a":1}', "json"], ['{ "a" 1', "json"], ["[1,2]", "json"], ["[note] to self", "text"], ["{}", "json"],
    ["<?xml version='1.0'?><a/>", "xml"], ["<root>", "xml"], ["< 5", "text"], ["a: 1\nb: 2\n", "yaml"], ["---\nx", "yaml"], ["- a\n- b: 1\n", "yaml"], ["Dear all,\nnote: this\nis prose\nof lines", "text"],
    ["10.0.0.1:7070", "text"], ["a\0b", "binary"], ["\ufeff{\"a\":1}", "json"]]) assert.equal(detect(bytes(text)).kind, kind, JSON.stringify(text))
  assert.equal(detect(new Uint8Array([0xff, 0xfe, 1])).kind, "binary")
  assert.equal(detect(gzipSync("x")).kind, "gzip")
})

test("the text that detect decodes keeps a byte order mark and CR LF", () => {
  assert.equal(detect(bytes("\ufeffé\r\n")).text, "\ufeffé\r\n")
})

// Plain text is neither checked nor formatted, and blank JSON has no errors.
test("check offers no formatting for invalid JSON or XML, unless the only errors are duplicate keys", () => {
  assert.equal(check("json", "{bad").format, undefined)
  assert.equal(check("xml", "<a>").format, undefined)
  assert.equal(check("json", '{"a":1,"a":2}').format?.('{"a":1,"a":2}'), '{\n  "a": 1,\n  "a": 2\n}')
  assert.deepEqual(check("text", "{"), { found: [], validMessage: "", format: undefined })
  assert.equal(check("json", " ").found.length, 0)
})

test("the JSON, XML and YAML checkers do not take quadratic time on 8 MiB of pathological input", () => {
  /** Returns the CPU time in ms that it takes to check a text and detect its kind. */
  const cpuTime = (text) => {
    const began = process.cpuUsage()
    for (const kind of ["json", "xml", "yaml"]) {
      assert.ok(Array.isArray(check(kind, text).found),
        `the ${kind} checker returned no list of errors for the text that begins with ${text.slice(0, 20)}`)
    }
    detect(bytes(text))
    const { user, system } = process.cpuUsage(began)
    return (user + system) / 1000
  }
  const n = 8 << 20
  for (const [a, b] of [[" ", "x"], ['"', "x"], ["[", " "], ["", "\\\""], ["<a>", "<"], ["<a ", "x='1' "], ["<!--", "-"], ["<!DOCTYPE a [", " "], ["a: '", "''"], ["a: \"", "\\\\"], ["", "- "], ["'", "x"], ["a", " "], ["a:", " "]]) {
    // Linear time gives a ratio of 8, and quadratic time 64. A time that is too short to measure counts as 50 ms.
    const part = Math.max(50, cpuTime(a + b.repeat(n / 8 / b.length))), whole = cpuTime(a + b.repeat(n / b.length))
    assert.ok(whole < 32 * part, `${a}${b}: ${whole} ms, and ${part} ms for an eighth, want a ratio below 32`)
  }
})

// Intact gzip data is edited as its decompressed text.
test("gzip data is decompressed up to a limit, and truncated gzip data is edited as binary", async () => {
  const gzipped = new Uint8Array(gzipSync(Buffer.alloc(1 << 20, 97)))
  assert.equal((await decompress(gzipped)).bytes.length, 1 << 20)
  const some = await decompress(gzipped, 1000)
  assert.deepEqual([some.bytes.length, some.complete], [1000, false])
  assert.equal((await decompress(gzipped.slice(0, 100))).complete, false, "truncated gzip data is reported as complete")
  const broken = await toDraft(gzipped.slice(0, 100))
  assert.deepEqual([broken.bytes, broken.gzipped, broken.text], [gzipped.slice(0, 100), false, undefined])
  const again = await toDraft(await compress(bytes("hello")))
  assert.deepEqual([again.text, again.gzipped], ["hello", true])
})

test("hexLines prints the offset, 16 bytes and their ASCII on each line", () => {
  assert.equal(hexLines(bytes("0123456789abcdef\x00z"), 0, 4096),
    "00000000  30 31 32 33 34 35 36 37  38 39 61 62 63 64 65 66  0123456789abcdef\n00000010  00 7a                                             ·z")
})
