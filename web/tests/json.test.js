// Tests of the JSON checker, formatter and viewer.

import assert from "node:assert/strict"
import { test } from "node:test"
import { jsonFormat, jsonMembers, jsonErrors, jsonView } from "../static/widgets/data/json.js"
import { page } from "./fake-app.js"

/** @param {string} text */
const parses = (text) => {
  try {
    JSON.parse(text)
    return true
  } catch {
    return false
  }
}

test("jsonErrors rejects the same texts as JSON.parse, and formatting keeps the value of the others", () => {
  const good = ["1", "-0.5e+3", '"a\\u00e9\\n"', "[]", "{}", " [1, {\"a\": [null, true, false]}, \"x\"] ", '{"a":{"b":[]},"c":{}}', "[[[[]]]]"]
  for (const g of good) assert.deepEqual(jsonErrors(g), [], g)
  // Insert, replace or delete one character at each position.
  let bad = 0
  for (const g of good) {
    for (let i = 0; i <= g.length; i++) {
      for (const c of ["", ",", "{", "]", '"', ":", "0", "-", "\\", "\n", "x", ".", "\t", "e"]) {
        for (const text of [g.slice(0, i) + c + g.slice(i), g.slice(0, i) + c + g.slice(i + 1)]) {
          const found = jsonErrors(text).filter((p) => !p.message.includes("twice"))
          assert.equal(found.length === 0, parses(text), JSON.stringify(text) + JSON.stringify(found))
          if (found.length) bad++
          else assert.deepEqual(JSON.parse(jsonFormat(text)), JSON.parse(text), `formatting ${JSON.stringify(text)}`)
        }
      }
    }
  }
  assert.ok(bad > 500, `${bad} of the edited texts were invalid, want more than 500`)
})

test("JSON errors report their line and column", () => {
  for (const [text, line, column, wantMessage] of /** @type {[string, number, number, RegExp][]} */ ([
    ['{\n  "a": 1,\n  b: 2\n}', 3, 3, /key/], ['["a\nb"]', 1, 2, /Unclosed/], ['{"a": "b', 1, 7, /Unclosed/], ["[1,]", 1, 4, /a value/],
    ["[1", 1, 3, /text ends/], ['{"a" 1}', 1, 6, /colon/], ["1 2", 1, 3, /the end of the text/], ['["\\x"]', 1, 2, /escape/], ["", 1, 1, /a value/], ["[01]", 1, 2, /value/], ["[\u00a01]", 1, 2, /value/]])) {
    const [p] = jsonErrors(text)
    assert.ok(p, `no error was reported for ${JSON.stringify(text)}`)
    assert.deepEqual([p.line, p.column], [line, column], JSON.stringify([text, p]))
    assert.match(p.message, wantMessage, `the error for ${JSON.stringify(text)} is "${p.message}", want ${wantMessage}`)
  }
})

test("a duplicate key is reported only within one object", () => {
  assert.equal(jsonErrors('{"a":{"a":1},"b":[{"a":2},{"a":3}]}').length, 0)
  const found = jsonErrors('{"a":1,\n "a":2}')
  assert.deepEqual(found.map((p) => [p.line, p.column]), [[2, 2]])
  assert.match(found[0].message, /twice/)
})

test("jsonFormat keeps numbers, escapes and duplicate keys as they are written", () => {
  assert.equal(jsonFormat('{"n":123456789012345678901234567890.10,"n":1E400,"s":"\\u0041\\/","e":[],"o":{ }}'),
    '{\n  "n": 123456789012345678901234567890.10,\n  "n": 1E400,\n  "s": "\\u0041\\/",\n  "e": [],\n  "o": {}\n}')
})

test("jsonMembers returns the members of one level, a page at a time", () => {
  const text = '{"a": [1, {"x": "]}"}], "b" : "c,d", "e":{}}'
  const { members, next } = jsonMembers(text, true, 1, 2)
  assert.deepEqual(members.map((m) => [m.key, text.slice(m.start, m.end)]), [['"a"', '[1, {"x": "]}"}]'], ['"b"', '"c,d"']])
  assert.deepEqual(jsonMembers(text, true, next, 2).members.map((m) => text.slice(m.start, m.end)), ["{}"])
  assert.equal(jsonMembers(text, true, next, 2).next, -1)
})

test("very deep and very long JSON is parsed without errors", () => {
  const deep = "[".repeat(200000) + "]".repeat(200000)
  assert.deepEqual(jsonErrors(deep), [])
  assert.equal(jsonMembers(deep, false, 1, 10).members.length, 1)
  assert.deepEqual(jsonErrors('"' + "x".repeat(2 << 20) + '"'), [])
  assert.equal(jsonErrors(`[${"1,".repeat(300000)}1]`).length, 0)
})

test("folding and unfolding a JSON value shows its latest text, without rendering a large sibling again", (t) => {
  const { body, click } = page(t, () => {})
  const view = jsonView()
  const large = Array(400).fill(0)
  body.append(view.show(JSON.stringify({ small: [1], large })))
  view.show(JSON.stringify({ added: true, small: [2], large }))
  const created = t.mock.method(document, "createElement")
  click('"small":')
  assert.match(body.textContent, /"small": \[2\]"large"/)
  click('"small":')
  assert.match(body.textContent, /"small": 0: 2"large"/)
  assert.ok(created.mock.callCount() < large.length, `${created.mock.callCount()} elements were created, want fewer than ${large.length}`)
})

test("the button that shows more array elements stays in the document after a click, and loads the rest", (t) => {
  const { body } = page(t, () => {})
  body.append(jsonView().show(JSON.stringify(Array(1001).fill(0))))
  const more = body.all().at(-1)
  more.fire("click")
  assert.ok(more.isConnected, "the button was removed after a click")
  more.fire("click")
  assert.match(body.textContent, /1000: 0$/)
})

test("the JSON viewer shows empty arrays and objects as [] and {}", (t) => {
  page(t, () => {})
  assert.match(jsonView().show('{"a": [], "b": {\n}, "c": [[ ]]}').textContent, /"a": \[\]"b": \{\}"c": 0: \[\]/)
  assert.equal(jsonView().show("{}").textContent, "{}")
})

test("the preview of a folded JSON value omits its line breaks and indentation", (t) => {
  const p = page(t, () => {})
  p.body.append(jsonView().show('{\n  "a": "x  y"\n}'))
  p.click("object")
  assert.equal(p.text(), 'object { "a": "x  y" }')
})
