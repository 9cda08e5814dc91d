// The table below a directory's data that shows its first children with their values, owners and modification times.

import { bytesOf } from "../../connection/api.js"
import { fill, h } from "../../widgets/dom.js"
import { count, plural, size } from "../../widgets/format.js"
import { showName } from "../../widgets/helpers.js"
import { cell, quiet, tableHead } from "../../widgets/listing.js"
import { join, parent, visible } from "../../connection/path.js"
import { reconcile } from "../../widgets/poll.js"
import { errorMessage } from "../../connection/problems.js"
import { link } from "../../shell/route.js"
import { age } from "./stat.js"
import { textOf } from "../../widgets/data/text.js"

export const MAX_CHILDREN = 50
export const MAX_VALUE_BYTES = 16 << 10 // larger values are not fetched, and only their size is shown
const PREVIEW_LENGTH = 160 // characters
const MIN_PREVIEW_LENGTH = 24 // characters of a value that long names must leave visible
const READ_INTERVAL = 500 // minimum ms between two reads
const RETRY_MS = 3000

const columns = ["Name", "Value", "Owner", "Modified"]

/** A child with a preview of its data, which is "" if the data is empty, binary or large.
 * @typedef {Znode & {name: string, preview?: string}} Child */

/** @param {Znode} z */
function previewOf(z) {
  const text = [...(textOf(bytesOf(z)) || "").replace(/\s+/g, " ").trim()]
  return text.slice(0, PREVIEW_LENGTH).join("") + (text.length > PREVIEW_LENGTH ? "…" : "")
}

/** Lists the first children of a znode with previews. Data is fetched only for small children that changed since the
 * previous listing, with one request for each run of adjacent ones.
 * @param {App["api"]} api @param {string} path @param {Child[]} previous
 * @returns {Promise<{children: Child[], total: number, unreadable: number, zxid: number}>} */
export async function listChildren(api, path, previous) {
  const response = await api.request("GET", api.url("/v1/children", path, { limit: MAX_CHILDREN, include: "stat" }))
  const listing = await response.json(), children = /** @type {Child[]} */ (listing.children)
  const known = new Map(previous.map((c) => [c.name, c]))
  const runs = /** @type {{after?: string, limit: number}[]} */ ([])
  children.forEach((c, i) => {
    const old = known.get(c.name)
    if (!c.stat.data_length || c.stat.data_length > MAX_VALUE_BYTES) c.preview = ""
    else if (old?.stat.mzxid === c.stat.mzxid && old.stat.mtime === c.stat.mtime) c.preview = old.preview // zxids repeat after a wipe
    if (c.preview !== undefined) return
    if (i > 0 && children[i - 1].preview === undefined) runs[runs.length - 1].limit++
    else runs.push({ after: children[i - 1]?.name, limit: 1 })
  })
  const pages = await Promise.all(runs.map((run) => api.get("/v1/children", path, { query: { ...run, include: "stat,data" } })))
  const fetched = new Map(pages.flatMap((page) => page.children).map((c) => [c.name, { ...c, data: undefined, preview: previewOf(c) }]))
  return { children: children.map((c) => fetched.get(c.name) || c), total: listing.stat.num_children, unreadable: listing.left_out || 0, zxid: response.zxid }
}

/** Fills the cells that can change while a child exists. @param {HTMLElement} row @param {Child} child */
function updateRow(row, { preview, stat }) {
  const version = [stat.mzxid, stat.mtime, stat.num_children, preview].join()
  if (row.dataset.version === version) return row
  row.dataset.version = version
  const summary = [!preview && stat.data_length && size(stat.data_length), stat.num_children && plural(stat.num_children, "child", "children")].filter(Boolean).join(", ")
  fill(row.children[1], h("div", { class: "preview" }, preview && h("bdi", { class: "mono" }, visible(preview)), " ", h("small", null, summary || (!preview && "empty"))))
  fill(row.children[3], age(stat.mtime))
  return row
}

/** Creates the table and keeps it up to date until close is called.
 * @param {App} app @param {string} path @param {(children: Child[]) => void} onRead */
export function childrenTable(app, path, onRead) {
  const rows = h("tbody"), note = quiet("Loading…")
  const table = h("table", { "aria-label": "Children", hidden: true }, tableHead(columns), rows)
  const element = h("div", { class: "children" }, h("h3", null, "Children"), h("div", { class: "scroll" }, table), note)
  let children = /** @type {Child[]} */ ([]), timer = 0, busy = false, dirty = false, closed = false

  /** @param {Child} c */
  function createRow(c) {
    const child = join(path, c.name), owner = c.stat.ephemeral_owner
    const name = h("a", { class: "mono", href: link("tree", child), onclick: (/** @type {MouseEvent} */ e) => {
      if (e.ctrlKey || e.metaKey || e.shiftKey) return
      e.preventDefault()
      app.route.go(link("tree", child, app.route.address.query)) // keeps the expanded directories and the sort order
    } })
    return updateRow(h("tr", null, h("th", { scope: "row" }, name), cell(), cell(owner && h("a", { href: link("sessions", owner) }, owner)), cell()), c)
  }
  /** Gives the names all the width that the values do not need. */
  function fitColumns() {
    const names = children.map((c) => visible(c.name))
    rows.querySelectorAll("th > a").forEach((a, i) => showName(a, children[i].name, names))
    const longest = Math.max(0, ...[...rows.querySelectorAll(".preview")].map((e) => e.textContent?.length || 0))
    table.style.setProperty("--value-length", String(Math.min(longest, MIN_PREVIEW_LENGTH)))
    table.classList.toggle("unowned", !children.some((c) => c.stat.ephemeral_owner))
  }
  async function read() {
    busy = true
    dirty = false
    let delay = READ_INTERVAL
    try {
      const result = await listChildren(app.api, path, children)
      if (closed) return
      children = result.children
      app.live.subscribe("children", { paths: children.map((c) => join(path, c.name)), since: result.zxid })
      reconcile(rows, children, (c) => `${c.stat.czxid} ${c.stat.ctime} ${c.name}`, createRow, updateRow)
      fitColumns()
      onRead(children)
      table.hidden = !children.length
      const more = result.total > children.length + result.unreadable
      fill(note, more && `Showing the first ${children.length} of ${count(result.total)} children by name. The tree lists all of them. `,
        result.unreadable > 0 && `${plural(result.unreadable, "child is", "children are")} not shown because you have no read permission.`)
    } catch (err) {
      fill(note, `The children could not be read. ${errorMessage(err)}`)
      dirty = true
      delay = RETRY_MS
    }
    if (!closed) timer = window.setTimeout(() => { busy = false; if (dirty) void read() }, delay)
  }
  const unlisten = app.live.listen((m) => {
    if (m.kind === "state" || (m.kind === "events" && !m.events.some((e) => e.path === path || parent(e.path) === path))) return
    if (busy) dirty = true
    else void read()
  })
  void read()
  return {
    element,
    close() {
      closed = true
      clearTimeout(timer)
      unlisten()
      app.live.subscribe("children", null)
      element.remove()
    },
  }
}
