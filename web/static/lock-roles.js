// Tells the locks that sessions hold from the locks that they wait for. Both are ephemeral znodes in a lock's queue.

import { isForeignReaderName, isLockEntryName, parent } from "./path.js"

export const MAX_LOCKS = 50 // locks that are looked up per refresh
const MAX_ENTRIES = 200 // queue entries that are read per lock

/** @typedef {"held" | "waiting" | "unknown"} LockRole */

/** Moves the readers of Curator and kazoo that hold a lock from its waiters to its holders. The server's queue treats
 * them as exclusive, but their own libraries proceed if only readers are ahead of them.
 * @template {{holders: LockEntry[], waiting: LockEntry[]}} Q @param {Q} queue @returns {Q} */
export function grantReaders(queue) {
  const withMode = (/** @type {LockEntry} */ e) => (isForeignReaderName(e.path) ? { ...e, mode: "shared" } : e)
  const holders = queue.holders.map(withMode), waiting = queue.waiting.map(withMode)
  const blocked = waiting.findIndex((e) => !isForeignReaderName(e.path))
  if (holders.every((e) => e.mode === "shared")) holders.push(...waiting.splice(0, blocked < 0 ? waiting.length : blocked))
  return { ...queue, holders, waiting }
}

/** Looks up the queues of the lock entries among the paths. The returned function gives the role of a path, or
 * undefined if it is not a lock entry. The role is unknown if the queue could not be read or is beyond the limits.
 * @param {App["api"]} api @param {string[]} paths @returns {Promise<(path: string) => LockRole | undefined>} */
export async function lockRoles(api, paths) {
  const locks = [...new Set(paths.filter(isLockEntryName).map(parent))].slice(0, MAX_LOCKS)
  const queues = new Map(await Promise.all(locks.map(async (lock) =>
    /** @type {const} */ ([lock, await api.get("/v1/locks", lock, { query: { limit: MAX_ENTRIES } }).then(grantReaders).catch(() => null)]))))
  return (path) => {
    if (!isLockEntryName(path)) return undefined
    const queue = queues.get(parent(path))
    if (!queue) return "unknown"
    const isEntry = (/** @type {LockEntry} */ e) => e.path === path
    if (queue.holders.some(isEntry)) return "held"
    // Holders are listed first, so if the listing was cut off among the waiters, the remaining entries wait too.
    const cutOff = queue.places > queue.holders.length + queue.waiting.length
    return queue.waiting.some(isEntry) || (cutOff && queue.waiting.length > 0) ? "waiting" : "unknown"
  }
}
