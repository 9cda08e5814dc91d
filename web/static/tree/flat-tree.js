// Presents the tree as a flat list of rows: the root, and the children of each expanded directory. The cost does not
// depend on the number of children, because a row is located by walking only the expanded directories.

import { ancestors, base, isBelow, parent } from "../connection/path.js"

export const OPEN_MAX = 200 // directories

/** The content of one row.
 * @typedef {object} Item
 * @property {string} key
 * @property {string} path "" for a note, or while the row is not loaded
 * @property {string} dir the parent directory; "" for the root
 * @property {Row} [row] the znode, if it is loaded
 * @property {number} level the depth, starting at 1
 * @property {number} pos the position among the siblings, starting at 1
 * @property {number} size the number of siblings, including this row
 * @property {boolean} open
 * @property {Directory} [note] set if the row is a placeholder for a directory whose children are unavailable */

/** An expanded directory. at is its position among its siblings, or -1 if that is not known yet.
 * @typedef {{path: string, level: number, at: number, note: number, count: number, rows: number, children: Branch[], positioned: Branch[]}} Branch */
/** @typedef {{open(path: string): void, close(path: string): void, directory(path: string): Directory | undefined}} Directories */

export class FlatTree {
  /** @param {Directories} store */
  constructor(store) {
    this.store = store
    /** @type {Map<string, Branch>} */
    this.branches = new Map()
    this.open("/")
  }

  get length() {
    return 1 + this.root.rows
  }

  get root() {
    return /** @type {Branch} */ (this.branches.get("/"))
  }

  /** Reports whether a znode is expanded. @param {string} path */
  isOpen(path) {
    return this.branches.has(path)
  }

  /** Returns the paths of the expanded directories, parents first. */
  paths() {
    return [...this.branches.keys()].sort((a, b) => a.split("/").length - b.split("/").length)
  }

  /** Expands a directory. Returns false if OPEN_MAX are already expanded. The directory is visible only if its
   * ancestors are expanded too.
   * @param {string} path */
  open(path) {
    if (this.isOpen(path)) return true
    if (this.branches.size >= OPEN_MAX) return false
    const level = path === "/" ? 1 : path.split("/").length
    this.branches.set(path, { path, level, at: -1, note: 0, count: 0, rows: 0, children: [], positioned: [] })
    this.store.open(path)
    this.linkBranches()
    return true
  }

  /** Collapses a directory and its descendants. @param {string} path */
  collapse(path) {
    for (const p of this.paths()) {
      if (p === "/" || !isBelow(p, path)) continue
      this.branches.delete(p)
      this.store.close(p)
    }
    this.linkBranches()
  }

  /** Releases all directories. */
  close() {
    for (const p of this.branches.keys()) this.store.close(p)
  }

  linkBranches() {
    for (const b of this.branches.values()) b.children = []
    for (const b of this.branches.values()) if (b.path !== "/") this.branches.get(parent(b.path))?.children.push(b)
    this.measure()
  }

  /** Updates the row counts and the positions of the expanded directories. */
  measure(b = this.root) {
    const d = this.store.directory(b.path)
    b.count = d ? d.count : 0
    b.note = d && ((d.status === "loading" && !d.count) || d.denied || d.status === "failed" || d.status === "gone") ? 1 : 0
    b.rows = b.note + b.count
    for (const k of b.children) {
      k.at = d?.count ? d.indexOf(base(k.path)) : -1
      this.measure(k)
    }
    b.positioned = b.children.filter((k) => k.at >= 0).sort((x, y) => x.at - y.at)
    for (const k of b.positioned) b.rows += k.rows
  }

  /** Returns the content of a row, and requests its page if it is not loaded. @param {number} i @returns {Item} */
  at(i) {
    if (i > 0) return this.itemIn(this.root, i - 1)
    const d = this.store.directory("/")
    const row = d?.stat ? { name: "/", path: "/", stat: d.stat, mode: /** @type {Mode} */ ("persistent"), ttl_ms: 0, zxid: d.zxid, flash: 0, unreadable: d.denied } : undefined
    return { key: "/", path: "/", dir: "", row, level: 1, pos: 1, size: 1, open: true }
  }

  /** @param {Branch} b @param {number} k @returns {Item} */
  itemIn(b, k) {
    const d = /** @type {Directory} */ (this.store.directory(b.path))
    const common = { dir: b.path, level: b.level + 1, open: false }
    if (k < b.note) return { ...common, key: b.path + "//", path: "", pos: 1, size: b.note + b.count, note: d }
    k -= b.note
    for (const child of b.positioned) {
      if (k <= child.at) break
      if (k <= child.at + child.rows) return this.itemIn(child, k - child.at - 1)
      k -= child.rows
    }
    const row = d.rowAt(k)
    const path = row ? row.path : ""
    return { ...common, key: path || `${b.path}//${k}`, path, row, pos: k + 1 + b.note, size: b.note + b.count, open: this.isOpen(path) }
  }

  /** Returns the row index of a znode, or -1 if it is not known yet. @param {string} path */
  find(path) {
    let i = 0
    for (const p of [...ancestors(path), path].slice(1)) {
      const b = this.branches.get(parent(p))
      const at = b?.count ? (this.branches.get(p)?.at ?? this.store.directory(b.path)?.indexOf(base(p)) ?? -1) : -1
      if (!b || at < 0) return -1
      i += 1 + b.note + at
      for (const k of b.positioned) if (k.at < at) i += k.rows
    }
    return i
  }
}
