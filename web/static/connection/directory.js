// The cached children of one expanded znode. When an event reports a change, the affected rows are read again from a
// state that is at least as recent as the event.

import { base, join, parent, sequence, sortNaturally } from "./path.js"
import { reachableChildren, unreadableChild } from "./readable.js"

export const PAGE = 200 // rows
export const SORT_MAX = 5000 // the most children that can be sorted other than by name, which requires reading all of them
const MAX_SINGLE_READS = 8 // up to this many changed rows are read individually; more are read by page
const ROUND_MS = 300 // minimum ms between two rounds of reads; a slow round waits three times its duration
const MAX_RETRY_MS = 5000 // maximum ms before a failed read is retried
const MAX_RANKS = 200 // the maximum number of cached positions of rows that are not loaded

const keys = /** @type {Record<Sort["by"], (r: Row) => number>} */ ({
  name: () => 0, created: (r) => r.stat.czxid, modified: (r) => r.stat.mzxid, version: (r) => r.stat.version,
  children: (r) => r.stat.num_children, size: (r) => r.stat.data_length, sequence: (r) => sequence(r.name) })

const fingerprint = (/** @type {Row} */ r) => JSON.stringify([r.stat, r.mode, r.ttl_ms])

/** Implements Directory. Sorted by name, it has pages of PAGE rows, and a single one is in natural order.
 * In any other order it has a single page.
 * @implements {Directory} */
export class Dir {
  /** @param {import("./store.js").Store} store @param {string} path */
  constructor(store, path) {
    this.store = store
    this.path = path
    this.status = /** @type {Directory["status"]} */ ("loading")
    this.problem = /** @type {unknown} */ (null)
    this.denied = false // whether the caller may not list the children, so that only those on the way to readable subtrees are known
    this.subtrees = /** @type {string[]} */ ([]) // the paths of those children, including the ones that do not exist yet
    this.count = 0
    this.reportedCount = 0 // the count last reported to listeners
    this.zxid = -1 // the zxid of the latest read, or -1 if the cache is invalid
    this.stat = /** @type {Stat | null} */ (null)
    this.sort = /** @type {Sort} */ ({ by: "name", descending: false })
    this.pages = /** @type {Map<number, {rows: Row[], zxid: number}>} */ (new Map())
    this.order = /** @type {Row[] | null} */ (null) // the sorted rows, unless sorted by name
    this.rows = /** @type {Map<string, Row>} */ (new Map())
    this.positions = new Map() // the position of each loaded row, within the pages or within order
    // The positions of rows that are not loaded; -1 if absent.
    this.ranks = /** @type {Map<string, {at: number, zxid: number}>} */ (new Map())
    this.staleRanks = new Set() // the names in ranks whose positions predate the last round
    this.ranksZxid = 0 // the value of eventZxid when the ranks were requested
    this.eventZxid = 0 // the zxid at which a child was last created or deleted
    this.changed = /** @type {Map<string, number>} */ (new Map()) // the zxid of each change that has yet to be read, by name
    this.dirty = /** @type {string[]} */ ([]) // the names of rows that changed since listeners were last notified
    this.epoch = 0 // responses to reads from an earlier epoch are ignored
    this.reads = 0 // the number of reads in flight
    this.failures = 0
    this.busy = this.closed = false
    this.nextRoundAt = 0 // the earliest start of the next round
    this.timer = 0
  }

  get pageSize() {
    return this.sort.by === "name" ? PAGE : SORT_MAX
  }

  /** @param {number} i @returns {Row | undefined} */
  rowAt(i) {
    if (this.order || i < 0 || i >= this.count) return this.order?.[i]
    const n = this.sort.descending ? this.count - 1 - i : i
    const k = Math.floor(n / PAGE)
    const page = this.pages.get(k)
    if (page) this.store.touch(this, k)
    else void this.store.loadPage(this, k)
    return page?.rows[n % PAGE]
  }

  /** @param {string} name */
  indexOf(name) {
    const n = this.positions.get(name) ?? this.ranks.get(name)?.at ?? -1
    if (!this.positions.has(name) && this.status === "ready" && !this.order && (!this.ranks.has(name) || this.staleRanks.delete(name))) void this.rank(name)
    return n < 0 || this.order || !this.sort.descending ? n : this.count - 1 - n
  }

  loadedRows() {
    return this.order || [...this.pages.values()].flatMap((p) => p.rows)
  }

  stalePages() {
    return [...this.pages].filter(([, p]) => p.zxid < this.eventZxid).map(([k]) => k)
  }

  close() {
    this.closed = true
    this.epoch++
    clearTimeout(this.timer)
    this.clear()
  }

  clear() {
    for (const k of [...this.pages.keys()]) this.store.drop(this, k)
    this.rows.clear()
    this.positions.clear()
    this.order = null
  }

  /** Evicts a page and its rows, except for rows that have moved to another page. @param {number} k */
  drop(k) {
    for (const { name } of this.pages.get(k)?.rows || []) if (this.page(name) === k) this.rows.delete(name), this.positions.delete(name)
    this.pages.delete(k)
  }

  /** Returns the page that contains a row, or -1. @param {string} name */
  page(name) {
    return Math.floor((this.positions.get(name) ?? -1) / this.pageSize)
  }

  /** Marks everything in the cache as out of date. */
  invalidate() {
    this.epoch++
    this.zxid = this.ranksZxid = -1
    this.eventZxid = this.nextRoundAt = 0
    this.changed.clear()
    for (const x of [...this.pages.values(), ...this.rows.values(), ...this.ranks.values()]) x.zxid = -1
    this.schedule()
  }

  /** @param {Sort} sort */
  resort(sort) {
    const { pageSize } = this
    this.sort = { ...sort }
    if (pageSize !== this.pageSize) {
      this.clear()
      this.invalidate()
    } else this.sortRows()
    this.store.say("shape", this.path)
  }

  markDeleted() {
    this.epoch++
    this.status = "gone"
    this.store.say("status", this.path)
    this.store.finishReset()
  }

  /** Records that a child was created or deleted. @param {number} zxid */
  childrenChanged(zxid) {
    if (zxid <= this.eventZxid) return
    this.eventZxid = zxid
    this.schedule()
  }

  /** Records that a row changed. A row that is not loaded may be part of a read in flight.
   * @param {string} name @param {number} zxid */
  rowChanged(name, zxid) {
    const row = this.rows.get(name)
    if (row ? zxid <= row.zxid : !this.reads) return
    this.changed.set(name, Math.max(zxid, this.changed.get(name) || 0))
    this.schedule()
  }

  /** Converts a child from a response into a row, reusing the existing row if there is one.
   * @param {any} child @param {number} zxid @returns {Row} */
  row(child, zxid) {
    const old = this.rows.get(child.name)
    if (old && old.zxid > zxid) return old
    const was = old && fingerprint(old)
    const row = Object.assign(old || { path: join(this.path, child.name), flash: 0 }, { unreadable: false }, child, { zxid })
    if (was !== fingerprint(row)) {
      this.dirty.push(row.name)
      if (old || (this.zxid >= 0 && row.stat.czxid > this.zxid)) row.flash = performance.now()
    }
    if ((this.changed.get(row.name) || 0) <= zxid) this.changed.delete(row.name)
    return row
  }

  /** Updates the directory's own stat from a response. @param {Stat} stat @param {number} zxid */
  updateStat(stat, zxid) {
    this.childrenChanged(stat.pzxid)
    if (zxid < this.zxid) return
    this.zxid = zxid
    this.stat = stat
    this.count = stat.num_children
    if (this.status === "ready") return
    this.status = "ready"
    this.problem = null
    this.store.say("status", this.path)
  }

  /** Sorts the rows and reports whether any of them moved. */
  sortRows() {
    const old = this.order
    this.order = null
    if (this.pageSize === PAGE || !this.pages.size) return false
    const key = keys[this.sort.by]
    const order = this.loadedRows().sort((a, b) => (key(a) - key(b)) * (this.sort.descending ? -1 : 1))
    this.order = order
    order.forEach((r, i) => this.positions.set(r.name, i))
    return !!old && order.some((r, i) => r !== old[i])
  }

  /** Schedules the next round of reads. */
  schedule() {
    if (this.busy || this.closed) return
    this.timer ||= setTimeout(() => this.round(), Math.max(0, this.nextRoundAt - Date.now()))
  }

  /** Reports whether the directory needs its first page. Drawing requests only the pages in the order of names. */
  needsFirstPage() {
    return this.status !== "ready" || this.zxid < this.eventZxid || (this.pageSize !== PAGE && !this.pages.size)
  }

  /** Reports whether anything needs to be read. */
  needsRead() {
    return this.status !== "gone" && (this.needsFirstPage() || this.changed.size > 0 || this.stalePages().length > 0)
  }

  /** Reads the stale pages that are visible and evicts the stale pages that are not. */
  async round() {
    this.timer = 0
    this.busy = true
    const began = Date.now()
    const known = () => [...this.changed.keys()].filter((name) => this.rows.has(name))
    const seen = new Set([...this.store.shown].filter((p) => parent(p) === this.path).map((p) => this.page(base(p))))
    await this.runReads(async () => {
      const pages = new Set(this.stalePages())
      for (const k of pages) if (!seen.has(k) && this.pageSize === PAGE) pages.delete(k), this.store.drop(this, k)
      const names = known()
      if (names.length > MAX_SINGLE_READS) for (const name of names) pages.add(this.page(name))
      if (!pages.size && this.needsFirstPage()) pages.add(0)
      if (pages.size) await this.load([...pages])
      for (const name of this.changed.keys()) if (!this.rows.has(name) && this.reads < 2) this.changed.delete(name)
      await this.reread(known().slice(0, MAX_SINGLE_READS))
    })
    this.busy = false
    if (this.eventZxid > this.ranksZxid && this.ranks.size) {
      this.staleRanks = new Set(this.ranks.keys())
      this.store.say("rows", this.path, [])
    }
    this.ranksZxid = this.eventZxid
    const now = Date.now()
    this.nextRoundAt = now + Math.max(ROUND_MS, 3 * (now - began), this.failures && Math.min(MAX_RETRY_MS, ROUND_MS * 2 ** this.failures))
    if (this.needsRead()) this.schedule()
    this.store.finishReset()
  }

  /** Runs reads and records their failure. @param {() => Promise<void>} reads */
  async runReads(reads) {
    const { epoch } = this
    this.reads++
    try {
      await reads()
      this.failures = 0
    } catch (err) {
      if (epoch === this.epoch) this.failed(err)
    }
    this.reads--
  }

  /** @param {any} err */
  failed(err) {
    if (err.code === "no_node") return err.body.zxid < this.eventZxid ? undefined : this.markDeleted() // it may have been recreated since
    this.failures++
    this.status = "failed"
    this.problem = err
    this.nextRoundAt = Date.now() + ROUND_MS
    this.store.say("status", this.path)
    this.schedule()
  }

  /** Reads children. Returns an empty list if the response belongs to an earlier epoch.
   * @param {Record<string, string | number>} query @param {number} [k] */
  async read(query, k = 0) {
    const { epoch } = this
    const { api } = this.store
    const a = await api.request("GET", api.url("/v1/children", this.path, { ...query, include: "stat" })).catch((err) => (err.code === "no_auth" ? null : Promise.reject(err)))
    const body = a ? { ...await a.json(), zxid: a.zxid } : await reachableChildren(api, this.path, query)
    if (body.left_out) body.children = await this.withUnreadable(query, body.children)
    if (epoch !== this.epoch) return []
    if (!a || this.denied) {
      this.subtrees = body.subtrees || []
      this.store.subscribe(body.zxid)
    }
    if (this.denied !== !a) {
      this.denied = !a
      this.store.say("shape", this.path)
    }
    return [{ ...body, k }]
  }

  /** Lists the children by name, with placeholders for those that the caller may not read.
   * @param {Record<string, string | number>} query @param {any[]} known */
  async withUnreadable(query, known) {
    const { children } = await this.store.api.get("/v1/children", this.path, { query })
    const rows = new Map(known.map((c) => [c.name, c]))
    return children.map((/** @type {string} */ name) => rows.get(name) || unreadableChild(name))
  }

  /** Reads pages and installs them together. @param {number[]} pages */
  async load(pages) {
    const { pageSize } = this
    const results = (await Promise.all(pages.map((k) => this.read({ limit: pageSize, offset: k * pageSize }, k)))).flat()
    if (pageSize !== this.pageSize) return
    let moved = false
    for (const g of results) {
      const old = this.pages.get(g.k)?.rows
      g.rows = g.children.map((/** @type {any} */ c) => this.row(c, g.zxid))
      if (g.stat.num_children <= PAGE) g.rows = sortNaturally(g.rows, (/** @type {Row} */ r) => r.name)
      moved ||= !!old && (old.length !== g.rows.length || old.some((r, i) => r !== g.rows[i]))
    }
    for (const { k } of results) this.drop(k)
    for (const { k, rows, zxid, stat } of results) {
      this.pages.set(k, { rows, zxid })
      for (const [i, r] of rows.entries()) {
        this.rows.set(r.name, r)
        // Otherwise the row has moved since.
        if (!((this.pages.get(this.page(r.name))?.zxid ?? -1) > zxid)) this.positions.set(r.name, k * PAGE + i)
      }
      this.updateStat(stat, zxid)
      if (pageSize === PAGE) this.store.touch(this, k)
    }
    if (this.sortRows()) moved = true
    if (this.pageSize !== PAGE && this.count > SORT_MAX) this.resort({ by: "name", descending: false })
    this.notify(moved)
  }

  /** Reads individual rows again. @param {string[]} names */
  async reread(names) {
    await Promise.all(names.map(async (name) => {
      for (const g of await this.read({ prefix: name, limit: 1 })) {
        this.updateStat(g.stat, g.zxid)
        if (g.children[0]?.name === name && this.rows.has(name)) this.row(g.children[0], g.zxid)
        else this.changed.delete(name) // the child was deleted, which the directory's pzxid also shows
      }
    }))
    if (names.length) this.notify(this.sortRows())
  }

  /** @param {boolean} moved */
  notify(moved) {
    const names = this.dirty.splice(0)
    if (moved || this.count !== this.reportedCount) this.store.say("shape", this.path)
    this.reportedCount = this.count
    if (names.length) this.store.say("rows", this.path, names)
    if (this.needsRead()) this.schedule()
  }

  /** Requests the position of a row that is not loaded. @param {string} name */
  async rank(name) {
    if (!this.ranks.has(name)) this.ranks.set(name, { at: -1, zxid: -1 })
    for (const old of this.ranks.keys()) if (this.ranks.size > MAX_RANKS) this.ranks.delete(old)
    let known = false
    await this.runReads(async () => {
      for (const g of await this.read({ prefix: name, limit: 1 })) {
        known = true
        this.updateStat(g.stat, g.zxid)
        const rank = this.ranks.get(name)
        if (rank && g.zxid >= rank.zxid) Object.assign(rank, { at: g.children[0]?.name === name ? g.offset : -1, zxid: g.zxid })
      }
      this.store.say("rows", this.path, [name])
    })
    if (!known) this.ranks.delete(name) // it is requested again when the row is next drawn
  }
}
