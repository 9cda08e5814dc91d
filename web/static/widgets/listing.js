// Tables for the server's paginated lists, and helpers for their cells.

import { field, fill, h, patch } from "./dom.js"
import { input, pathText, wrappedName } from "./helpers.js"
import { filterBar } from "./layout.js"
import { extractPath, pathError } from "../connection/path.js"
import { link } from "../shell/route.js"
import { localTime, plural } from "./format.js"
import { poll } from "./poll.js"
import { iconButton } from "./icons.js"

// Rows per page.
export const PAGE = 200
// The polling interval in ms.
export const POLL_MS = 5000

/** @param {...any} words */
export const quiet = (...words) => h("p", { class: "quiet" }, words)

/** @param {string} path */
export const znodeLink = (path) => h("a", { href: link("tree", path) }, pathText(path))

/** Links to a znode from a table. Only a very long text is shortened. @param {string} path @param {string} [text] */
export const shortZnodeLink = (path, text = path) => h("a", { class: "mono", href: link("tree", path) }, wrappedName(text))

/** Links to the queue of a lock. @param {string} path */
export const lockLink = (path) => h("a", { class: "mono", href: link("tree", path, { tab: "lock" }) }, wrappedName(path))

/** @param {...any} content */
export const cell = (...content) => h("td", null, content)

/** Creates a table header. @param {string[]} columns */
export const tableHead = (columns) => h("thead", null, h("tr", null, columns.map((c) => h("th", { scope: "col" }, c))))

/** Labels each cell with its column name, which is shown when the cells are stacked on a narrow screen.
 * @param {string[]} columns @param {HTMLElement} row */
export function labelled(columns, row) {
  columns.forEach((name, i) => row.children[i].setAttribute("data-label", name))
  return row
}

/** Creates a table whose cells are stacked on a narrow screen. @param {string} label @param {string[]} columns @param {HTMLElement[]} rows */
export const wideTable = (label, columns, rows) => h("table", { class: "wide", "aria-label": label }, tableHead(columns), h("tbody", null, rows.map((row) => labelled(columns, row))))

/** Creates a form for entering a path.
 * @param {string} label
 * @param {string} name the label of the submit button
 * @param {(path: string) => void} go @param {...any} more */
export function pathForm(label, name, go, ...more) {
  const path = input("", { placeholder: "/" })
  const error = h("p", { class: "error", role: "alert" })
  const element = h("form", { onsubmit: (/** @type {Event} */ e) => {
    e.preventDefault()
    path.value = extractPath(path.value) || path.value
    const bad = path.value && pathError(path.value)
    fill(error, bad)
    if (!bad) go(path.value)
  } }, filterBar(field(label, path), h("button", null, name), more), error)
  return { field: path, element }
}

/** Creates a paginated table that refreshes itself. @param {App} app @param {ListingSpec} l */
export function listing(app, l) {
  const asOf = quiet()
  const rows = h("tbody")
  const table = h("table", { class: l.wide && "wide", "aria-label": l.label }, tableHead(l.columns), rows)
  const pages = h("p", { class: "row" })
  async function read() {
    const body = await (await app.api.request("GET", l.url())).json()
    await l.complete?.(body)
    return body
  }
  const { element, now } = poll(POLL_MS, read, (result, body) => {
    const list = l.rows(result)
    const after = l.after()
    if (!table.isConnected) fill(body, table, pages)
    patch(rows, list.map((item) => {
      const row = labelled(l.columns, l.make(item))
      row.setAttribute("data-key", l.key(item))
      return row
    }))
    table.hidden = !list.length
    fill(asOf, `${list.length ? plural(list.length, ...l.noun) : `No ${l.noun[1]}`}${after || result.next ? " on this page" : ""}, as of ${localTime(Date.now())}.`)
    patch(pages, after && h("a", { href: l.link() }, "First page"), result.next && h("a", { href: l.link(result.next) }, "Next page"))
  }, (_, body) => l.stale?.(body))
  element.prepend(h("div", { class: "row as-of" }, asOf, iconButton("refresh", "Refresh", now, "bare push")))
  return { element, now }
}
