// The tree widget: a virtual list of any length, of which only the visible rows are in the document.

import { h } from "../widgets/dom.js"
import { FlatTree, OPEN_MAX } from "./flat-tree.js"
import { isBelow, visiblePath } from "../connection/path.js"
import { FLASH, isExpandable, ROW, SELECT_MAX, TreeRow } from "./tree-row.js"
import { plural } from "../widgets/format.js"

const OVERSCAN = 10 // rows rendered above and below the viewport
const HEIGHT_MAX = 8e6 // px; browsers cannot draw much taller elements, so longer lists scroll faster
const TYPE_AHEAD_MS = 700 // ms within which keystrokes form one type-ahead word
const LEVEL_MAX = 50 // the maximum number of directories that * expands

/** The callbacks of the tree: show a znode, run a command from a key or a click, a directory was expanded or collapsed,
 * and the cursor was positioned.
 * @typedef {{show: (path: string) => void, command: (key: string, path: string) => void, expansionChanged: () => void, cursorMoved: (at: number, of: number, row?: Row) => void}} TreeCallbacks
 * @typedef {import("./flat-tree.js").Item} Item */

/** Returns the name of a key with its modifier, such as "Ctrl+Enter". @param {KeyboardEvent} e */
export function chordOf(e) {
  if (e.altKey) return "Alt+" + e.code // on a Mac, Alt changes the typed character
  return (e.ctrlKey || e.metaKey ? "Ctrl+" : "") + e.key
}

/** The commands whose keys also work outside the tree. @type {Record<string, string | undefined>} */
export const viewCommands = { "Alt+KeyN": "n", "Ctrl+Enter": "e" }

export class Tree {
  /** @param {App} app @param {TreeCallbacks} callbacks */
  constructor(app, callbacks) {
    this.app = app
    this.callbacks = callbacks
    this.flat = new FlatTree(app.store)
    this.space = h("div", { class: "space" })
    const clicked = (/** @type {MouseEvent} */ e) => this.onClick(e)
    this.element = h("div", { role: "tree", class: "tree", tabindex: 0, "aria-label": "Znodes", "aria-multiselectable": "true", onscroll: () => this.onScroll(),
      onkeydown: (/** @type {KeyboardEvent} */ e) => this.onKey(e), onclick: clicked, oncontextmenu: clicked, onmousedown: (/** @type {MouseEvent} */ e) => this.onMouseDown(e),
      onwheel: () => (this.target = "") }, this.space)
    /** @type {Map<string, TreeRow>} */
    this.rows = new Map()
    /** The row that receives keyboard commands. Its path is "" until its page is loaded. */
    this.cursor = { path: "/", at: 0 }
    this.pressed = /** @type {Element | null} */ (null) // the row on which a mouse button last went down
    this.shown = ""
    this.target = "" // a path to move to as soon as its position is known
    this.first = { path: "", at: 0 } // the top row, which stays in place when rows are inserted above it
    this.offset = 0 // px of content above the viewport
    this.top = 0 // the position of the scrollbar
    this.typed = { word: "", at: 0 }
    this.frame = 0
    this.fading = 0
    const sized = new ResizeObserver(() => this.draw())
    sized.observe(this.element)
    this.cleanups = [app.store.listen(() => this.draw()), app.selection.listen(() => this.draw()), () => sized.disconnect()]
  }

  close() {
    this.cleanups.forEach((stop) => stop())
    clearTimeout(this.fading)
    cancelAnimationFrame(this.frame)
    this.flat.close()
    this.app.store.setVisible([])
  }

  draw() {
    this.frame ||= requestAnimationFrame(() => this.paint())
  }

  /** Paints a pending change now. Until then, the index of a row or of the cursor may belong to another znode. */
  flush() {
    if (this.frame) this.paint()
  }

  /** Renders the visible rows. */
  paint() {
    cancelAnimationFrame(this.frame)
    this.frame = 0
    const { flat, element, space } = this
    flat.measure()
    this.restorePosition()
    const n = flat.length
    const view = element.clientHeight
    const height = Math.min(n * ROW, HEIGHT_MAX) + "px"
    if (space.style.height !== height) space.style.height = height
    this.offset = Math.max(0, Math.min(this.offset, n * ROW - view))
    const top = this.offset / this.ratio()
    if (Math.abs(element.scrollTop - top) >= 1) element.scrollTop = top
    this.top = this.ratio() === 1 ? this.offset : element.scrollTop
    const from = Math.floor(this.offset / ROW)
    const first = Math.max(0, from - OVERSCAN)
    const last = Math.min(n, Math.ceil((this.offset + view) / ROW) + OVERSCAN)
    const at = this.cursor.at
    /** @type {Map<number, Item>} */
    const items = new Map()
    if (at < first) items.set(at, flat.at(at))
    for (let i = first; i < last; i++) items.set(i, flat.at(i))
    if (at >= last) items.set(at, flat.at(at))
    this.first = { path: items.get(from)?.path || "", at: from }
    this.render(items)
    this.callbacks.cursorMoved(at, n, items.get(at)?.row)
    this.app.store.setVisible([this.shown, ...[...items.values()].map((item) => item.path)].filter(Boolean))
  }

  /** @param {Map<number, Item>} items */
  render(items) {
    const keys = new Set([...items.values()].map((item) => item.key))
    const spare = []
    for (const r of this.rows.values()) {
      if (keys.has(r.key)) continue
      this.rows.delete(r.key)
      // If the pressed row were recycled, its click would reach another znode.
      if (r.element === this.pressed) r.element.remove()
      else spare.push(r)
    }
    /** The names of the rendered rows, by directory. @type {Record<string, string[]>} */
    const names = {}
    for (const { dir, row } of items.values()) if (row) (names[dir] ||= []).push(visiblePath(row.name))
    let fading = false
    let after = null
    for (const [i, item] of [...items].reverse()) {
      const r = this.rows.get(item.key) || spare.pop() || new TreeRow()
      const active = i === this.cursor.at
      const by = this.app.store.directory(item.dir)?.sort.by
      if (r.patch(item, { marked: this.app.selection.has(item.path), shown: item.path === this.shown, active, now: performance.now(), siblings: names[item.dir], by })) fading = true
      this.rows.set(item.key, r)
      r.at = i
      r.move(i * ROW - this.offset + this.top)
      if (!r.element.isConnected || r.element.nextSibling !== after) this.space.insertBefore(r.element, after)
      after = r.element
      if (active && this.active() !== r.element) this.element.setAttribute("aria-activedescendant", r.element.id)
    }
    spare.forEach((r) => r.element.remove())
    clearTimeout(this.fading)
    if (fading) this.fading = window.setTimeout(() => this.draw(), FLASH)
  }

  /** Returns the element of the cursor's row. */
  active() {
    return document.getElementById(this.element.getAttribute("aria-activedescendant") || "")
  }

  /** Locates the cursor and the top row again after rows were added or removed. */
  restorePosition() {
    const { flat, cursor, first } = this
    const target = this.target ? flat.find(this.target) : -1
    if (target >= 0) {
      cursor.path = this.target
      this.target = first.path = ""
      this.scrollToRow(target)
    }
    const was = first.path ? flat.find(first.path) : -1
    if (was >= 0) this.offset += (was - first.at) * ROW
    // If the cursor's row was removed, the next row takes its place.
    const at = cursor.path ? flat.find(cursor.path) : -1
    cursor.at = Math.max(0, Math.min(at < 0 ? cursor.at : at, flat.length - 1))
    if (at < 0) cursor.path = flat.at(cursor.at).path || cursor.path
  }

  /** Scrolls a row into view. @param {number} i */
  scrollToRow(i) {
    this.offset = Math.max((i + 1) * ROW - this.element.clientHeight, Math.min(i * ROW, this.offset))
  }

  /** Returns the pixels of content per pixel of scrolling. */
  ratio() {
    const view = this.element.clientHeight
    return Math.max(1, (this.flat.length * ROW - view) / (HEIGHT_MAX - view))
  }

  onScroll() {
    const top = this.element.scrollTop
    const by = top - this.top
    if (Math.abs(by) < 1) return
    // If the list is too tall to scroll one to one, a small step moves by its own size and a large step jumps
    // proportionally.
    this.offset = this.ratio() > 1 && Math.abs(by) < 2 * this.element.clientHeight ? this.offset + by : top * this.ratio()
    this.resort()
    this.paint()
  }

  /** Forgets the top row, because the order of the rows is changing. */
  resort() {
    this.first.path = ""
    this.draw()
  }

  /** Expands directories, which must be listed ancestors first. @param {string[]} paths */
  open(paths) {
    if (!paths.every((p) => this.flat.open(p))) this.app.shell.toast(`Only ${OPEN_MAX} znodes can be expanded at once. Collapse some of them.`)
    this.draw()
    this.callbacks.expansionChanged()
  }

  /** @param {string} path */
  collapse(path) {
    this.flat.collapse(path)
    if (isBelow(this.cursor.path, path)) this.cursor.path = path
    this.draw()
    this.callbacks.expansionChanged()
  }

  /** Moves to a znode as soon as its position is known. @param {string} path */
  reveal(path) {
    this.target = path
    this.draw()
  }

  /** @param {number} at @param {boolean} [mark] */
  go(at, mark) {
    const { selection } = this.app
    const to = Math.max(0, Math.min(at, this.flat.length - 1))
    const path = this.flat.at(to).path
    if (mark && to !== this.cursor.at) {
      // Moving back onto a marked row shrinks the selection.
      if (selection.has(path)) this.mark(this.cursor.path)
      else for (const p of [this.cursor.path, path]) if (!selection.has(p)) this.mark(p)
    }
    this.target = this.first.path = this.typed.word = ""
    this.cursor = { path, at: to }
    this.scrollToRow(to)
    this.paint()
  }

  /** @param {string} path */
  mark(path) {
    const { selection, shell } = this.app
    if (!path) return
    if (!selection.has(path) && selection.list().length >= SELECT_MAX) shell.toast(`Only ${SELECT_MAX} znodes can be marked at once.`)
    selection.toggle(path)
    shell.announce(`${plural(selection.list().length, "znode")} marked`)
  }

  /** Expands or collapses a row. @param {Item} item */
  toggle(item) {
    if (!item.open && isExpandable(item)) this.open([item.path])
    else if (item.open && item.dir) this.collapse(item.path)
  }

  /** Shows the znode of a row, or retries loading its directory. @param {Item} item */
  enter(item) {
    if (item.note) this.app.store.refresh(item.dir)
    else if (item.path) this.callbacks.show(item.path)
  }

  /** @param {KeyboardEvent} e */
  onKey(e) {
    if (e.target !== this.element) return
    this.flush()
    const key = chordOf(e)
    if (this.target && viewCommands[key]) return // the cursor has not reached the shown znode, so the view acts on that
    const at = this.cursor.at
    const item = this.flat.at(at)
    const page = Math.max(1, Math.floor(this.element.clientHeight / ROW) - 1)
    const step = { ArrowDown: 1, ArrowUp: -1, PageDown: page, PageUp: -page, Home: -at, End: this.flat.length }[key]
    const typing = this.typed.word && e.timeStamp - this.typed.at < TYPE_AHEAD_MS
    const command = { Delete: key, ContextMenu: "menu", F10: e.shiftKey ? "menu" : "", F2: "m", "/": key, ...viewCommands }[key]
    if (step !== undefined) this.go(at + step, e.shiftKey)
    else if (key === "ArrowRight") item.open ? this.flat.at(at + 1).dir === item.path && this.go(at + 1) : this.toggle(item)
    else if (key === "ArrowLeft") item.open && item.dir ? this.collapse(item.path) : item.dir && this.go(this.flat.find(item.dir))
    else if (key === "Enter") this.enter(item)
    else if (key === " " && !typing) this.mark(item.path)
    else if (key === "*") this.expandChildren(item.dir || "/")
    else if (command) item.path && this.callbacks.command(command, item.path)
    else if (key.length === 1 && key !== "?") this.type((typing ? this.typed.word : "") + key.toLowerCase(), e.timeStamp)
    else return
    e.preventDefault()
  }

  /** Expands the loaded children of a directory. @param {string} dir */
  expandChildren(dir) {
    const rows = [...(this.app.store.directory(dir)?.loadedRows() || [])].filter((r) => r.stat.num_children)
    this.open(rows.slice(0, LEVEL_MAX).map((r) => r.path))
    if (rows.length > LEVEL_MAX) this.app.shell.toast(`Only the first ${LEVEL_MAX} znodes were expanded.`)
  }

  /** Moves to the next loaded row whose name starts with the word. @param {string} word @param {number} at */
  type(word, at) {
    const from = this.cursor.at + (word.length > 1 ? 0 : 1)
    const n = this.flat.length
    let best = n
    for (const dir of this.flat.paths()) {
      for (const row of this.app.store.directory(dir)?.loadedRows() || []) {
        const i = row.name.toLowerCase().startsWith(word) ? this.flat.find(row.path) : -1
        if (i >= 0) best = Math.min(best, (i - from + n) % n)
      }
    }
    if (best < n) this.go((from + best) % n)
    this.typed = { word, at }
  }

  /** Keeps the focus on the tree itself, because rows are recycled. @param {MouseEvent} e */
  onMouseDown(e) {
    this.pressed = /** @type {Element} */ (e.target).closest(".trow")
    this.target = ""
    if (e.target === this.element || /** @type {Element} */ (e.target).closest("a")) return
    e.preventDefault()
    this.element.focus({ preventScroll: true })
  }

  /** Handles a click or a context menu request on a row. @param {MouseEvent} e */
  onClick(e) {
    const on = (/** @type {string} */ what) => /** @type {Element} */ (e.target).closest(what)
    const row = [...this.rows.values()].find((r) => r.element === on(".trow"))
    if (!row || on("a")) return
    const { key } = row
    this.flush()
    if (this.rows.get(key) !== row) return
    const item = this.flat.at(row.at)
    const was = this.cursor.at
    this.go(row.at)
    if (on(".more") || e.type === "contextmenu") {
      e.preventDefault()
      if (item.path) this.callbacks.command("menu", item.path)
    } else if (on(".twisty") || e.detail === 2) this.toggle(item)
    else if (e.shiftKey) {
      const from = Math.min(was, row.at)
      for (let i = from; i <= Math.max(was, row.at) && i < from + SELECT_MAX; i++) {
        const { path } = this.flat.at(i)
        if (!this.app.selection.has(path)) this.mark(path)
      }
    } else if (e.ctrlKey || e.metaKey) this.mark(item.path)
    else this.enter(item)
  }
}
