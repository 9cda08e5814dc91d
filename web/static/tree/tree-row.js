// Renders one row of the tree, and tracks the marked rows.

import { elidedName } from "../widgets/helpers.js"
import { fill, h, patch, uniqueId } from "../widgets/dom.js"
import { sequence } from "../connection/path.js"
import { errorMessage } from "../connection/problems.js"
import { link } from "../shell/route.js"
import { shortTime, count, size, duration } from "../widgets/format.js"
import { icon } from "../widgets/icons.js"

export const ROW = 28 // the row height in px, as in style.css
export const FLASH = 2500 // ms for which a change is highlighted
export const SELECT_MAX = 1000 // the maximum number of marked znodes
const MAX_INDENT = 14 // deeper levels are not indented any further

/** @returns {ZnodeSelection} */
export function makeSelection() {
  /** @type {Set<string>} */
  const marked = new Set()
  /** @type {Set<() => void>} */
  const listeners = new Set()
  const notify = () => listeners.forEach((fn) => fn())
  return {
    list: () => [...marked],
    has: (path) => marked.has(path),
    toggle(path) {
      if (!marked.delete(path) && path !== "/" && marked.size < SELECT_MAX) marked.add(path)
      notify()
    },
    clear() {
      marked.clear()
      notify()
    },
    listen(fn) {
      listeners.add(fn)
      return () => listeners.delete(fn)
    },
  }
}

/** Reports whether a row can be expanded. An unreadable znode may have readable descendants.
 * @param {import("./flat-tree.js").Item} item */
export const isExpandable = (item) => item.open || !!item.row?.stat.num_children || !!item.row?.unreadable

/** Creates a one-letter mark. Its tooltip and its accessible name are the description.
 * @param {string} letter @param {string} description @param {string} [href] */
const mark = (letter, description, href) => h(href ? "a" : "span", { class: "mark", title: description, href, tabindex: href && -1, "data-letter": letter },
  h("span", { class: "sr-only" }, description))

/** Returns the marks of a znode. A sequential one needs none, because its name shows the number. @param {Row} row */
const marks = ({ mode, name, stat: { ephemeral_owner: owner }, ttl_ms, unreadable }) => [
  owner ? mark("E", `ephemeral, owner ${owner}`, link("sessions", owner)) : sequence(name) >= 0 && h("span", { class: "sr-only" }, "sequential"),
  unreadable && h("span", { class: "badge" }, "no access"),
  mode.endsWith("ttl") && mark("T", "TTL " + duration(ttl_ms)),
  mode === "container" && mark("C", mode),
]

/** Formatters for the sort keys that a row does not show otherwise.
 * @type {Partial<Record<Sort["by"], (s: Stat) => string>>} */
const values = { created: (s) => shortTime(s.ctime), modified: (s) => shortTime(s.mtime), version: (s) => `version ${count(s.version)}`, size: (s) => size(s.data_length) }

/** Sets an attribute if its value differs.
 * @param {Element} e @param {string} name
 * @param {string | number | boolean | null} value null removes the attribute */
function set(e, name, value) {
  if (value === null) e.removeAttribute(name)
  else if (e.getAttribute(name) !== String(value)) e.setAttribute(name, String(value))
}

/** @param {Node} e @param {string} text */
function write(e, text) {
  if (e.textContent !== text) e.textContent = text
}

/** The element of one row. patch touches only the parts that changed. */
export class TreeRow {
  constructor() {
    const part = (/** @type {string} */ cls, hidden = false) => h("span", { class: cls, "aria-hidden": hidden && "true" })
    this.twisty = part("twisty", true)
    this.tick = part("tick", true)
    this.name = part("name")
    this.nameKey = this.marksKey = "" // the inputs from which the name and the marks were last rendered
    this.value = part("value")
    this.childCount = part("kids")
    this.word = part("sr-only")
    this.tags = part("tags")
    this.changeLabel = part("changed")
    this.more = h("button", { type: "button", class: "bare more", tabindex: -1, "aria-hidden": "true", title: "Actions" }, icon("more"))
    this.element = h("div", { role: "treeitem", id: uniqueId("row") }, this.twisty, this.tick, this.name, " ", this.childCount, this.word, " ", this.tags, this.changeLabel, " ", this.value, this.more)
    this.key = ""
    this.at = 0 // the row index
    this.top = -1
    this.flashed = 0
    this.even = false
  }

  /** @param {number} px */
  move(px) {
    if (this.top !== px) this.element.style.top = (this.top = px) + "px"
  }

  /** Shows an item and reports whether it has a highlight that will fade.
   * @param {import("./flat-tree.js").Item} item
   * @param {{marked: boolean, shown: boolean, active: boolean, now: number, siblings: string[], by?: Sort["by"]}} state */
  patch(item, state) {
    const { row, note } = item
    const e = this.element
    const stat = row?.stat
    const n = (!row?.unreadable && stat?.num_children) || 0
    const flash = row?.flash && state.now - row.flash < FLASH ? row.flash : 0
    if (flash > this.flashed) this.even = !this.even // alternating the class restarts the animation
    this.flashed = flash
    this.key = item.key
    set(e, "class", `trow${note ? " note" : ""}${flash ? (this.even ? " flash-a" : " flash-b") : ""}`)
    set(e, "aria-level", item.level)
    set(e, "aria-posinset", item.pos)
    set(e, "aria-setsize", item.size)
    set(e, "aria-expanded", isExpandable(item) ? item.open : null)
    set(e, "aria-selected", state.marked)
    set(e, "aria-current", state.shown || null)
    set(e, "aria-busy", !row && !note || null)
    set(e, "data-active", state.active || null)
    set(e, "data-path", row ? row.path : null)
    const pad = Math.min(item.level - 1, MAX_INDENT) * 16 + 4 + "px"
    if (e.style.paddingInlineStart !== pad) e.style.paddingInlineStart = pad
    write(this.tick, state.marked ? "✓" : "")
    const nameKey = row ? [row.name, ...state.siblings].join("/") : ""
    if (!row) write(this.name, note ? noteText(note) : "…")
    else if (this.nameKey !== nameKey) patch(this.name, elidedName(row.name, state.siblings))
    this.nameKey = nameKey
    write(this.value, (stat && state.by && !row.unreadable && values[state.by]?.(stat)) || "")
    write(this.childCount, n ? count(n) : "")
    write(this.word, n ? (n > 1 ? " children" : " child") : "")
    write(this.changeLabel, flash && stat ? (stat.czxid === Math.max(stat.mzxid, stat.pzxid) ? "● new" : "● changed") : "")
    set(this.more, "hidden", row ? null : "")
    const marksKey = row ? [row.name, row.mode, row.stat.ephemeral_owner, row.ttl_ms, row.unreadable].join("/") : ""
    if (this.marksKey !== marksKey) fill(this.tags, row && marks(row))
    this.marksKey = marksKey
    return !!flash
  }
}

/** Returns the text of a directory's placeholder row. @param {Directory} d */
function noteText(d) {
  if (d.status === "gone") return "deleted"
  if (d.denied && d.status === "ready") return d.count ? "any other children are hidden" : "no permission to list children"
  return d.status === "failed" ? `${errorMessage(d.problem)} Press Enter to try again.` : "loading…"
}
