// Keeps the rows of the expanded directories in sync with the server, and notifies the followers of single znodes.

import { base, parent } from "./path.js"
import { Dir, PAGE, SORT_MAX } from "./directory.js"

const MAX_PAGES = 60 // the maximum number of cached pages in all directories; the least recently used are evicted
const MAX_CATCH_UP = 1000 // a row that is more zxids behind than this is read again
const SORTED_MAX = 12000 // the maximum number of rows in all directories that are not sorted by name
const RETRY_MS = 1000 // ms before a failed page is requested again
const MAX_LOADS = 4 // the maximum number of concurrent page loads; other pages are requested at the next redraw

export class Store {
  /** @param {import("./api.js").Api} api @param {import("./live.js").Live} live */
  constructor(api, live) {
    this.api = api
    this.live = live
    this.dirs = /** @type {Map<string, Dir>} */ (new Map())
    this.shown = /** @type {Set<string>} */ (new Set())
    this.known = /** @type {Set<string>} */ (new Set()) // the visible paths whose rows are loaded
    this.followers = /** @type {Map<string, Set<(c: ZnodeChange) => void>>} */ (new Map())
    this.listeners = /** @type {Set<(c: StoreChange) => void>} */ (new Set())
    this.recent = /** @type {Map<string, [Dir, number]>} */ (new Map()) // the cached pages, most recently used last
    this.loading = new Set()
    this.resetting = false
    live.listen((m) => {
      if (m.kind === "events") for (const e of m.events) this.event(e, m.zxid)
      else if (m.kind === "reset") this.reset(m.zxid, m.reason)
    })
  }

  /** Starts caching the children of a znode. @param {string} path */
  open(path) {
    if (this.dirs.has(path)) return
    const d = new Dir(this, path)
    this.dirs.set(path, d)
    this.subscribe(this.api.zxid) // the reads that follow are at least this recent
    d.schedule()
  }

  /** @param {string} path */
  close(path) {
    this.dirs.get(path)?.close()
    this.dirs.delete(path)
    this.subscribe()
    this.finishReset()
  }

  /** @param {string} path @returns {Directory | undefined} */
  directory(path) {
    return this.dirs.get(path)
  }

  /** Reads the visible part of a directory again. @param {string} path */
  refresh(path) {
    this.dirs.get(path)?.invalidate()
  }

  /** Sorts a directory. Returns the reason if it cannot be sorted, or "". @param {string} path @param {Sort} sort */
  sortBy(path, sort) {
    const d = this.dirs.get(path)
    if (!d) return "The directory is not expanded."
    if (sort.by !== "name") {
      if (d.count > SORT_MAX) return `More than ${SORT_MAX} children can only be sorted by name.`
      let all = d.count
      for (const o of this.dirs.values()) if (o !== d && o.pageSize !== PAGE) all += o.count
      if (all > SORTED_MAX) return "Too many rows are already sorted. Collapse some znodes, or sort by name."
    }
    d.resort(sort)
    return ""
  }

  /** Sets the paths that are on screen. Each is watched from the zxid at which it was read. @param {string[]} paths */
  setVisible(paths) {
    let since = Infinity
    const { zxid } = this.live.state
    const { known } = this
    this.known = new Set()
    for (const path of paths) {
      const d = this.dirs.get(parent(path))
      const row = d?.rows.get(base(path))
      if (!d || !row || (this.known.add(path), known.has(path))) continue
      const stale = row.zxid < 0 || row.zxid < zxid - MAX_CATCH_UP
      if (stale) d.rowChanged(row.name, zxid)
      since = Math.min(since, stale ? zxid || this.api.zxid : row.zxid)
    }
    this.shown = new Set(paths)
    this.subscribe(since)
  }

  /** Reports the changes to one znode from now on. Together with a read made after this call, no change is missed.
   * @param {string} path @param {(c: ZnodeChange) => void} fn @returns {() => void} */
  follow(path, fn) {
    const fns = this.followers.get(path) || new Set()
    this.followers.set(path, fns.add(fn))
    this.subscribe(this.api.zxid)
    return () => {
      fns.delete(fn)
      if (!fns.size && this.followers.get(path) === fns) this.followers.delete(path)
      this.subscribe()
    }
  }

  /** @param {(c: StoreChange) => void} fn @returns {() => void} */
  listen(fn) {
    this.listeners.add(fn)
    return () => this.listeners.delete(fn)
  }

  /** @param {StoreChange["kind"]} kind @param {string} path @param {string[]} [names] */
  say(kind, path, names) {
    for (const fn of [...this.listeners]) {
      try {
        fn({ kind, path, names })
      } catch (err) {
        queueMicrotask(() => { throw err }) // otherwise it would be mistaken for a failed read
      }
    }
  }

  /** @param {number} [since] the zxid from which newly added paths are watched */
  subscribe(since = Infinity) {
    const subtrees = [...this.dirs.values()].flatMap((d) => d.subtrees) // an unreadable directory reports no new children
    this.live.subscribe("store", { paths: [...this.followers.keys(), ...this.dirs.keys(), ...this.shown, ...subtrees], since })
  }

  /** @param {ZnodeEvent} e @param {number} zxid */
  event({ type, path }, zxid) {
    const kind = /** @type {const} */ ({ NodeCreated: "created", NodeDeleted: "deleted", NodeDataChanged: "data", NodeChildrenChanged: "children" })[type]
    this.applyChange(path, kind, zxid)
    // Recursive streams do not report this event.
    if (kind === "created" || kind === "deleted") this.applyChange(parent(path), "children", zxid)
  }

  /** @param {string} path @param {ZnodeChange["type"]} type @param {number} zxid */
  applyChange(path, type, zxid) {
    for (const fn of [...(this.followers.get(path) || [])]) fn({ type, zxid })
    const d = this.dirs.get(path)
    if (d && type === "created" && d.status === "gone") d.status = "loading"
    if (d && type === "deleted" && d.zxid >= 0 && zxid > d.zxid) d.markDeleted() // otherwise a read will show whether it was recreated
    else if (type !== "data") d?.childrenChanged(zxid)
    if (type === "data" || type === "children") this.dirs.get(parent(path))?.rowChanged(base(path), zxid)
  }

  /** @param {number} zxid @param {string} [reason] */
  reset(zxid, reason) {
    this.resetting = true
    for (const d of this.dirs.values()) {
      if (reason === "login") d.clear() // the new user may not be allowed to see these rows
      d.invalidate()
    }
    for (const fns of [...this.followers.values()]) for (const fn of [...fns]) fn({ type: "reset", zxid })
    this.finishReset()
  }

  /** Ends a reset once all expanded directories have been read again. */
  finishReset() {
    if (!this.resetting || [...this.dirs.values()].some((d) => d.zxid < 0 && d.status !== "gone")) return
    this.resetting = false
    this.live.reloaded()
  }

  /** Evicts a page. @param {Dir} d @param {number} k */
  drop(d, k) {
    this.recent.delete(k + d.path)
    d.drop(k)
  }

  /** Marks a page as recently used. @param {Dir} d @param {number} k */
  touch(d, k) {
    this.recent.delete(k + d.path)
    this.recent.set(k + d.path, [d, k])
    for (const [dir, n] of this.recent.values()) if (this.recent.size > MAX_PAGES) this.drop(dir, n)
  }

  /** Loads a page that is needed for drawing. @param {Dir} d @param {number} k */
  async loadPage(d, k) {
    const key = k + d.path
    if (this.loading.has(key) || this.loading.size >= MAX_LOADS || d.status === "gone" || d.pageSize !== PAGE) return
    this.loading.add(key)
    await d.runReads(() => d.load([k]))
    if (d.failures) await new Promise((resolve) => setTimeout(resolve, RETRY_MS))
    this.loading.delete(key)
    this.say("rows", d.path) // triggers a redraw
  }
}
