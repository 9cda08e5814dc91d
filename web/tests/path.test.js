import test from "node:test"
import assert from "node:assert/strict"
import { ancestors, base, escape, extractPath, isBelow, join, parent, pathError, sortNaturally, visible, visiblePath } from "../static/connection/path.js"

// Each valid path also survives being escaped for a URL and decoded again.
test("pathError rejects invalid paths and accepts similar valid ones", () => {
  for (const [refused, accepted] of [
    ["", "/"], ["a", "/a"], ["/a/", "/a"], ["//a", "/a"], ["/a//b", "/a/b"], ["/.", "/.a"], ["/a/./b", "/a/.../b"], ["/a/..", "/a/..b"], ["/a\0b", "/a b"], ["/\x1f", "/ "],
    ["/a\x7f", "/a~"], ["/\x80", "/\xa0"], ["/\ue000", "/\ud7ff"], ["/\uf8ff", "/\uf900"], ["/\ufff0", "/\uffef"], ["/\ufffd", "/\uffef"], ["/a\uffff", "/a\u{10000}"],
    ["/\ud800", "/😀"], ["/a\udc00b", "/a\ud83d\ude00b"],
  ]) {
    assert.notEqual(pathError(refused), "", `pathError accepts ${JSON.stringify(refused)}, want an error`)
    assert.equal(pathError(accepted), "", JSON.stringify(accepted))
    assert.equal(decodeURIComponent(escape(accepted)) || "/", accepted)
  }
})

test("parent, base, join, ancestors and isBelow handle the root and nested paths", () => {
  assert.deepEqual([parent("/"), parent("/a"), parent("/a/b")], ["/", "/", "/a"])
  assert.deepEqual([base("/"), base("/a"), base("/a/b")], ["/", "a", "b"])
  assert.deepEqual([join("/", "a"), join("/a", "b")], ["/a", "/a/b"])
  assert.deepEqual([ancestors("/"), ancestors("/a/b")], [[], ["/", "/a"]])
  assert.deepEqual([isBelow("/ab", "/a"), isBelow("/a/b", "/a"), isBelow("/a", "/a"), isBelow("/a", "/")], [false, true, true, true])
})

test("visible escapes every control, bidirectional and ignorable character", () => {
  assert.equal(visible("a\u202eb\0\u200b\u{e0041}"), "a\u2039U+202E\u203ab\u2039U+0000\u203a\u2039U+200B\u203a\u2039U+E0041\u203a")
  for (let c = 0; c < 0x110000; c++) {
    const s = String.fromCodePoint(c)
    if (/\p{Cc}|\p{Bidi_Control}|\p{Default_Ignorable_Code_Point}/u.test(s) && visible(s) === s) assert.fail(`visible does not escape U+${c.toString(16)}`)
  }
})

test("extractPath finds a path in quotes, log lines, JSON and URLs", () => {
  for (const [text, path] of [
    ["/app", "/app"], [" /app/x ", "/app/x"], ["/app/x,", "/app/x"], ['"/app/x",', "/app/x"], ["'/a b'", "/a b"], ["/a b/c", "/a b/c"], ["/", "/"], ["/app/", "/app/"],
    ["level=INFO path=/app/x zxid=7", "/app/x"], ['{"path":"/app/x","version":3}', "/app/x"], ["no node at /app/x: gone", "/app/x"], ["see (/app/x)", "/app/x"],
    ["http://h:7070/ui/#/tree/a%20b/c?tab=stat", "/a b/c"], ["https://h/x/ui/#/tree", "/"], ["curl http://h:7070/v1/znodes/app/x", "/app/x"], ["http://h/v1/children/a%2Fb?limit=2", "/a/b"],
    ["Cannot read /app/x.", "/app/x"], ['msg=gone path="/a b" zxid=7', "/a b"], ['{"path":"\\/app\\/x"}', "/app/x"], ["“/app/x”", "/app/x"], ["[/app/x]", "/app/x"],
    ["%2Fapp%2Fa%20b", "/app/a b"], ["watches?path=%2fapp&limit=2", "/app"], ["/api/v1/locks/x", "/api/v1/locks/x"], ["100%", ""],
    ["curl -N 'http://h/v1/watch/a?recursive=true'", "/a"], ["db.example", ""], ["two words", ""], ["app/db", ""], ["10.0.0.1:5432", ""], ["", ""],
  ]) assert.equal(extractPath(text), path, text)
})

test("visiblePath marks leading, trailing, repeated and unusual spaces, so that names look different", () => {
  const names = ["mode", "mode ", " mode", "mode  ", "mode␣", "a b", "a  b", "a\u00a0b", "/a /b"]
  assert.deepEqual(names.map(visiblePath), ["mode", "mode␣", "␣mode", "mode␣␣", "mode‹U+2423›", "a b", "a␣␣b", "a‹U+00A0›b", "/a␣/b"])
})

test("natural order compares numbers by value, and sequential names by their priorities and numbers", () => {
  for (const want of [
    ["0", "1", "2", "10", "11", "100"],
    ["10.0.0.9:80", "10.0.0.10:80", "B", "a", "web", "web-2", "web-2a", "web-10"],
    ["007", "07", "7", "99999999999999999998", "99999999999999999999"],
    ["zone", "z-lock-0000000000", "f30000000001", "0000000002", "a__lock__0000000010", "0-lock-1000000000"],
    ["entry-001-0000000002", "entry-100-0000000001", "entry-100-0000000003", "entry-900-0000000000"],
    ["queue-0FFFFFFFF0000000003", "queue-1000000090000000002", "queue-10000000A0000000001", "queue-1000000100000000000"],
    ["queue-|19B76DAA809|0000000001", "queue-|19B76DAA80A|0000000000"],
    ["ann-1766830001", "bob-1766830000"],
    ["20240201090000", "20241115090000", "20250110090000", "20251201090000"],
    ["s-1699999999999", "s-1700123456789", "s-1701234567890"],
    ["/a", "/a/2", "/a/2/z", "/a/10", "/a b", "/a2"],
  ]) {
    assert.deepEqual(sortNaturally([...want].reverse(), String), want)
    assert.deepEqual(sortNaturally([...want].sort(), String), want)
  }
})
