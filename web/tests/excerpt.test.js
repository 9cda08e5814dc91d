import test from "node:test"
import assert from "node:assert/strict"
import { dataDiff } from "../static/compare/compare-detail.js"
import { visibleName } from "../static/connection/path.js"
import { excerpt } from "../static/widgets/data/excerpt.js"
import { diffView, hunksView } from "../static/widgets/data/text-diff.js"
import { page } from "./fake-app.js"

/** Returns an excerpt of up to 24 characters, with brackets around its changed part. */
function bracketed(text, other) {
  const { before, changed, after } = excerpt(text, other, 24, visibleName)
  return before + (changed && `[${changed}]`) + after
}

const marks = (view) => view.all().filter((e) => e.tag === "mark").map((e) => e.textContent)

// A text from which words were only removed has nothing to mark.
test("an excerpt marks the changed words, unless the texts are equal or entirely different", () => {
  for (const [text, other, want] of [
    ["port 5432 open", "port 5433 open", "port [5432] open"],
    ["Hello again", "Hello", "Hello[ again]"],
    ["Hello", "Hello again", "Hello"],
    ["on ", "on", "on[␣]"],
    ["60", "80", "60"],
    ["same", "same", "same"],
    ["a 😀 b", "a 😁 b", "a [😀] b"],
    ["-".repeat(99) + "1", "-".repeat(99) + "2", "…--------[1]"],
  ]) assert.equal(bracketed(text, other), want)
})

test("an excerpt shows a difference at any offset, and never splits a surrogate pair", () => {
  for (const filler of ["x", "😀", "-😀"]) {
    for (let offset = 0; offset <= 60; offset++) {
      const shown = bracketed(filler.repeat(offset) + "A" + filler.repeat(60 - offset), filler.repeat(60))
      assert.match(shown, /\[.*A.*\]/, `the excerpt "${shown}" does not mark the A after ${offset} times "${filler}"`)
      assert.doesNotMatch(shown, /\p{Cs}/u,
        `the excerpt for an A after ${offset} times "${filler}" splits a surrogate pair`)
    }
  }
})

test("a diff marks the change in a long line, also below an added line and among three versions", (t) => {
  page(t, () => {})
  const line = (word) => `${"-".repeat(2000)}${word}${"-".repeat(2000)}`
  assert.deepEqual(marks(diffView(line("old"), "added\n" + line("new"))), ["old", "new"])
  const sides = ["old", "old", "new"].map((word) => ({ sign: " ", lines: [line(word)], at: 0 }))
  assert.deepEqual(marks(hunksView("Versions", [{ same: false, sides }])), ["old", "old", "new"])
})

test("texts that are too different for a diff are shown from their first difference", (t) => {
  page(t, () => {})
  const text = (word) => "same\n".repeat(50) + `${word}\n`.repeat(1500)
  assert.match(diffView(text("old"), text("new")).textContent, /Too different.*here:- old.*\+ new/)
})

test("the sample of texts that are too different marks no unchanged line", (t) => {
  page(t, () => {})
  const text = (word) => `${word}\nsame\n`.repeat(1500)
  assert.match(diffView(text("old"), text("new")).textContent, /Too different.*here:- old\+ new$/)
})

test("a diff of binary data shows a difference after the first 64 KiB", async (t) => {
  page(t, () => {})
  const value = (last) => ({ data: btoa("\0".repeat(70000) + last), encoding: "base64" })
  const [, view] = await dataDiff([value("A"), value("B")], "+")
  assert.match(view.textContent, /- 00011170  41.*\+ 00011170  42/)
})

test("an excerpt keeps a grapheme together, unless it is excessively long", () => {
  assert.equal(bracketed("cafe\u0301", "cafe"), "caf[e\u0301]")
  assert.equal(bracketed("cafe", "cafe\u0301"), "caf[e]")
  assert.equal(bracketed("- a\u0301 -", "- e\u0301 -"), "- [a\u0301] -")
  assert.equal(bracketed("in 🇩🇪", "in 🇩🇰"), "in [🇩🇪]")
  assert.equal(bracketed("e" + "\u0301".repeat(999), "x").length, 25)
})

test("an excerpt of any length includes the first difference", () => {
  for (let length = 1; length <= 20; length++) {
    assert.match(excerpt("id=1000007 on", "id=1000008 on", length, visibleName).changed, /7/,
      `the excerpt of length ${length} lacks the differing digit 7`)
  }
})
