// Tells the locks that sessions hold from the locks that they wait for. Both are ephemeral znodes in a lock's queue.

import { isForeignReaderName, isLockEntryName, parent } from "../connection/path.js"

export const MAX_LOCKS = 50 // locks that are looked up per refresh
const MAX_ENTRIES = 200 // queue entries that are read per lock

/** @typedef {"held" | "waiting" | "unknown"} LockRole */
/** @typedef {{holders: LockEntry[], waiting: LockEntry[], places: number}} Queue */

// The clients of a semaphore of Curator or kazoo queue in an ordinary lock, the gate. Its holder still waits for a lease.
const KAZOO_GATE_ENTRY = /-__lock__\/[^/]*__lock__\d{10,}$/
const CURATOR_GATE_ENTRY = /\/locks\/_c_[^/]*-lock-\d{10,}$/
const CURATOR_LEASE = /\/leases\/[^/]*lease-\d{10,}$/
const CANDIDATE = /[^a-zA-Z](n_|candidate-)\d{10,}$/

/** Reports whether a path is named like an entry of a lock, a semaphore or an election. @param {string} path */
export const isEntryName = (path) => isLockEntryName(path) || CURATOR_LEASE.test(path) || CANDIDATE.test(path)

/** The names of the kinds of locks. @type {Record<string, string>} */
export const lockKinds = { lock: "lock", read_write: "read-write lock", semaphore: "semaphore", election: "election" }

/** Returns the directories of the Curator semaphore to which an entry may belong. @param {string} path */
const curatorDirectories = (path) => ["leases", "locks"].map((name) => parent(path).replace(/[^/]*$/, name))

/** Returns the queues that determine the role of an entry. @param {string} path */
const queuesOf = (path) => KAZOO_GATE_ENTRY.test(path) ? [] : CURATOR_GATE_ENTRY.test(path) || CURATOR_LEASE.test(path) ? curatorDirectories(path) : [parent(path)]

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

/** @param {string} path @param {Queue | null | undefined} queue @returns {LockRole} */
function roleInQueue(path, queue) {
  if (!queue) return "unknown"
  const isEntry = (/** @type {LockEntry} */ e) => e.path === path
  if (queue.holders.some(isEntry)) return "held"
  // Holders are listed first, so if the listing was cut off among the waiters, the remaining entries wait too.
  const cutOff = queue.places > queue.holders.length + queue.waiting.length
  return queue.waiting.some(isEntry) || (cutOff && queue.waiting.length > 0) ? "waiting" : "unknown"
}

/** Returns the role of a lease of Curator. The holder of the gate creates its lease first, and then keeps the gate until
 * the number of leases is within the limit.
 * @param {string} path @param {Queue | null | undefined} leases @param {Queue | null | undefined} gate @returns {LockRole} */
function roleOfLease(path, leases, gate) {
  const all = leases ? [...leases.holders, ...leases.waiting] : [], i = all.findIndex((e) => e.path === path)
  if (i < 0 || !gate) return "unknown"
  const head = gate.holders[0]
  return i > 0 && head?.owner === all[i].owner && head.fencing_token < all[i].fencing_token ? "waiting" : "held"
}

/** Looks up the queues of the lock entries among the paths. The returned function gives the role of a path, or
 * undefined if it is not a lock entry. The role is unknown if the queue could not be read or is beyond the limits.
 * @param {App["api"]} api @param {string[]} paths @returns {Promise<(path: string) => LockRole | undefined>} */
export async function lockRoles(api, paths) {
  /** @param {string} lock @returns {Promise<Queue | null>} */
  const read = (lock) => api.get("/v1/locks", lock, { query: { limit: MAX_ENTRIES } }).then(grantReaders)
    .catch((err) => (err.code === "no_node" ? { holders: [], waiting: [], places: 0 } : null))
  const locks = [...new Set(paths.filter(isEntryName).flatMap(queuesOf))].slice(0, MAX_LOCKS)
  const queues = new Map(await Promise.all(locks.map(async (lock) => /** @type {const} */ ([lock, await read(lock)]))))
  return (path) => {
    if (!isEntryName(path)) return undefined
    if (KAZOO_GATE_ENTRY.test(path)) return "waiting"
    const [leases, gate] = curatorDirectories(path).map((directory) => queues.get(directory))
    if (CURATOR_LEASE.test(path)) return roleOfLease(path, leases, gate)
    if (CURATOR_GATE_ENTRY.test(path) && leases?.holders.some((e) => CURATOR_LEASE.test(e.path))) return "waiting"
    return roleInQueue(path, queues.get(parent(path)))
  }
}
