// The dialog for deleting znodes.

import { readEach } from "../../connection/reads.js"
import {
  curlBox, input, fetchLimits, checkWritable, rejectIf, pathList, pathText, readTxn, txnUrl, unmark, showResult,
} from "../../widgets/helpers.js"
import { curl, holtCommand } from "../../connection/curl.js"
import { field, h } from "../../widgets/dom.js"
import { openDialog } from "../../widgets/dialog.js"
import { base, isBelow, parent, visible, visiblePath } from "../../connection/path.js"
import { Preview } from "../../widgets/plan.js"
import { asProblem, errorMessage } from "../../connection/problems.js"
import { deleteOp, readStats, subtreeSize, localError, topmost } from "../../connection/subtree.js"
import { count, plural, size } from "../../widgets/format.js"
import { checkUndoEntry, offerUndo, readUndoEntry, UNDO_LIMITS } from "./undo.js"

/** word is the text that the user must type, if any.
 * @typedef {{items: DeleteTarget[], word: string, fits: boolean, undoable: boolean}} DeletePlan */

// The longest name that the user is asked to type as confirmation.
const NAME_LIMIT = 40
// The most znodes that are searched for ephemerals.
const MAX_EXAMINED = 5000

/** Returns the session of each ephemeral in the subtrees, or null if they are too large or cannot be read.
 * @param {App} app @param {DeleteTarget[]} items */
async function ephemeralOwners(app, items) {
  if (total(items) > MAX_EXAMINED) return null
  const znodes = await readEach(items, async (item) => (item.descendants ? readStats(app.api, item.path) : [item])).catch(() => null)
  return znodes && znodes.flat().map(({ stat }) => stat.ephemeral_owner).filter(Boolean)
}

/** Warns about the ephemerals that a delete includes, or returns "". @param {string[] | null} owners */
function ephemeralsWarning(owners) {
  if (!owners) return "This also deletes any ephemeral znodes of live sessions, such as held locks. Their clients may not expect that."
  const sessions = [...new Set(owners)]
  if (!sessions.length) return ""
  const deletes = `This deletes ${plural(owners.length, "ephemeral znode")}`
  if (sessions.length === 1) return `${deletes} of a live session (${sessions[0]}). Its client may not expect that.`
  return `${deletes} of ${count(sessions.length)} live sessions. Their clients may not expect that.`
}

/** Reads the stat of each path and the size of its subtree.
 * @param {App} app @param {string[]} paths @returns {Promise<DeleteTarget[]>} */
async function inspect(app, paths) {
  const { results } = await readTxn(app, paths.map((path) => ({ op: "exists", path })))
  return readEach(results.filter((result) => result.stat), async ({ path, stat }) => {
    const subtree = stat.num_children ? await subtreeSize(app, path) : { znodes: 1, bytes: stat.data_length }
    return { path, stat, descendants: subtree.znodes - 1, bytes: subtree.bytes }
  })
}

/** Counts the znodes, including descendants. @param {DeleteTarget[]} items */
const total = (items) => items.reduce((n, i) => n + 1 + i.descendants, 0)

/** Builds the request that deletes the items, unless their data or their ACLs have changed.
 * @param {App} app @param {DeleteTarget[]} items @returns {[string, string, any]} */
function request(app, items) {
  const ops = items.map(({ path, stat, descendants }) => (
    { ...deleteOp(path, stat), ...(descendants > 0 && { recursive: true }) }))
  return ["POST", txnUrl(app), { json: { ops } }]
}

/** Deletes each batch atomically. Continues after a rejected batch, and stops when the action is cancelled.
 * @param {App} app @param {Action} action @param {DeleteTarget[][]} batches
 * @param {(text: string) => void} onProgress */
async function deleteAll(app, action, batches, onProgress) {
  const deleted = /** @type {DeleteTarget[]} */ ([]), unknown = /** @type {DeleteTarget[]} */ ([]), failures = []
  for (const [i, batch] of batches.entries()) {
    if (action.signal.aborted) break
    if (i) onProgress(`${i} of ${batches.length} …`)
    try {
      const [method, url, options] = request(app, batch)
      await app.api.write(method, url, { ...options, action })
      deleted.push(...batch)
    } catch (err) {
      failures.push({ path: batch[0].path, err })
      const { code } = asProblem(err)
      if (code === "outcome_unknown") unknown.push(...batch)
      // The remaining batches would fail too.
      if (code === "outcome_unknown" || code === "no_leader") break
    }
  }
  return { deleted, unknown, failures }
}

/** Asks for confirmation, then deletes the znodes and their descendants. @type {OnPaths} */
export function deleteDialog(app, paths) {
  if (!checkWritable(app)) return
  const tops = topmost(paths)
  if (tops.includes("/")) return void app.shell.toast("The root cannot be deleted.")
  const box = curlBox()
  const confirmation = input("")
  /** @type {Preview<DeletePlan>} */
  const preview = new Preview(() => preview.explainWait(app.api, summarize()))

  async function summarize() {
    const items = await inspect(app, tops)
    const [limits, owners] = await Promise.all([fetchLimits(app), ephemeralOwners(app, items)])
    const n = total(items), bytes = items.reduce((s, x) => s + x.bytes, 0), name = base(items[0]?.path || "")
    const huge = items.find((x) => x.descendants >= limits.tree_delete)
    const fits = n <= limits.tree_delete && items.length <= limits.txn_ops
    const undoable = n <= UNDO_LIMITS.znodes && bytes <= UNDO_LIMITS.bytes
    const isTypable = items.length === 1 && name === visiblePath(name) && name.length <= NAME_LIMIT
    const word = n === items.length ? "" : isTypable ? name : String(n)
    const notes = [
      ephemeralsWarning(owners),
      word && "Znodes added or changed below it in the meantime are deleted too.",
      !undoable && "This delete is too large to undo. The History tab of the parent can restore it while the history retains it.",
      !fits && !huge && "The znodes do not fit in one transaction, so they are deleted one by one.",
    ]
    const content = [h("p", null, n ? `${plural(n, "znode")} with ${size(bytes)} of data:` : "Already deleted."),
      pathList(items.map((x) => x.path + (x.descendants ? ` and ${count(x.descendants)} below` : ""))), notes.map((t) => t && h("p", { class: "notice" }, t)),
      huge ? h("div", { class: "problem" }, pathText(huge.path), ` is too large: the limit is ${count(limits.tree_delete)} znodes. This command deletes it in steps, not atomically: `,
        h("code", null, holtCommand(app.api, "rm", "-r", "--batch", huge.path)))
        : word && field(["Type ", h("kbd", null, word), " to delete"], confirmation)]
    const value = n && !huge ? { items, word, fits, undoable } : undefined
    function onShown() {
      box.say(...(value ? [curl(...request(app, items))] : []))
      confirmation.value = ""
      if (word) confirmation.focus()
    }
    return { content, value, onShown }
  }

  /** @param {Action} action @param {DeletePlan} plan */
  async function run(action, { items: all, word, fits, undoable }) {
    rejectIf(confirmation, confirmation.value !== word && `Type ${word} to confirm.`)
    const { turn } = app.api
    let copy = !undoable ? null : await app.api.explainWait(action, readUndoEntry(app, all)).catch(async (err) => {
      if (!app.api.isLeaderless) await preview.refresh() // Without a leader, a new preview would fail too.
      throw err
    })
    if (action.signal.aborted) return
    if (copy) {
      const { usable, warning } = checkUndoEntry(copy)
      if (warning && !confirm(`${visible(warning)}\n\nDelete anyway?`)) throw localError("Nothing was deleted.")
      if (!usable) copy = null
    }
    const batches = fits ? [all] : all.map((i) => [i])
    const { deleted, unknown, failures } = await deleteAll(app, action, batches, d.showStatus)
    if (turn.signal.aborted) return // The copies are not for the next user.
    const undoFor = (/** @type {DeleteTarget[]} */ batch) => copy && { ...copy, trees: copy.trees.filter((t) => batch.find((i) => i.path === t[0].path)) }
    const deletedAncestor = (/** @type {string} */ p) => deleted.find((i) => isBelow(p, i.path))
    unmark(app, deletedAncestor)
    if (unknown.length) offerUndo(app, undoFor(unknown), `No response was received, so ${unknown.length === 1 ? unknown[0].path : plural(unknown.length, "znode")} may or may not have been deleted.`, true)
    if (deleted.length) offerUndo(app, undoFor(deleted), `${deleted.length === 1 ? deleted[0].path : plural(deleted.length, "znode")}${total(deleted) > deleted.length ? " and all descendants" : ""} deleted.`)
    const here = app.route.address.section === "tree" && deletedAncestor(app.route.address.path)
    if (here) showResult(app, action, parent(here.path))
    if (!failures.length) return
    await preview.refresh()
    throw fits ? failures[0].err : localError(`${deleted.length} of ${all.length} deleted. ${failures.slice(0, 5).map((r) => `${r.path}: ${errorMessage(r.err)}`).join(" ")}`)
  }
  const d = openDialog({
    title: tops[1] ? `Delete ${tops.length} znodes` : "Delete a znode",
    preview,
    body: [preview.element, box.element],
    buttons: [{ label: "Delete", kind: "danger", run }],
  })
}
