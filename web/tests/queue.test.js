import test from "node:test"
import assert from "node:assert/strict"
import { queueDepth } from "../static/tree/znode/queue.js"

test("the summary of a partly examined queue says how many children were not examined", () => {
  const status = { ready: 0, running: 0, delayed: 20000, held: 0, lower_bounds: true }
  const numbers = "0 ready, 0 running, 20,000 delayed."
  assert.equal(queueDepth(status, 90000), `Queue: 70,000 children were not examined. Among the first 20,000 items: ${numbers}`)
  assert.match(queueDepth(status, 19000), /some children were not examined/)
  assert.equal(queueDepth({ ...status, lower_bounds: false }, 20001), `Queue: ${numbers}`)
})
