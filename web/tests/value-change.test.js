import test from "node:test"
import assert from "node:assert/strict"
import { valueSummary } from "../static/tree/actions/value-change.js"
import { page } from "./fake-app.js"

test("valueSummary shows an added or deleted empty string, unless the znode is a directory", (t) => {
  page(t, () => {})
  const empty = { data: "", type: "string" }
  assert.match(valueSummary(undefined, empty).textContent, /empty string/)
  assert.match(valueSummary(empty, undefined).textContent, /empty string/)
  assert.equal(valueSummary(undefined, empty, true), false, "a value that is marked as a directory has a summary")
  assert.equal(valueSummary(undefined, { ...empty, stat: { num_children: 1 } }), false, "an empty value with a child has a summary")
})

test("valueSummary says that a key gets or loses its type, although its value stays", (t) => {
  page(t, () => {})
  const plain = { data: "5", type: "number" }
  const typed = { ...plain, declared: true }
  assert.match(valueSummary(plain, typed).textContent, /The key gets the type number/)
  assert.match(valueSummary(typed, plain).textContent, /The key no longer has a type/)
  assert.match(valueSummary(typed, { data: "auto" }).textContent, /5.*auto.*no longer typed/)
  assert.doesNotMatch(valueSummary(typed, typed).textContent, /key|typed/)
})
