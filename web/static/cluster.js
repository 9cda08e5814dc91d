// The Cluster view: the members and quotas, and the clients, load, readiness and limits of the member that serves the UI.

import { h, fill } from "./dom.js"
import { visible } from "./path.js"
import { curl } from "./curl.js"
import { fetchLimits } from "./helpers.js"
import { localTime, count, plural, size, duration } from "./format.js"
import { moment } from "./stat.js"
import { poll } from "./poll.js"
import { cell, POLL_MS, tableHead, quiet } from "./listing.js"
import { faultTolerance } from "./health.js"
import { chart } from "./chart.js"
import { clientList } from "./clients.js"
import { quotaList, stateSize } from "./quotas.js"
import { metrics, quantile, since, sum } from "./metrics.js"

// Polling intervals in ms.
const METRICS_EVERY = 2000
const LIMITS_EVERY = 60000

/** Creates a card that polls on its own, so that its errors do not affect the other cards.
 * @template T @param {string} title @param {number} ms @param {() => Promise<T>} read
 * @param {(got: T) => any} show */
function card(title, ms, read, show) {
  return h("section", { class: "card", "aria-label": title }, h("h3", null, title), poll(ms, read, (got, body) => fill(body, show(got))).element)
}

/** @param {string} label
 * @param {any[][]} rows the first cell of each row is its header
 * @param {string[]} [columns] */
function table(label, rows, columns) {
  return h("table", { "aria-label": label }, columns && tableHead(columns), h("tbody", null, rows.map(([first, ...cells]) => h("tr", null, h("th", { scope: "row" }, first), cells.map((c) => cell(c))))))
}

/** @param {string} text */
const bad = (text) => h("strong", { class: "bad" }, text)

/** @param {Cluster} c */
function members(c) {
  const rows = c.members.map((m) => [[h("bdi", null, visible(m.id)), m.id === c.name && " (this member)"], m.leader ? "leader" : m.observer ? "observer" : !m.voter ? "joining" : m.reachable ? "follower" : "voter",
    [/^https?:/.test(m.url) && h("a", { href: m.url.replace(/\/*$/, "/ui/#/cluster") }, visible(m.url)), h("br"), `Raft ${visible(m.raft_addr)}`],
    ...(m.reachable ? [m.ready && !m.unhealthy ? "ready" : bad(m.ready ? "no progress" : "catching up"), count(m.zxid) + (m.lag ? `, ${count(m.lag)} behind` : ""), [size(m.disk_free_bytes), m.disk_full && bad(" full")],
      m.snapshot_time ? [`zxid ${count(m.snapshot_zxid)}, `, moment(m.snapshot_time)] : "none yet", `${visible(m.version)}, for ${duration(m.uptime_ms)}`] : [bad("unreachable"), "", "", "", ""])])
  return [
    c.leader ? h("p", null, "Member ", h("bdi", null, visible(c.leader)), ` is the leader in term ${count(c.term)}, with ${plural(c.members.filter((m) => m.voter).length, "voter")}. `, faultTolerance(c.members))
      : h("p", { class: "notice" }, h("strong", null, "There is no leader. "), "Writes fail and sessions do not expire. Reads work, but may be stale. Check that most voters are running and can reach the Raft addresses below."),
    table("Members", rows, ["Member", "Role", "Address", "State", "zxid", "Disk free", "Last snapshot", "Version, uptime"]),
    stateSize(c),
    quiet(`Reported by member ${visible(c.name)}, ${localTime(Date.now())}.`),
  ]
}

/** Formats a number in the unit that its name implies. @param {string} name @param {number} n */
const formatByUnit = (name, n) => name.includes("_bytes") ? size(n) : name.endsWith("_ms") ? duration(n) : name.endsWith("time_seconds") ? moment(n * 1000) : count(n)

const factMetrics = "start_time_seconds resident_memory_bytes znodes ephemerals data_bytes sessions session_watches streams http_requests_in_flight writes_waiting raft_applied_index raft_last_index disk_free_bytes".split(" ")

/** Shows selected metrics in a table. @param {Sample[]} s */
const facts = (s) => table("This member", factMetrics.map((name) => [name.replace(/_(bytes|seconds)$/, "").replaceAll("_", " "), formatByUnit(name, sum(s, "holt_" + name) + sum(s, "process_" + name))]))

// The charts exclude streams, which last as long as the client reads, and the UI's own monitoring requests.
const counted = (/** @type {Sample["labels"]} */ l) => !/^\/(metrics|ui|readyz|livez|v1\/clients|v1\/quotas|v1\/watch|v1\/pipeline)|events$/.test(l.route)

/** Charts this member's load from successive scrapes of its metrics. */
function loadCharts() {
  const perSecond = (/** @type {number} */ n) => `${count(Math.round(n * 10) / 10)}/s`
  const requests = chart("Requests", [""], perSecond)
  const latency = chart("Latency", ["p50", "p99"], (n) => (n < 0.001 ? `${Math.round(n * 1e6)} µs` : duration(n * 1000)))
  const writes = chart("Transactions", [""], perSecond)
  let last = /** @type {Sample[]} */ ([])
  let time = 0
  return {
    element: h("div", { class: "charts" }, requests.element, latency.element, writes.element),
    /** @param {Sample[]} now */
    add(now) {
      const clock = performance.now()
      const seconds = (clock - time) / 1000
      const increase = since(last, now)
      if (last.length && !sum(increase, "process_start_time_seconds")) {
        requests.add([sum(increase, "holt_http_requests_total", counted) / seconds])
        latency.add([0.5, 0.99].map((q) => quantile(q, increase, "holt_http_request_duration_seconds", counted)))
        writes.add([sum(increase, "holt_zxid") / seconds])
      }
      last = now
      time = clock
    },
  }
}

/** @param {App} app @returns {View} */
export function clusterView(app) {
  const { api } = app
  const name = `member ${app.config.member}`
  const verbose = { query: { verbose: true } }
  const charts = loadCharts()
  const opened = h("div"), clients = h("div")
  const showClients = () => fill(clients, clientList(app))
  addEventListener("holt-login", showClients)
  showClients()
  const folded = h("details", { class: "card", ontoggle: () => fill(opened, folded.open && poll(LIMITS_EVERY, () => fetchLimits(app), (all, body) =>
    fill(body, table("Limits", Object.entries(all).map(([name, n]) => [h("code", null, name), formatByUnit(name, n)])))).element) }, h("summary", null, "Limits"), opened)
  app.shell.curl([api.url("/v1/cluster", undefined, verbose.query), api.url("/readyz", undefined, verbose.query), api.url("/metrics"), api.url("/v1/limits"),
    api.url("/v1/clients"), api.url("/v1/quotas", undefined, { all: true })].map((url) => curl("GET", url)))
  return {
    element: h("section", { class: "page" }, h("h2", null, "Cluster"), card("Members", POLL_MS, () => api.get("/v1/cluster", undefined, verbose), members), charts.element,
      quiet(`The charts cover only ${name} and are updated every two seconds. Latency excludes streams, long polls and lock waits.`),
      h("section", { class: "card", "aria-label": "Heaviest clients" }, h("h3", null, "Heaviest clients"), clients),
      h("div", { class: "pair" }, card(`Load on ${name}`, METRICS_EVERY, () => metrics(app), (samples) => {
        charts.add(samples)
        return facts(samples)
      }), card(`Readiness of ${name}`, POLL_MS, () => api.get("/readyz", undefined, verbose).catch((err) => {
        if (err.body?.checks) return err.body
        throw err
      }), (readiness) => [
        h("p", null, readiness.ok ? "The member is ready to serve requests." : bad("The member is not ready to serve requests.")),
        table("Checks", readiness.checks.map((/** @type {{name: string, ok: boolean, detail: string}} */ c) => [c.name, c.ok ? "passing" : bad("failing"), visible(c.detail)])),
      ])), h("section", { class: "card", "aria-label": "Subtree quotas" }, h("h3", null, "Subtree quotas"), quotaList(app, "")), folded),
    update() {},
    close: () => removeEventListener("holt-login", showClients),
  }
}
