// Copies differences from one side of a comparison to the other in one transaction, provided that nothing changed after
// the comparison.

import { limits, txn } from "./act.js"
import { asProblem, Problem } from "./problems.js"
import { bytesIn, creates, keepNumbers, mover, ndjson, parted, refusal } from "./subtree.js"
import { count, many } from "./time.js"
import { place } from "./treediff.js"
import { offerUndo, UNDO_MOST } from "./undo.js"

/** @typedef {import("./comparison.js").Comparison} Comparison */
/** @typedef {import("./comparison.js").Which} Which */
/** @typedef {import("./treediff.js").Difference} Difference */
/** The context of a copy. undone is called after the copy is undone.
 * @typedef {{app: App, c: Comparison, to: Which, signal: AbortSignal, undone: () => void}} Copying */
/** The ops that copy one difference. back builds the reverse ops from the resulting stats. gone lists the deleted
 * znodes, and made the created ones.
 * @typedef {{path: string, ops: any[], back: (stats: Stat[]) => any[], gone: TreeLine[], made: TreeLine[]}} Step */

const LOAD_MS = 600000 // to load a large subtree
/** The error codes that mean that the tree changed after the comparison. */
const CONFLICTS = ["bad_version", "no_node", "node_exists", "not_empty"]

/** @param {Which} which @returns {Which} */
export const other = (which) => which === "a" ? "b" : "a"

/** Returns the reason why a difference cannot be copied to a side, or "".
 * @param {Comparison} c @param {Difference} d @param {Which} to */
export function hindrance(c, d, to) {
  const is = d[to], will = d[other(to)]
  if (is?.mode === "ephemeral" || will?.mode === "ephemeral") return "An ephemeral belongs to its session, so it is not copied."
  if (will && !is && c.within(d)) return "It is copied with the znode above it."
  if (!will && c.branch(d).some((one) => one[to]?.mode === "ephemeral")) return "Ephemerals below it belong to their sessions, so it is not deleted."
  if (String(d.what) === "counter") return "Counters are not copied."
  if (is && will && anew(d) && (is.children || !d.at)) return "A znode with children keeps its mode and TTL."
  return ""
}

/** Reports whether a znode must be recreated to match the other side. @param {Difference} d */
const anew = ({ what }) => what.includes("mode") || what.includes("ttl")

/** Atomically copies differences, given in tree order, to one side. Returns false, having changed nothing, if one of
 * them changed after the comparison.
 * @param {Copying} k @param {Difference[]} all */
export async function copyOver(k, all) {
  const { app, c, to, signal } = k, [d] = all, most = await limits(app)
  const n = all.reduce((sum, one) => sum + (one.change === "changed" ? 2 : c.branch(one).length), 0), large = n > most.txn_ops
  try {
    if (all.length > 1) {
      if (large) throw refusal(`That is too much at once: one transaction takes ${count(most.txn_ops)} changes. Filter the list, or copy one branch at a time.`)
      const will = await c.several(other(to), all, most.txn_bytes / 2, signal), is = await c.several(to, all, most.txn_bytes / 2, signal)
      await carry(k, all.map((one, i) => step(k, one, will[i], is[i])), `${many(all.length, "difference")} copied.`)
      return true
    }
    const alone = d.change === "changed"
    if (large && !d[other(to)]) throw refusal(`This branch has ${many(n, "znode")}; the limit here is ${count(most.txn_ops)}. Delete it in the tree.`)
    const one = step(k, d, await c.lines(other(to), d, alone, signal), await c.lines(to, d, alone, signal))
    if (one.made.length && (large || bytesIn(one.made) > most.txn_bytes / 2)) await load(k, one)
    else await carry(k, [one], said(one))
    return true
  } catch (err) {
    const { code } = err instanceof Problem ? err : { code: "" }
    if (CONFLICTS.includes(code) && (code !== "not_empty" || c.how.ephemerals)) return false
    throw err
  }
}

/** Describes the result of a step. @param {Step} s */
function said({ path, gone, made }) {
  const n = gone.length + made.length - 1
  return `${path} ${gone.length ? "deleted" : made.length ? "created" : "changed"}${n > 0 ? `, with ${many(n, "znode")} below` : ""}.`
}

/** hidden says whether a znode's ACL came without the hashes of its users, as to all who may not change it. @param {TreeLine} z */
const hidden = (z) => !!z.acl?.some((e) => e.scheme === "digest" && e.id.endsWith(":x"))

/** Builds the step that makes the target znodes match the source znodes.
 * @param {Copying} k @param {Difference} d @param {TreeLine[]} will @param {TreeLine[]} is @returns {Step} */
function step({ c, to }, d, will, is) {
  const path = place(c.sides[to].root, d.at)
  if (!will.length) return { path, ops: is.map((l) => ({ op: "delete", path: l.path, version: l.stat?.version, czxid: l.stat?.czxid })).reverse(), back: () => [], gone: is, made: [] }
  const secret = [...will, ...(anew(d) ? is : [])].find(hidden)
  if (secret) throw refusal(`To copy ${secret.path}, sign in as a user who may edit its ACL.`)
  if (!is.length) {
    const made = parted(will, "").kept, ops = creates(made, mover(made[0].path, path))
    return { path, ops, back: (stats) => ops.map((o, i) => ({ op: "delete", path: o.path, version: stats[i].version, czxid: stats[i].czxid })).reverse(), gone: [], made }
  }
  /** @param {TreeLine} z @param {Stat | undefined} over */
  const ops = (z, over) => {
    const one = { path, version: over?.version, czxid: over?.czxid }
    if (anew(d)) return [{ op: "delete", ...one }, ...creates([{ ...z, acl: z.acl || is[0].acl }], () => path)]
    return [d.what.includes("data") && { op: "set", ...one, data: z.data, encoding: z.encoding }, d.what.includes("acl") && { op: "set_acl", ...one, acl: z.acl, version: over?.aversion }].filter(Boolean)
  }
  return { path, ops: ops(will[0], is[0].stat), back: (stats) => ops(is[0], stats.at(-1)), gone: [], made: [] }
}

/** Applies the steps in one transaction and offers to undo them.
 * @param {Copying} k @param {Step[]} steps
 * @param {string} text the success message */
async function carry({ app, undone }, steps, text) {
  const trees = steps.map((s) => s.gone).filter((g) => g.length), gone = trees.flat()
  const small = gone.length <= UNDO_MOST.znodes && bytesIn(gone) <= UNDO_MOST.bytes && !gone.some(hidden)
  const copy = /** @type {Copy} */ ({ trees, ops: [], zxid: app.api.zxid, at: Date.now(), undone })
  let stats = /** @type {Stat[]} */ ([])
  try {
    stats = (await (await txn(app, steps.flatMap((s) => s.ops))).json()).results.map((/** @type {any} */ r) => r.stat)
  } catch (err) {
    if (asProblem(err).code === "outcome_unknown" && gone.length && small) offerUndo(app, copy, `No answer came, so ${trees.length > 1 ? many(gone.length, "znode") : gone[0].path} may or may not have been deleted.`, true)
    throw err
  }
  let n = 0
  copy.ops = steps.map((s) => s.back(stats.slice(n, n += s.ops.length))).reverse().flat()
  offerUndo(app, small ? copy : null, text)
  for (const s of steps) if (s.made.length) await keepNumbers(app, s.made, s.path)
}

/** Creates a subtree that is too large for one transaction: first its root, which must not exist, then the rest.
 * @param {Copying} k @param {Step} s */
async function load({ app, signal }, s) {
  await txn(app, s.ops.slice(0, 1))
  await app.api.write("PUT", app.api.url("/v1/tree", s.path), { body: ndjson(s.made), timeout: LOAD_MS, signal })
  offerUndo(app, null, said(s))
}
