// The ways to continue after an undo was refused, because a znode has taken the place of a deleted one or a parent is
// missing. Each is tried without writing, so that only those are offered that work.

import { sameAcl } from "../../connection/acl.js"
import { ancestors, isBelow, parent } from "../../connection/path.js"
import { readEach } from "../../connection/reads.js"
import { commonAncestor, createOps, sameData, splitEphemerals } from "../../connection/subtree.js"
import { openDialog } from "../../widgets/dialog.js"
import { h } from "../../widgets/dom.js"
import { plural } from "../../widgets/format.js"
import { pathList, pathText, readTxn, toastSuccess } from "../../widgets/helpers.js"
import { raiseOps, txnWithRaises } from "./counters.js"
import { appendOp, isJob } from "./jobs.js"
import { restoreDialog, undoTransactionDialog } from "./revert.js"
import { listedChanges, planList, planRow, valueSummary } from "./value-change.js"

const CHANGES_READ = 200 // of a znode, in the search for its deletion

/** finish discards the copy, and repeat shows its undo again.
 * @typedef {{app: App, entry: UndoEntry, finish: () => void, repeat: () => void}} RefusedUndo */
/** @typedef {{about: any, button: import("../../widgets/dialog.js").DialogButton}} Remedy */

/** Returns the retained deletions of a znode, newest first.
 * @param {App} app @param {string} path @returns {Promise<HistoryChange[]>} */
async function deletions(app, path) {
  const { changes } = await app.api.get("/v1/history", path, { query: { limit: CHANGES_READ } })
  return changes.filter((/** @type {HistoryChange} */ change) => change.op === "delete")
}

/** Offers the history's undo, which can also give a recreated parent its value and its ACL back.
 * @param {RefusedUndo} refused @param {string} path the znode that exists @returns {Promise<Remedy | null>} */
async function undoWithHistory({ app, entry, finish }, path) {
  const roots = entry.trees.map(([root]) => root.path)
  const root = roots.find((one) => isBelow(path, one))
  if (!root || entry.epoch !== app.api.epoch) return null
  const deletion = (await deletions(app, root)).findLast(({ zxid }) => zxid > entry.zxid)
  if (!deletion) return null
  const scope = commonAncestor(roots)
  const dryRun = app.api.url("/v1/revert", scope, { transaction: deletion.zxid, recursive: true, dry_run: true })
  const { changes } = await (await app.api.request("POST", dryRun)).json()
  if (!changes.length) return null
  // Several subtrees may have been deleted in several transactions, so their copy is kept.
  const onDone = () => roots.length === 1 && finish()
  const run = () => undoTransactionDialog(app, scope, deletion.zxid, onDone)
  return {
    about: h("p", null, "The history can undo the delete, and keeps the znodes that were added since."),
    button: { label: "Undo with the history…", kind: "main", run },
  }
}

/** Offers to restore the topmost missing ancestor from the history.
 * @param {RefusedUndo} refused @param {string} path the missing parent @returns {Promise<Remedy | null>} */
async function restoreParent({ app, repeat }, path) {
  const { results } = await readTxn(app, [...ancestors(path), path].map((one) => ({ op: "exists", path: one })))
  const missing = results.find((result) => !result.exists)
  const [deletion] = missing ? await deletions(app, missing.path) : []
  if (!deletion) return null
  return {
    about: h("p", null, "The history can restore ", pathText(deletion.path), ". After that, you can repeat the undo."),
    button: { label: "Restore the parent…", kind: "main", run: () => restoreDialog(app, deletion, repeat) },
  }
}

/** Offers to restore the deleted jobs behind new ones that have their numbers. The parents that exist again must have
 * their old ACLs, so that nothing is exposed.
 * @param {RefusedUndo} refused @returns {Promise<Remedy | null>} */
async function appendJobs({ app, entry, finish }) {
  const { kept } = splitEphemerals(entry.trees.flat(), "")
  const { results } = await readTxn(app, kept.map(({ path }) => ({ op: "exists", path })))
  const existing = new Set(kept.filter((_, i) => results[i].exists))
  const queues = new Set([...existing].filter(({ path, mode }) => isJob(path, mode)).map(({ path }) => parent(path)))
  const jobs = kept.filter(({ path, mode }) => isJob(path, mode) && queues.has(parent(path)))
  const others = kept.filter(({ path }) => !jobs.some((job) => isBelow(path, job.path)))
  const created = others.filter((line) => !existing.has(line))
  if (!jobs.length) return null
  const parents = await readEach(others.filter((line) => existing.has(line)), async (old) =>
    ({ old, now: await app.api.get("/v1/tree", old.path, { query: { include: "data,acl", depth: 0 } }) }))
  if (parents.some(({ old, now }) => !sameAcl(old.acl, now.acl))) return null
  const checks = parents.map(({ old: { path }, now: { stat } }) =>
    ({ op: "check", path, czxid: stat.czxid, aversion: stat.aversion }))
  const writes = [...createOps(created, (path) => path), ...jobs.map((job) => appendOp(job, job.path))]
  const changed = parents.filter(({ old, now }) => !sameData(old, now)).map(({ old }) => old.path)
  const { shown, rest } = listedChanges(writes, () => false, () => true)
  /** @param {Action} action */
  async function run(action) {
    await txnWithRaises(app, action, [...checks, ...writes], raiseOps(created))
    if (!changed.length) finish()
    const restored = plural(writes.length, "znode")
    toastSuccess(app, `${restored} restored, with ${plural(jobs.length, "job")} under new numbers.`)
  }
  return {
    about: [
      h("p", null, "New jobs have the numbers of the deleted ones, which can be added at the end instead. ",
        "The znodes below them, such as their delays and their attempts, are not restored."),
      planList(shown.map((op) => planRow("create", "Create", op.path, valueSummary(undefined, op))), rest),
      changed.length > 0 && h("div", { class: "notice" }, "These znodes keep their current values:", pathList(changed)),
    ],
    button: { label: "Add the jobs at the end", kind: "main", run },
  }
}

/** Opens a dialog with a remedy for a refused undo, and reports whether there is one.
 * @param {RefusedUndo} refused @param {import("../../connection/problems.js").Problem} problem
 * @param {string} reason @param {AbortSignal} signal */
export async function offerRemedy(refused, { code, path }, reason, signal) {
  // The undo of a copy also has other writes, which the first two remedies would leave out.
  const forConflict = refused.entry.ops?.length ? [] : [undoWithHistory, appendJobs]
  for (const find of code === "no_node" ? [restoreParent] : forConflict) {
    const remedy = await find(refused, path).catch(() => null)
    if (!remedy || signal.aborted) continue
    const body = [h("p", null, reason), remedy.about]
    openDialog({ title: "The undo needs a decision", wide: true, body, buttons: [remedy.button] })
    return true
  }
  return false
}
