import { test } from "node:test"
import assert from "node:assert/strict"
import { labelledTimes, lines, timeTicks, valueTicks } from "../static/cluster/chart.js"
import { chartData } from "../static/cluster/load-charts.js"

test("a chart's line spans its full width, with 0 at the bottom and the maximum at the top", () => {
  assert.deepEqual(lines([0, 5, 10], 10), ["0,1000 500,500 1000,0"])
})

test("a missing sample breaks a chart's line, and a lone value is drawn as a dot", () => {
  assert.deepEqual(lines([1, 1, null, 2, null], 2), ["0,500 250,500", "750,0 750,0"])
  assert.deepEqual(lines([null, null], 1), [])
})

test("the value axis has a few round steps that cover the maximum", () => {
  assert.deepEqual(valueTicks(27), [0, 10, 20, 30])
  assert.deepEqual(valueTicks(0.3), [0, 0.1, 0.2, 0.3])
  assert.equal(valueTicks(0).at(-1), 1)
  for (let max = 0.001; max < 1e7; max *= 1.07) {
    const ticks = valueTicks(max)
    assert.ok(ticks.length >= 3 && ticks.length <= 6 && ticks.at(-1) >= max * 0.999999 && ticks.at(-2) < max, `valueTicks(${max}) = ${ticks}, want 3 to 6 ticks that just cover it`)
  }
})

test("a chart's time axis has ticks at the round times within its range", () => {
  assert.deepEqual(timeTicks(1, 540000), [180000, 360000, 540000])
})

// A label at the edge would make a phone scroll sideways.
test("a time tick at a chart's right edge has no label, but one a little further inside has", () => {
  assert.deepEqual(labelledTimes(10000, 895000), [180000, 360000, 540000, 720000])
  assert.deepEqual(labelledTimes(100000, 895000), [180000, 360000, 540000, 720000, 900000])
})

const traffic = (requests) => ({ requests, errors: [], p50_ms: [], p99_ms: [] })
const samples = (...members) => ({ end: "1970-01-01T00:01:00Z", interval_ms: 5000, members })

test("a load chart has one colour for each member, with a solid HTTP line and a dashed ZooKeeper line", () => {
  const data = chartData(samples({ id: "a", http: traffic([1, 2, 3]), zookeeper: traffic([4, 5, 6]), transactions: [0, 0, 0] },
    { id: "b", http: traffic([7, null, null]), transactions: [0, null, null] }), "requests")
  assert.deepEqual(data.lines.map((l) => [l.name, l.colour, !!l.dashed, l.values[0]]), [["a HTTP", 0, false, 1], ["b HTTP", 1, false, 7], ["a ZooKeeper", 0, true, 4]])
  assert.deepEqual([data.start, data.latest], [50000, 2])
})

test("the current values are those of the previous interval if a member has not reported the latest one", () => {
  const member = (id, requests) => ({ id, http: traffic(requests), transactions: requests })
  assert.equal(chartData(samples(member("a", [1, 1, 1]), member("b", [1, 1, null])), "transactions").latest, 1)
})
