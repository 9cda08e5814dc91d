// The ways to continue after an undo was refused, because a znode has taken the place of a deleted one or a parent is
// missing. Each is tried without writing, so that only those are offered that work.

import { aclChange } from "../../access/acl-change.js"
import { isOpen, sameAcl } from "../../connection/acl.js"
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
import { listedChanges, planList, planRow, valueSummary, verbs } from "./value-change.js"

const CHANGES_READ = 200 // of a znode, in the search for its deletion

/** finish discards the copy, and repeat shows its undo again.
 * @typedef {{app: App, entry: UndoEntry, finish: () => void, repeat: () => void}} RefusedUndo */
/** @typedef {{about: any, button?: import("../../widgets/dialog.js").DialogButton}} Remedy */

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

/** A deleted znode, and the one that has its path now.
 * @typedef {{old: TreeLine, now: TreeLine & {stat: Stat}}} Recreated */

/** Reports whether the user can give a znode its old ACL back without widening the access to it.
 * @param {App} app @param {Recreated} znode */
async function mayRestoreAcl(app, { old, now }) {
  return !!now.acl && isOpen(now.acl) && (await app.api.get("/v1/acl", old.path)).may.includes("a")
}

/** Lists the changes that give znodes their old ACLs back. @param {Recreated[]} znodes */
const aclRows = (znodes) =>
  znodes.map(({ old, now }) => planRow("set_acl", verbs.set_acl, old.path, aclChange(now.acl, old.acl)))

/** Explains how to restore jobs whose queue has an ACL that the undo does not replace.
 * @param {Recreated[]} znodes @returns {Remedy} */
const aclAdvice = (znodes) => ({
  about: [
    h("p", null, "The deleted jobs are restored only under their old ACLs, so that they get no new readers. ",
      "Make these changes in the ACL tab, or ask an administrator, and then use Undo… in the header."),
    planList(aclRows(znodes)),
  ],
})

/** Offers to restore the deleted jobs, behind any new ones that have their numbers. The parents that exist again get
 * their old ACLs back in the same transaction, so that nothing is exposed.
 * @param {RefusedUndo} refused @returns {Promise<Remedy | null>} */
async function restoreJobs({ app, entry, finish }) {
  const { kept } = splitEphemerals(entry.trees.flat(), "")
  if (!kept.some(({ path, mode }) => isJob(path, mode))) return null
  const { results } = await readTxn(app, kept.map(({ path }) => ({ op: "exists", path })))
  const existing = new Set(kept.filter((_, i) => results[i].exists))
  const queues = new Set([...existing].filter(({ path, mode }) => isJob(path, mode)).map(({ path }) => parent(path)))
  const jobs = kept.filter(({ path, mode }) => isJob(path, mode) && queues.has(parent(path)))
  const others = kept.filter(({ path }) => !jobs.some((job) => isBelow(path, job.path)))
  const created = others.filter((line) => !existing.has(line))
  /** @type {Recreated[]} */
  const parents = await readEach(others.filter((line) => existing.has(line)), async (old) =>
    ({ old, now: await app.api.get("/v1/tree", old.path, { query: { include: "data,acl", depth: 0 } }) }))
  const withOtherAcl = parents.filter(({ old, now }) => !sameAcl(old.acl, now.acl))
  if (!jobs.length && !withOtherAcl.length) return null
  const restorable = await readEach(withOtherAcl, (znode) => mayRestoreAcl(app, znode))
  if (restorable.includes(false)) return aclAdvice(withOtherAcl)
  const aclWrites = withOtherAcl.map(({ old: { path, acl } }) => ({ op: "set_acl", path, acl }))
  const checks = parents.map(({ old: { path }, now: { stat } }) =>
    ({ op: "check", path, czxid: stat.czxid, aversion: stat.aversion }))
  const writes = [...createOps(created, (path) => path), ...jobs.map((job) => appendOp(job, job.path))]
  const changed = parents.filter(({ old, now }) => !sameData(old, now)).map(({ old }) => old.path)
  const { shown, rest } = listedChanges(writes, () => false, () => true)
  const createRows = shown.map((op) => planRow("create", "Create", op.path, valueSummary(undefined, op)))
  /** @param {Action} action */
  async function run(action) {
    // The ACLs come last, because the old ones may not let the user create children.
    await txnWithRaises(app, action, [...checks, ...writes, ...aclWrites], raiseOps(created))
    if (jobs.length || !changed.length) finish() // A second undo would add the jobs again.
    const renumbered = jobs.length ? `, with ${plural(jobs.length, "job")} under new numbers` : ""
    toastSuccess(app, `${plural(writes.length, "znode")} restored${renumbered}.`)
  }
  return {
    about: [
      jobs.length > 0 && h("p", null,
        "New jobs have the numbers of the deleted ones, which can be added at the end instead. ",
        "The znodes below them, such as their delays and their attempts, are not restored."),
      aclWrites.length > 0 && h("p", null,
        "The recreated znodes get their old ACLs back. The jobs that were added since keep their own."),
      planList([...aclRows(withOtherAcl), ...createRows], rest),
      changed.length > 0 && h("div", { class: "notice" }, "These znodes keep their current values:", pathList(changed)),
    ],
    button: { label: jobs.length ? "Add the jobs at the end" : "Restore the jobs", kind: "main", run },
  }
}

/** Opens a dialog with a remedy for a refused undo, and reports whether there is one.
 * @param {RefusedUndo} refused @param {import("../../connection/problems.js").Problem} problem
 * @param {string} reason @param {AbortSignal} signal */
export async function offerRemedy(refused, { code, path }, reason, signal) {
  // The undo of a copy also has other writes, which the first two remedies would leave out.
  const forConflict = refused.entry.ops?.length ? [] : [undoWithHistory, restoreJobs]
  for (const find of code === "no_node" ? [restoreParent] : forConflict) {
    const remedy = await find(refused, path).catch(() => null)
    if (!remedy || signal.aborted) continue
    const body = [h("p", null, reason), remedy.about]
    openDialog({ title: "The undo needs a decision", wide: true, body, buttons: remedy.button ? [remedy.button] : [] })
    return true
  }
  return false
}
