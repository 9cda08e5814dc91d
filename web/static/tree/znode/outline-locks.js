// The holders and waiters of the locks, elections and semaphores in an outline.

import { parent, visible } from "../../connection/path.js"
import { asProblem } from "../../connection/problems.js"
import { lockKinds } from "../../locks/lock-roles.js"
import { count } from "../../widgets/format.js"
import { POLL_MS } from "../../widgets/listing.js"

const MAX_LOCKS = 1000 // in the subtree, including those below folded rows; the server lists no more
const MAX_ENTRIES = 100 // holders of each lock, and as many waiters; the server lists no more
const HOLDERS_NAMED = 3 // in the summary of a lock
const DATA_LENGTH = 40 // characters of an entry's data that a summary shows
const PAUSE_FACTOR = 3 // the pause after a read, as a multiple of its duration
const OUTAGE_CODES = ["unreachable", "no_leader"] // the errors after which the page says that it may be out of date
const ZOOKEEPER_SESSION = "zookeeper" // the name of every session of a ZooKeeper client

/** An entry of a lock. place is 0 for a holder, and counts the waiters from 1.
 * @typedef {LockEntry & {place: number, kind: string}} PlacedEntry */

/** Returns the name of an entry's session, or else its user or address. @param {LockEntry} entry */
export const sessionLabel = ({ name, user, from }) => visible((name !== ZOOKEEPER_SESSION && name) || user || from || "")

/** Identifies the client of an entry. Many clients describe themselves only in the entry's data. @param {LockEntry} entry */
function describeClient(entry) {
  const text = entry.encoding === "utf8" ? entry.data?.trim() || "" : ""
  const data = visible(text.length > DATA_LENGTH ? text.slice(0, DATA_LENGTH).replace(/\p{Cs}$/u, "") + "…" : text)
  const label = sessionLabel(entry)
  if (entry.name && entry.name !== ZOOKEEPER_SESSION) return data && data !== label ? `${label} (${data})` : label
  return data || `${entry.owner} ${label}`.trim()
}

/** Names the holders of a lock and its next waiter. @param {LockSummary} lock */
export function lockSummary({ kind, limit, holders, holder_count: held, waiting: [next], waiter_count: waiters }) {
  const name = lockKinds[kind] || visible(kind)
  const named = holders.slice(0, HOLDERS_NAMED).map(describeClient)
  const all = named.join(", ") + (held > named.length ? ` and ${count(held - named.length)} more` : "")
  return [
    `${name[0].toUpperCase()}${name.slice(1)}${limit ? ` of ${count(limit)}` : ""}:`,
    held ? `${kind === "election" ? "led" : "held"} by ${all}.` : "not held.",
    next && `Next: ${describeClient(next)}${waiters > 1 ? `, then ${count(waiters - 1)} more` : ""}.`,
  ].filter(Boolean).join(" ")
}

/** @param {PlacedEntry} entry */
export function entryRole({ place, kind }) {
  if (!place) return kind === "election" ? "Leader" : "Holder"
  return place === 1 ? "Next" : `Waiting ${place}`
}

/** Keeps the locks of a subtree up to date until close is called. One request lists all of them by the rules of their
 * libraries. It scans the cluster's ephemerals, so it is sent at once only if a row has come or gone, or a known lock has changed. */
export class Locks {
  /** @param {App} app @param {string} path @param {() => void} onRead */
  constructor(app, path, onRead) {
    this.app = app
    this.path = path
    this.onRead = onRead
    this.summaries = /** @type {Map<string, LockSummary>} */ (new Map())
    this.entries = /** @type {Map<string, PlacedEntry>} */ (new Map())
    this.known = false // whether the last read listed every lock
    this.outdated = false // whether the rows have changed since the last read began
    this.rows = /** @type {Znode[]} */ ([]) // those that may belong to a lock
    // busy is set during a read and the pause after it. stale means that another read must follow, and due that the next poll must read.
    this.busy = this.stale = this.due = this.closed = false
    // The entries below a folded row and the waiters of a semaphore can change without an event in the outline.
    this.timer = setInterval(() => {
      if (!document.hidden && !app.live.paused && (this.summaries.size || this.due)) void this.read()
    }, POLL_MS)
  }

  /** Reads the locks if the rows have changed. @param {Znode[]} rows the ephemerals, and the directories whose children are unknown */
  follow(rows) {
    const before = this.rows
    this.rows = rows
    const changed = rows.filter(({ stat }, i) => stat.mzxid !== before[i]?.stat.mzxid || stat.pzxid !== before[i].stat.pzxid)
    const hasSamePaths = rows.length === before.length && rows.every(({ path }, i) => path === before[i].path)
    this.outdated ||= !hasSamePaths || changed.length > 0
    if (this.stale || !hasSamePaths || changed.some(({ path }) => this.summaries.has(path) || this.entries.has(path))) void this.read()
    else this.due ||= changed.some(({ stat }) => !stat.ephemeral_owner)
  }

  /** Makes the next call of follow read the locks again. */
  invalidate() {
    this.stale = this.outdated = true
  }

  async read() {
    this.stale = this.busy
    if (this.busy || this.closed) return
    this.busy = true
    const began = Date.now()
    const { outdated } = this
    this.due = this.outdated = false
    const entries = this.rows.some(({ stat }) => stat.ephemeral_owner) ? MAX_ENTRIES : HOLDERS_NAMED
    const query = { all: true, path: this.path, limit: MAX_LOCKS, entries }
    try {
      const { locks, next } = this.rows.length ? await this.app.api.get("/v1/locks", undefined, { query }) : { locks: [], next: "" }
      this.keep(locks, !next)
    } catch (err) {
      this.due = true
      // An outage leaves the last state on display, like the rest of the page. Otherwise, an old holder would mislead.
      if (outdated || !OUTAGE_CODES.includes(asProblem(err).code)) this.keep([], false)
    }
    this.onRead()
    setTimeout(() => {
      this.busy = false
      if (this.stale) void this.read()
    }, Math.min(POLL_MS, PAUSE_FACTOR * (Date.now() - began)))
  }

  /** Keeps the locks that the outline shows. Those deep below a folded row are no reason to poll.
   * @param {LockSummary[]} all @param {boolean} complete whether the subtree has no others */
  keep(all, complete) {
    const shown = new Set(this.rows.flatMap(({ path }) => [path, parent(path)]))
    const locks = all.filter((lock) => shown.has(lock.path) || [...lock.holders, ...lock.waiting].some(({ path }) => shown.has(parent(path))))
    this.known = complete
    this.summaries = new Map(locks.map((lock) => [lock.path, lock]))
    this.entries = new Map(locks.flatMap(({ kind, holders, waiting }) => [
      ...holders.map((entry) => ({ ...entry, kind, place: 0 })),
      ...waiting.map((entry, i) => ({ ...entry, kind, place: i + 1 })),
    ]).map((entry) => [entry.path, entry]))
  }

  close() {
    this.closed = true
    clearInterval(this.timer)
  }
}
