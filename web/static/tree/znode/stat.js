// The Stat tab, which explains each field of a znode's stat.

import { h } from "../../widgets/dom.js"
import { link } from "../../shell/route.js"
import { ago, localTime, count, plural, duration, size } from "../../widgets/format.js"

// The interval in ms at which relative times are updated.
const REFRESH_MS = 10000
let ticking = 0

/** Shows a time both in the local time zone and relative to now. @param {number} ms since the Unix epoch */
export const moment = (ms) => [localTime(ms), " (", age(ms), ")"]

/** Shows a relative time that stays up to date. @param {number} ms */
export function age(ms) {
  ticking ||= window.setInterval(() => {
    for (const e of /** @type {NodeListOf<HTMLElement>} */ (document.querySelectorAll("time[data-ms]"))) e.textContent = ago(Number(e.dataset.ms))
  }, REFRESH_MS)
  // Formatting the tooltip is the most expensive part of a table row, so it waits until it is needed.
  const onpointerenter = (/** @type {{currentTarget: HTMLElement}} */ e) => { e.currentTarget.title = localTime(ms) }
  return h("time", { datetime: new Date(ms).toISOString(), "data-ms": ms, onpointerenter }, ago(ms))
}

/** @param {number} n */
const times = (n) => n === 1 ? "once" : `${count(n)} times`
/** @param {number} n */
const set = (n) => (n ? `modified ${times(n)}` : "never modified")
/** @param {number} ms */
const when = (ms) => ms ? moment(ms) : "When the cluster was created."

/** @param {Mode} mode */
const meaning = (mode) => (mode.startsWith("eph") ? "Deleted when its session ends." : mode === "container" ? "Deleted shortly after its last child."
  : mode.endsWith("ttl") ? "Deleted when not modified within its TTL." : "Kept until it is deleted.") + (mode.includes("seq") ? " The server appended a sequence number to its name." : "")

/** @param {Znode} z @param {number} clockLead see Api.clockLead */
function expiry(z, clockLead) {
  if (!z.ttl_ms) return ""
  const over = moment(z.stat.mtime + z.ttl_ms - clockLead)
  return z.stat.num_children ? ["Kept while it has children. Otherwise it expires ", over, "."] : ["Expires ", over, ", unless it is modified."]
}

/** Returns the rows of the table.
 * @param {Znode} z @param {number} clockLead @returns {[fields: string, label: string, value: any, words: any][]} */
function lines(z, clockLead) {
  const s = z.stat
  const owner = s.ephemeral_owner
  return [
    ["mode", "Mode", z.mode.replaceAll("_", " "), meaning(z.mode)],
    ["version", "Data version", count(s.version), `Its data was ${set(s.version)}.`],
    ["data_length", "Data", size(s.data_length), s.data_length >= 1024 ? `Exactly ${plural(s.data_length, "byte")}.` : ""],
    ["num_children", "Children", count(s.num_children), ""],
    ["cversion", "Children version", count(s.cversion), s.cversion ? `Children were created or deleted ${times(s.cversion)}.` : "It never had children."],
    ["aversion", "ACL version", count(s.aversion), `Its ACL was ${set(s.aversion)}.`],
    ["czxid, ctime", "Created", "zxid " + s.czxid, when(s.ctime)],
    ["mzxid, mtime", "Modified", "zxid " + s.mzxid, s.mzxid === s.czxid ? "Never." : when(s.mtime)],
    ["pzxid", "Children last changed", "zxid " + s.pzxid, s.pzxid === s.czxid ? "Never." : "A child was created or deleted."],
    ["ephemeral_owner", "Session", owner ? h("a", { href: link("sessions", owner) }, owner) : "none", owner ? "Deleted when that session ends. Its page shows the time left." : "It belongs to no session."],
    ["ttl_ms", "TTL", z.ttl_ms ? duration(z.ttl_ms) : "none", expiry(z, clockLead)],
  ]
}

/** Creates the table. @param {Znode} z @param {number} clockLead see Api.clockLead */
export function statTable(z, clockLead) {
  const rows = lines(z, clockLead).map(([fields, label, value, words]) =>
    h("tr", null, h("th", { scope: "row" }, label, " ", h("code", { class: "quiet" }, fields)), h("td", null, value), h("td", { class: "quiet" }, words)))
  return h("table", { class: "stat", "aria-label": "Stat" }, h("tbody", null, rows))
}
