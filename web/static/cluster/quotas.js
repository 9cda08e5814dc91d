// Shows the size of the state and the quotas of subtrees against their limits.

import { fill, h } from "../widgets/dom.js"
import { count, size } from "../widgets/format.js"
import { cell, labelled, PAGE, quiet, shortZnodeLink, tableHead } from "../widgets/listing.js"
import { isBelow } from "../connection/path.js"
import { poll, reconcile } from "../widgets/poll.js"

const POLL_MS = 10000
const HIGH_USAGE = 0.8 // the fraction of a limit from which a meter is highlighted

const columns = ["Subtree", "Znodes", "Data", "Kind"]

/** Shows a usage against its limit, as a meter and as text.
 * @param {string} label @param {number} used @param {number | undefined} limit @param {(n: number) => string} format */
export const usage = (label, used, limit, format) => limit === undefined ? `${format(used)}, no limit`
  : [h("meter", { "aria-label": label, max: limit || 1, high: limit * HIGH_USAGE, value: used }), ` ${format(used)} of ${format(limit)}`]

/** Describes the size of the replicated state. @param {Cluster} cluster */
export function stateSize({ state_bytes: used, quota_bytes: limit }) {
  if (used === undefined) return null
  return h("p", null, "Size of the state: ", usage("Size of the state", used, limit, size), ". ",
    !!limit && used >= limit * HIGH_USAGE && h("strong", { class: "bad" }, "At the limit, the history shrinks first, and then writes that add data are rejected."))
}

/** @param {HTMLElement} row @param {Quota} q */
function updateRow(row, q) {
  fill(row.children[1], usage("Znodes", q.used_count, q.count, count))
  fill(row.children[2], usage("Data", q.used_bytes, q.bytes, size))
  fill(row.children[3], q.hard ? "hard" : "soft", q.exceeded && h("strong", { class: "bad" }, ", exceeded"))
  return row
}

/** Lists the quotas that apply to a path, or all quotas if path is "". The list refreshes itself.
 * @param {App} app @param {string} path */
export function quotaList(app, path) {
  const rows = h("tbody"), note = quiet()
  const table = h("table", { class: "wide", "aria-label": "Quotas" }, tableHead(columns), rows)
  return poll(POLL_MS, () => app.api.get("/v1/quotas", undefined, { query: { all: true } }), (/** @type {{quotas: Quota[]}} */ { quotas: all }, body) => {
    const quotas = all.filter((q) => !path || isBelow(path, q.path)).sort((a, b) => Number(b.exceeded) - Number(a.exceeded))
    if (!table.isConnected) fill(body, table, note)
    table.hidden = !quotas.length
    reconcile(rows, quotas.slice(0, PAGE), (q) => q.path, (q) => updateRow(labelled(columns, h("tr", null, h("th", { scope: "row" }, shortZnodeLink(q.path)), cell(), cell(), cell())), q), updateRow)
    fill(note, quotas.length > PAGE && `Showing ${PAGE} of ${count(quotas.length)} quotas. `,
      quotas.length ? "A hard quota rejects writes that would exceed it. A soft quota only reports them." : `No subtree that you can read has a quota${path && " that covers this znode"}.`)
  }).element
}
