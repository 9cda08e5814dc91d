// The live outline below a directory's data, which shows its descendants with their values.

import { base, escape, isBelow, parent, visibleName } from "../../connection/path.js"
import { errorMessage } from "../../connection/problems.js"
import { link } from "../../shell/route.js"
import { fill, h } from "../../widgets/dom.js"
import { count, plural } from "../../widgets/format.js"
import { showName } from "../../widgets/helpers.js"
import { quiet, tableHead } from "../../widgets/listing.js"
import { reconcile } from "../../widgets/poll.js"
import { InlineValue } from "../editor/inline-value.js"
import { listZnodes, MAX_CHILDREN } from "./children.js"
import { age } from "./stat.js"

const READ_INTERVAL = 500 // minimum ms between two reads
const RETRY_MS = 3000
const LARGE_MS = 30000 // how long a subtree that was too large is assumed to remain so
const MAX_WATCHED_BYTES = 4 << 10 // of the stream's URL; proxies commonly accept 8 KiB
const MAX_INDENT = 8 // levels
const INDENT_LENGTH = 2.5 // characters per level, as in style.css
const MIN_PREVIEW_LENGTH = 24 // characters of a value that long names must leave visible
const FIRST_ROWS = 30 // drawn at once; the rows below the window follow in the next frame

/** @typedef {import("./children.js").Listing} Listing */

/** Chooses the paths to watch. A recursive watch makes the whole shared stream recursive, so it is the last resort.
 * @param {string} path @param {Listing} listing @returns {Subscription} */
export function subscriptionFor(path, { znodes }) {
  const paths = znodes.map((z) => z.path)
  const fits = paths.length <= MAX_CHILDREN || paths.map(escape).join("&path=").length <= MAX_WATCHED_BYTES
  return fits ? { paths } : { paths: [path], recursive: true }
}

class OutlineRow {
  /** @param {Outline} outline @param {string} path */
  constructor(outline, path) {
    this.path = path
    this.depth = Math.min(path.slice(outline.path.length + 1).split("/").length - 1, MAX_INDENT)
    this.value = new InlineValue(outline.app, path, () => outline.onEditClosed())
    this.name = h("a", { class: "mono", href: link("tree", path) })
    this.remark = h("small")
    this.modified = h("td")
    this.element = h("tr", null, h("th", { scope: "row" }, this.name), h("td", null, this.value.element, this.remark), this.modified)
    this.element.style.setProperty("--depth", String(this.depth))
    // The inputs from which the row and its name were last rendered.
    this.renderKey = this.siblingsKey = ""
  }

  /** @param {Znode} znode @param {number} epoch @param {boolean} nested whether its children have rows */
  show(znode, epoch, nested) {
    const { mtime, num_children: children, data_length: bytes, ephemeral_owner: owner } = znode.stat
    const heading = children > 0 && !bytes && !this.value.editing
    this.value.show(heading ? null : znode, epoch)
    const key = [mtime, children, owner, nested].join()
    if (key === this.renderKey) return
    this.renderKey = key
    this.element.classList.toggle("directory", children > 0)
    fill(this.remark, children > 0 && !nested && plural(children, "child", "children"),
      !!owner && h("a", { href: link("sessions", owner), title: "The session that owns this ephemeral znode" }, owner))
    fill(this.modified, age(mtime))
  }
}

/** The outline keeps itself up to date until close is called. */
export class Outline {
  /** @param {App} app @param {string} path @param {(children: Znode[]) => void} onRead @param {() => void} onEditClosed */
  constructor(app, path, onRead, onEditClosed) {
    this.app = app
    this.path = path
    this.onRead = onRead
    this.onEditClosed = () => {
      this.draw()
      onEditClosed()
    }
    this.listing = /** @type {Listing} */ ({ znodes: [], nested: false, more: 0, unreadable: 0, zxid: 0 })
    this.epoch = app.api.epoch // of the listing
    this.rows = /** @type {OutlineRow[]} */ ([])
    this.largeUntil = 0
    this.subscriptionKey = ""
    this.timer = 0
    // busy is set during a read and the pause after it. dirty means that another read must follow.
    this.busy = this.dirty = this.closed = false
    this.body = h("tbody", { onclick: (/** @type {MouseEvent} */ e) => this.onClick(e), onkeydown: (/** @type {KeyboardEvent} */ e) => this.onKey(e) })
    this.table = h("table", { "aria-label": "Children", hidden: true }, tableHead(["Name", "Value", "Modified"]), this.body)
    this.note = quiet("Loading…")
    this.element = h("div", { class: "children" }, this.table, this.note)
    this.redraw = () => this.draw()
    addEventListener("holt-readonly", this.redraw)
    this.unlisten = app.live.listen((m) => {
      if (m.kind === "state" || (m.kind === "events" && !m.events.some((e) => this.shows(e.path)))) return
      if (this.busy) this.dirty = true
      else void this.read()
    })
    void this.read()
  }

  /** Reports whether a change at a path can affect the rows. @param {string} path */
  shows(path) {
    return Date.now() < this.largeUntil ? [path, parent(path)].includes(this.path) : isBelow(path, this.path)
  }

  /** Reports whether a value is being edited. */
  typing() {
    return this.rows.some((row) => row.value.editing)
  }

  /** Opens the znode whose name or long value was clicked. @param {MouseEvent} e */
  onClick(e) {
    const target = /** @type {Element} */ (e.target).closest("th a, div.preview")
    const row = this.rows.find((r) => r.element.contains(target))
    if (!row || e.ctrlKey || e.metaKey || e.shiftKey || (target !== row.name && !getSelection()?.isCollapsed)) return
    e.preventDefault()
    this.app.route.go(link("tree", row.path, this.app.route.address.query)) // keeps the expanded directories and the sort order
  }

  /** Moves the focus within a column. @param {KeyboardEvent} e */
  onKey(e) {
    const step = { ArrowDown: 1, ArrowUp: -1 }[e.key]
    const target = /** @type {HTMLElement} */ (e.target)
    const selector = ["th a", "button.preview"].find((s) => target.matches(s))
    if (!step || !selector) return
    e.preventDefault()
    const column = /** @type {HTMLElement[]} */ ([...this.body.querySelectorAll(selector)])
    column[column.indexOf(target) + step]?.focus()
  }

  async read() {
    const { api } = this.app
    const { epoch } = api
    const mayBeSmall = Date.now() >= this.largeUntil
    this.busy = true
    this.dirty = false
    let delay = READ_INTERVAL
    try {
      const listing = await listZnodes(api, this.path, this.listing.znodes, mayBeSmall)
      if (this.closed) return
      if (listing.nested) this.largeUntil = 0
      else if (mayBeSmall) this.largeUntil = Date.now() + LARGE_MS
      this.show(listing, epoch)
    } catch (err) {
      fill(this.note, `The children could not be read. ${errorMessage(err)}`)
      this.dirty = true
      delay = RETRY_MS
    }
    if (this.closed) return
    this.timer = window.setTimeout(() => {
      this.busy = false
      if (this.dirty) void this.read()
    }, delay)
  }

  /** @param {Listing} listing @param {number} epoch */
  show(listing, epoch) {
    const { znodes, more, unreadable, zxid } = listing
    this.listing = listing
    this.epoch = epoch
    const subscription = subscriptionFor(this.path, listing), key = JSON.stringify(subscription)
    if (key !== this.subscriptionKey) this.app.live.subscribe("outline", { ...subscription, since: zxid })
    this.subscriptionKey = key
    if (this.rows.length || znodes.length <= MAX_CHILDREN) this.draw()
    else {
      this.draw(FIRST_ROWS)
      requestAnimationFrame(() => setTimeout(this.redraw))
    }
    this.onRead(znodes.filter((z) => parent(z.path) === this.path))
    fill(this.note, more > 0 && `Showing the first ${znodes.length} of ${count(znodes.length + unreadable + more)} children by name. The tree lists all of them. `,
      unreadable > 0 && `${plural(unreadable, "znode is", "znodes are")} not shown because you have no read permission.`)
  }

  /** Makes the rows match the listing. @param {number} [limit] the number of rows to draw */
  draw(limit) {
    if (this.closed) return
    const { znodes, nested } = this.listing
    const unlisted = new Map(this.rows.map((row) => [row.path, row]))
    const rows = znodes.slice(0, limit).map((znode) => {
      const row = unlisted.get(znode.path) || new OutlineRow(this, znode.path)
      unlisted.delete(znode.path)
      row.show(znode, this.epoch, nested)
      return row
    })
    // A row that is being edited stays after its predecessor, because moving its element would lose the focus.
    for (const row of unlisted.values()) {
      if (!row.value.editing) continue
      const earlier = new Set(this.rows.slice(0, this.rows.indexOf(row)))
      rows.splice(rows.findLastIndex((r) => earlier.has(r)) + 1, 0, row)
      row.value.show(null, this.epoch)
    }
    this.rows = rows
    this.drawNames()
    reconcile(this.body, rows, (row) => row.path, (row) => row.element)
    this.table.hidden = !rows.length
  }

  /** Draws the names, and gives them the width that the values do not need. */
  drawNames() {
    const families = /** @type {Map<string, OutlineRow[]>} */ (new Map())
    for (const row of this.rows) {
      const family = families.get(parent(row.path)) || []
      family.push(row)
      families.set(parent(row.path), family)
    }
    let nameLength = 0
    for (const family of families.values()) {
      const names = family.map((row) => visibleName(base(row.path))), key = names.join("/")
      family.forEach((row, i) => {
        // Names are sorted, so the most similar ones are nearby.
        if (row.siblingsKey !== key) showName(row.name, base(row.path), names.slice(Math.max(0, i - MAX_CHILDREN / 2), i + MAX_CHILDREN / 2))
        row.siblingsKey = key
        nameLength = Math.max(nameLength, names[i].length + row.depth * INDENT_LENGTH)
      })
    }
    const valueLength = Math.max(0, ...this.listing.znodes.map(({ stat }) => (stat.ephemeral_owner ? MIN_PREVIEW_LENGTH : stat.data_length)))
    this.table.style.setProperty("--name-length", String(nameLength))
    this.table.style.setProperty("--value-length", String(Math.min(valueLength, MIN_PREVIEW_LENGTH)))
    this.table.classList.toggle("long-names", nameLength > MIN_PREVIEW_LENGTH)
  }

  close() {
    this.closed = true
    clearTimeout(this.timer)
    this.unlisten()
    removeEventListener("holt-readonly", this.redraw)
    for (const row of this.rows) row.value.stop()
    this.app.live.subscribe("outline", null)
    this.element.remove()
  }
}
