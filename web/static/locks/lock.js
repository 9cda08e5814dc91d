// The Lock tab, which shows the children of a znode as a lock queue: the holders, then the waiters.

import { elidedName, wrappedName } from "../widgets/helpers.js"
import { fill, h, patch } from "../widgets/dom.js"
import { cell, tableHead, labelled, PAGE, quiet } from "../widgets/listing.js"
import { grantReaders } from "./lock-roles.js"
import { base } from "../connection/path.js"
import { reconcile, poll } from "../widgets/poll.js"
import { link } from "../shell/route.js"
import { age } from "../tree/znode/stat.js"
import { count } from "../widgets/format.js"

const POLL_MS = 15000 // ms between two polls; needed because the data of an entry can change without a change to the queue
const DATA_MAX = 200 // the maximum number of characters shown of an entry's data

const columns = ["Position", "Session", "Joined", "Token", "Znode"]

/** @param {LockEntry} p */
const row = (p) => h("tr", null, h("th", { scope: "row" }),
  cell(p.owner ? h("a", { href: link("sessions", p.owner) }, p.owner) : "none", " ", h("small", null, p.from), p.name && h("div", null, wrappedName(p.name)),
    p.user && h("div", null, "user ", wrappedName(p.user))),
  cell(age(p.since)), cell(String(p.fencing_token)), cell(h("a", { class: "mono", href: link("tree", p.path) }, elidedName(base(p.path))), h("div", { class: "quiet" })))

/** Updates the cells that can change while an entry stays in the queue.
 * @param {HTMLElement} tr @param {LockEntry & {position: string}} p */
function updateRow(tr, p) {
  fill(tr.children[0], p.position, p.mode === "shared" && h("small", null, p.limit ? ` shared by ${count(p.limit)}` : " shared"))
  const data = p.encoding === "base64" ? "binary data" : p.data || ""
  patch(tr.children[4].children[1], data && wrappedName(data.length > DATA_MAX ? data.slice(0, DATA_MAX - 1) + "…" : data))
  return tr
}

/** Shows the queue and refreshes it while it is in the document. now() refreshes it immediately.
 * @param {App} app @param {string} path */
export function lockQueue(app, path) {
  const summary = quiet(), rows = h("tbody")
  const table = h("table", { class: "wide", "aria-label": "Lock queue" }, tableHead(columns), rows)
  const read = () => app.api.get("/v1/locks", path, { query: { limit: PAGE } }).then(grantReaders)
    .catch((err) => (err.code === "no_node" || path === "/" ? { holders: [], waiting: [], places: 0 } : Promise.reject(err)))
  return poll(POLL_MS, read, (/** @type {{holders: LockEntry[], waiting: LockEntry[], places: number}} */ { holders, waiting, places }, body) => {
    const all = [...holders.map((p) => ({ ...p, position: "Holder" })), ...waiting.map((p, i) => ({ ...p, position: i ? `Waiting, no. ${i + 1}` : "Next" }))]
    if (!table.isConnected) fill(body, summary, table)
    table.hidden = !places
    fill(summary, !places ? "This znode has no lock holders or waiters." : places > all.length ? `Showing the first ${all.length} of ${count(places)} queue entries.` : `${holders.length} holding, ${waiting.length} waiting.`)
    reconcile(rows, all, (p) => p.fencing_token + p.path, (p) => updateRow(labelled(columns, row(p)), p), updateRow)
  })
}
