import test from "node:test"
import assert from "node:assert/strict"
import { MAX_READS, readEach } from "../static/connection/reads.js"
import { settle } from "./fake-app.js"

const rows = Array.from({ length: 20 }, (_, i) => i)

test("readEach runs MAX_READS reads at a time, and returns the results in order", async () => {
  let running = 0
  let most = 0
  const results = await readEach(rows, async (row) => {
    most = Math.max(most, ++running)
    await settle()
    running--
    return row
  })
  assert.deepEqual([most, results], [MAX_READS, rows])
})

test("after a failed read, readEach starts no more, and rejects once the running ones finish", async () => {
  let finished = 0
  await assert.rejects(readEach(rows, async (row) => {
    if (row === 0) throw new Error("broken")
    await settle()
    finished++
  }), /broken/)
  assert.equal(finished, MAX_READS - 1,
    `the number of reads that finished before the failure was reported is ${finished}, want ${MAX_READS - 1}`)
})
