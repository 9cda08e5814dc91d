// Tables for the server's paginated lists, and helpers for their cells.

import { h, fill, freshId } from "./dom.js"
import { input, shortened, shown } from "./act.js"
import { meant, mistake } from "./path.js"
import { link } from "./route.js"
import { at, many } from "./time.js"
import { keep, poll } from "./poll.js"

// Rows per page.
export const PAGE = 200
// The polling interval in ms.
export const EVERY = 5000

/** @param {...any} words */
export const quiet = (...words) => h("p", { class: "quiet" }, words)

/** @param {string} path */
export const toZnode = (path) => h("a", { href: link("tree", path) }, shown(path))

/** Links to a znode, with the text shortened to one line. @param {string} path @param {string} [text] */
export const toShort = (path, text = path) => h("a", { class: "mono", href: link("tree", path) }, shortened(text))

/** @param {...any} content */
export const cell = (...content) => h("td", null, content)

/** Creates a table header. @param {string[]} columns */
export const head = (columns) => h("thead", null, h("tr", null, columns.map((c) => h("th", { scope: "col" }, c))))

/** Labels each cell with its column name, which is shown when the cells are stacked on a narrow screen.
 * @param {string[]} columns @param {HTMLElement} row */
export function labelled(columns, row) {
  columns.forEach((name, i) => row.children[i].setAttribute("data-label", name))
  return row
}

/** Creates a form for entering a path.
 * @param {string} label
 * @param {string} name the label of the submit button
 * @param {(path: string) => void} go @param {...any} more */
export function askPath(label, name, go, ...more) {
  const field = input("", { placeholder: "/", id: freshId("path") })
  const wrong = h("p", { class: "trouble", role: "alert" })
  const element = h("form", { class: "row", onsubmit: (/** @type {Event} */ e) => {
    e.preventDefault()
    field.value = meant(field.value) || field.value
    const bad = field.value && mistake(field.value)
    fill(wrong, bad)
    if (!bad) go(field.value)
  } }, h("label", { for: field.id }, label), field, h("button", null, name), more, wrong)
  return { field, element }
}

/** Creates a paginated table that refreshes itself. @param {App} app @param {Listed} l */
export function listing(app, l) {
  const asOf = quiet()
  const rows = h("tbody")
  const table = h("table", { class: l.wide && "wide", "aria-label": l.label }, head(l.columns), rows)
  const pages = h("p", { class: "row" })
  const { element, now } = poll(EVERY, async () => (await app.api.ask("GET", l.url())).json(), (got, body) => {
    const list = l.rows(got)
    const after = l.after()
    if (!table.isConnected) fill(body, table, pages)
    keep(rows, list, l.key, (r) => labelled(l.columns, l.make(r)), l.renew)
    table.hidden = !list.length
    fill(asOf, `${list.length ? many(list.length, ...l.noun) : `No ${l.noun[1]}`}${after || got.next ? " on this page" : ""}, as of ${at(Date.now())}.`)
    fill(pages, after && h("a", { href: l.link() }, "First page"), got.next && h("a", { href: l.link(got.next) }, "Next page"))
  }, (_, body) => l.stale?.(body))
  element.prepend(h("div", { class: "row" }, asOf, h("button", { type: "button", class: "small push", onclick: now }, "Refresh")))
  return { element, now }
}
