// Keeps sequence counters ahead of the znodes that the UI creates under given names. Such a create advances its parent's
// counter by only one, so a queue would later refuse a new item, or serve it before the older ones.

import { ancestors, parent, visible } from "../../connection/path.js"
import { asProblem } from "../../connection/problems.js"
import { samplePaths } from "../../connection/subtree.js"
import { txn } from "../../widgets/helpers.js"

/** A znode that a write creates, at its new path. created is the counter of its original, if it has one.
 * @typedef {{path: string, mode?: string, created?: number}} NewZnode */

/** Matches a sequence number. As on the server, it must be zero-padded, because other digits are more likely a time or an ID. */
const SEQUENCE_NUMBER = /0\d{9}$/

/** The highest counter that a raise accepts. Creates can take a counter beyond it. */
const MAX_COUNTER = 2 ** 53

/** The entry that lets a transaction raise the counter of a znode that it has created, and then replace the ACL. */
const TEMPORARY_ENTRY = { scheme: "world", id: "anyone", perms: "ca" }

/** The error codes with which a policy or a limit can refuse a deferred ACL. */
const DEFERRAL_REFUSALS = ["no_auth", "too_large", "bad_arguments"]

/** How a transaction has adapted to denials. request has its original ops and raises, and dropped has indexes of the raises.
 * @typedef {{request: string, deferral: "untried" | "on" | "refused", dropped: number[]}} Adaptation */

/** The last adaptation, by the unresolved writes of its action. Only the same transaction can learn an unknown outcome.
 * @type {WeakMap<Map<string, string>, Adaptation>} */
const adaptations = new WeakMap()

/** Returns the adaptation of an earlier attempt whose outcome is unknown, or else a new one.
 * @param {Action} action @param {string} request */
function adaptationFor({ unresolved }, request) {
  const earlier = unresolved?.size ? adaptations.get(unresolved) : undefined
  /** @type {Adaptation} */
  const adaptation = earlier?.request === request ? earlier : { request, deferral: "untried", dropped: [] }
  if (unresolved) adaptations.set(unresolved, adaptation)
  return adaptation
}

/** Returns the lowest counter that the parent of each numbered path may have. @param {string[]} paths */
function countersAbove(paths) {
  const counters = /** @type {Map<string, number>} */ (new Map())
  for (const path of paths) {
    const [number] = SEQUENCE_NUMBER.exec(path) || []
    if (number) counters.set(parent(path), Math.max(counters.get(parent(path)) ?? 0, Number(number) + 1))
  }
  return counters
}

/** Returns the ops that must follow the creates of the znodes in their transaction. Each copy gets the counter of its
 * original, and each parent one above the numbers of its new children.
 * @param {NewZnode[]} znodes @param {boolean} [parents] whether the first create also creates its missing parents */
export function raiseOps(znodes, parents = false) {
  const paths = znodes.map(({ path }) => path)
  const counters = countersAbove(parents ? [...ancestors(paths[0]), ...paths] : paths)
  const children = /** @type {Map<string, number>} */ (new Map())
  for (const path of paths) children.set(parent(path), (children.get(parent(path)) ?? 0) + 1)
  for (const { path, mode, created = 0 } of znodes) {
    // With a counter, an empty container would count as emptied, and the cluster would delete it.
    if (mode !== "container" || children.has(path)) counters.set(path, Math.max(counters.get(path) ?? 0, created))
  }
  return [...counters]
    .filter(([path, created]) => created > (children.get(path) ?? 0))
    .map(([path, created]) => ({ op: "raise", path, created: Math.min(created, MAX_COUNTER) }))
}

/** Applies ops and then raises in one transaction. A raise needs the create permission, which the ops alone may not need:
 * - A new znode whose own ACL denies the raise gets that ACL only at the end of the transaction, if the caller may set it.
 * - Any other raise that is denied is left out, and a toast says so.
 * @param {App} app @param {Action} action @param {any[]} ops @param {any[]} raises @param {string} [session]
 * @returns {Promise<ApiResponse>} its results begin with those of ops */
export async function txnWithRaises(app, action, ops, raises, session) {
  const adaptation = adaptationFor(action, JSON.stringify([ops, raises]))
  // Each repetition advances the deferral or drops a raise.
  for (;;) {
    const { deferral, dropped } = adaptation
    const kept = raises.filter((_, i) => !dropped.includes(i))
    try {
      const response = await txn(app, action, deferral === "on" ? withDeferredAcls(ops, kept) : [...ops, ...kept], session)
      const omitted = raises.filter((op) => !kept.includes(op))
      if (omitted.length) app.shell.toast(visible(`You have no permission to raise the sequence counter of ${samplePaths(omitted)}, so new sequential children may repeat earlier numbers.`))
      return response
    } catch (err) {
      const { code, body } = asProblem(err)
      const denied = code === "no_auth" && kept[body.failed - ops.length]
      if (denied && deferral === "untried" && ops.some((op) => mayDeferAcl(op) && op.path === denied.path)) adaptation.deferral = "on"
      else if (denied) dropped.push(raises.indexOf(denied))
      else if (deferral === "on" && DEFERRAL_REFUSALS.includes(code)) adaptation.deferral = "refused"
      else throw err
    }
  }
}

/** Reports whether an op creates a znode that can get its ACL later. Missing parents would keep the temporary ACL. @param {any} op */
const mayDeferAcl = (op) => op.op === "create" && op.acl && !op.parents

/** Returns a transaction in which each new znode that has a raise gets its ACL after that raise. No other client sees the
 * temporary ACL.
 * @param {any[]} ops @param {any[]} raises */
function withDeferredAcls(ops, raises) {
  const raised = new Set(raises.map(({ path }) => path))
  const isDeferred = (/** @type {any} */ op) => mayDeferAcl(op) && raised.has(op.path)
  return [
    ...ops.map((op) => (isDeferred(op) ? { ...op, acl: [...op.acl, TEMPORARY_ENTRY] } : op)),
    ...raises,
    ...ops.filter(isDeferred).map(({ path, acl }) => ({ op: "set_acl", path, acl })),
  ]
}

/** Returns the lines of an import, with each counter above the numbers of its znode's children. @param {TreeLine[]} lines */
export function withRaisedCounters(lines) {
  const counters = countersAbove(lines.map(({ path }) => path))
  return lines.map((line) => ({ ...line, created: Math.max(line.created ?? 0, counters.get(line.path) ?? 0) }))
}

/** Raises the counters above the roots of an import, which cannot contain a raise. That happens first, because it at worst
 * skips some numbers. A missing parent is created with its counter, and otherwise as the import would create it.
 * @param {App} app @param {Action} action @param {string[]} roots */
export async function raiseCountersAbove(app, action, roots) {
  const counters = countersAbove(roots.flatMap((root) => [...ancestors(root), root]))
  /** Returns false if the znode exists or a permission is missing. The import reports a denial that matters to it. @param {any[]} ops */
  const attempt = (ops) => txn(app, action, ops)
    .then(() => true, (err) => (["node_exists", "no_auth"].includes(asProblem(err).code) ? false : Promise.reject(err)))
  for (const [path, created] of counters) {
    const raise = { op: "raise", path, created }
    // A raise ignores a missing znode, and only a create finds that out without the read permission.
    if (!(await attempt([{ op: "create", path, parents: true }, raise]))) await attempt([raise])
  }
}
