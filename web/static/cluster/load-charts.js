// The charts of the load of all members, from GET /v1/cluster/samples.

import { chart } from "./chart.js"
import { h, fill } from "../widgets/dom.js"
import { card } from "../widgets/layout.js"
import { POLL_MS, quiet } from "../widgets/listing.js"
import { visible } from "../connection/path.js"
import { poll } from "../widgets/poll.js"

/** Converts one measure of the samples to the data of a chart. The colour shows the member, and dashes the protocol.
 * @param {Samples} samples @param {keyof TrafficSamples | "transactions"} measure @returns {ChartData} */
export function chartData({ members, end, interval_ms: step }, measure) {
  const lines = members.flatMap((m, colour) => {
    const name = visible(m.id)
    if (measure === "transactions") return [{ name, colour, dashed: false, values: m.transactions }]
    const http = { name: `${name} HTTP`, colour, dashed: false, values: m.http[measure] }
    return m.zookeeper ? [http, { name: `${name} ZooKeeper`, colour, dashed: true, values: m.zookeeper[measure] }] : [http]
  }).sort((a, b) => Number(a.dashed) - Number(b.dashed))
  const length = members[0]?.transactions.length ?? 2, last = length - 1
  // The last interval may have ended so recently that some members have not reported it yet.
  const incomplete = members.some(({ http }) => http.requests[last] === null && http.requests[last - 1] !== null)
  return { lines, step, length, start: Date.parse(end) - last * step, latest: incomplete ? last - 1 : last }
}

/** Creates the card with the charts. It refreshes itself. @param {App} app */
export function loadCharts(app) {
  let samples = /** @type {Samples | null} */ (null)
  const percentile = h("select", { "aria-label": "Percentile of the latency", onchange: draw },
    h("option", { value: "p99_ms" }, "99th percentile"), h("option", { value: "p50_ms" }, "Median"))
  const rate = { unit: "per second", suffix: "/s" }
  const requests = chart("Requests", { ...rate, total: true }), latency = chart("Latency", { unit: "in milliseconds", suffix: " ms", control: percentile })
  const errors = chart("Errors", { ...rate, total: true }), transactions = chart("Transactions", rate)
  const charts = h("div", { class: "load" }, requests.element, latency.element, errors.element, transactions.element), note = quiet()

  function draw() {
    if (!samples) return
    requests.draw(chartData(samples, "requests"))
    latency.draw(chartData(samples, percentile.value === "p50_ms" ? "p50_ms" : "p99_ms"))
    errors.draw(chartData(samples, "errors"))
    transactions.draw(chartData(samples, "transactions"))
    fill(note, samples.silent.length > 0 && `There are no current samples from ${samples.silent.map(visible).join(", ")}. `,
      "Errors are requests that a member could not serve. Streams, keepalives, pings and monitoring requests are not counted.")
  }
  return card("Load in the last 15 minutes", {}, poll(POLL_MS, () => app.api.get("/v1/cluster/samples"), (result, body) => {
    if (!charts.isConnected) fill(body, charts, note)
    samples = result
    draw()
  }).element)
}
