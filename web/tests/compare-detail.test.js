import test from "node:test"
import assert from "node:assert/strict"
import { dataDiff } from "../static/compare/compare-detail.js"
import { page } from "./fake-app.js"

test("dataDiff marks each line of a znode that exists on only one side with that side's sign", async (t) => {
  page(t)
  const [, view] = await dataDiff([{ data: "one\ntwo", encoding: "utf8" }], "+")
  assert.equal(view.textContent, "+ one+ two")
})
