// The dialogs that revert a znode or a subtree to an earlier state, restore a deleted one, or undo one transaction. They
// preview the server's dry run, and write nothing if one of the previewed znodes has changed since.

import { aclChange, createdAcl } from "../../access/acl-change.js"
import { curl } from "../../connection/curl.js"
import { parent } from "../../connection/path.js"
import { openDialog } from "../../widgets/dialog.js"
import { fill, h } from "../../widgets/dom.js"
import { count, plural } from "../../widgets/format.js"
import { button, checkbox, checkWritable, curlBox, pathList, pathText, progress, toastSuccess } from "../../widgets/helpers.js"
import { versionAt, versionDiff, versionInFull, versionReader, versionsAround } from "../znode/history-diff.js"
import { asProblem, errorMessage, Problem, problemBox } from "../../connection/problems.js"
import { localError } from "../../connection/subtree.js"
import { listedChanges, planList, planRow, READ_CHANGES, valueChange, valueReader } from "./value-change.js"

const REVERT_TIMEOUT = 120000 // ms; a large revert takes many transactions

const NOTHING_TO_CHANGE = "There is nothing to change, because the current state is the same."

const verbs = { create: "Create", set: "Set the data of", set_acl: "Set the ACL of", delete: "Delete" }

/** @param {string} op */
const setsAcl = (op) => op === "set_acl" || op === "create"

/** @param {RevertPlan} plan */
const summary = ({ created, updated, deleted }) => `${plural(created, "znode")} created, ${count(updated)} updated, ${count(deleted)} deleted`

/** @param {App} app @param {RevertPlan} plan @param {number} to the zxid of the state that it restores @param {boolean} recursive */
function describePlan(app, plan, to, recursive = true) {
  const { changes, transactions, deleted } = plan
  const later = valueReader()
  const parents = new Set(changes.map((c) => parent(c.path)))
  const { shown, rest } = listedChanges(changes, (c) => c.op === "set_acl", (c) => c.op === "create")
  const rowsRead = shown.filter((c, i) => i < READ_CHANGES || setsAcl(c.op)).length
  const limit = 2 * rowsRead // leaves room for the changes of other znodes
  const [present, past] = [plan.zxid, to].map((zxid) => {
    const read = versionReader(app, plan.path, () => ({ before: zxid + 1, limit, recursive }))
    return (/** @type {string} */ path) => read(path, zxid)
  })
  /** @param {RevertPlan["changes"][0]} c @param {number} i */
  function row({ op, path }, i) {
    async function values() {
      const [old, next] = await versionsAround(op, (state) => state(path), present, past)
      if (op === "set_acl") return aclChange(old?.acl, next?.acl)
      return [
        valueChange(old, next, parents.has(path), (brief) => versionInFull(app, brief)),
        op === "create" && createdAcl(next?.acl),
      ]
    }
    return planRow(op, verbs[op], path, later(values, i, setsAcl(op)))
  }
  if (!changes.length) return h("p", { class: "notice" }, NOTHING_TO_CHANGE)
  return [
    h("p", null, h("strong", null, `Preview: ${summary(plan)}.`), " Data and ACLs are restored. ",
      transactions > 1 ? `This takes ${count(transactions)} transactions, so it is not atomic.` : "This is one atomic transaction."),
    deleted > 0 && h("p", { class: "notice" }, `${plural(deleted, "znode")} that did not exist then will be deleted.`),
    planList(shown.map(row), rest),
  ]
}

/** @param {App} app @param {string} url that of a dry run @returns {Promise<RevertPlan>} */
const readPlan = async (app, url) => (await app.api.request("POST", url, { timeout: REVERT_TIMEOUT })).json()

/** Explains that a znode already has the state, and offers to include its descendants if that would change them.
 * @param {RevertPlan | Problem} subtree the result of the dry run with descendants @param {() => void} include */
function unchangedNotice(subtree, include) {
  const failed = subtree instanceof Problem
  if (!failed && !subtree.changes.length) return h("p", { class: "notice" }, NOTHING_TO_CHANGE)
  return h("p", { class: "notice" }, "There is nothing to change in this znode itself. ", failed
    ? ["Its descendants could not be compared. ", errorMessage(subtree)]
    : ["Only its descendants differ from that state. ", button("Include descendants", include)])
}

/** Opens the dialog that restores a deleted znode with its descendants.
 * @param {App} app @param {HistoryChange} deletion @param {() => void} onDone */
export const restoreDialog = (app, { path, zxid }, onDone) => revertDialog(app, { path, to: zxid - 1, recursive: true, restores: true }, onDone)

/** Opens the dialog that reverts a path to its state at the zxid to.
 * @param {App} app @param {{path: string, to: number, recursive: boolean, restores?: boolean}} target @param {() => void} onDone */
export function revertDialog(app, { path, to, recursive, restores }, onDone) {
  if (!checkWritable(app)) return
  const [title, label] = restores ? ["Restore a znode", "Restore"] : ["Return to an earlier state", "Return to this state"]
  const intro = h("p")
  const preview = h("div")
  const box = curlBox()
  const descendants = checkbox("Include descendants")
  const url = (/** @type {RequestOptions["query"]} */ query) => app.api.url("/v1/revert", path, { to, recursive: descendants.box.checked, ...query })
  // The plan that the dialog shows, and the request that applies it. It is null unless there is something to apply.
  let shown = /** @type {{plan: RevertPlan, url: string} | null} */ (null)
  let latest = 0 // the number of the latest dry run

  const reload = () => dialog.hold(refresh())
  function includeDescendants() {
    descendants.box.checked = true
    descendants.box.focus()
    reload()
  }
  async function refresh() {
    const id = ++latest
    const isRecursive = descendants.box.checked
    shown = null
    fill(intro, pathText(path), ` is compared with its state at zxid ${to}.`)
    fill(preview, progress())
    box.say()
    try {
      const plan = await readPlan(app, url({ dry_run: true }))
      if (!plan.changes.length) {
        const subtreeUrl = url({ dry_run: true, recursive: true })
        const subtree = isRecursive ? plan : await readPlan(app, subtreeUrl).catch(asProblem)
        if (id === latest) fill(preview, unchangedNotice(subtree, includeDescendants))
        return
      }
      const diff = plan.changes.some((c) => c.path === path) &&
        await versionDiff(app, await versionAt(app, path, plan.zxid), await versionAt(app, path, to))
      if (id !== latest) return
      shown = { plan, url: url({ unchanged_since: plan.zxid }) }
      fill(intro, pathText(path), ` will return to its state at zxid ${to}.`,
        !restores && " The change at that zxid is kept, and later ones are discarded.")
      fill(preview, describePlan(app, plan, to, isRecursive),
        !isRecursive && h("p", { class: "quiet" }, "Descendants stay as they are, unless you include them."),
        diff && [h("h3", null, "Changes to ", pathText(path)), diff])
      box.say(curl("POST", shown.url))
    } catch (err) {
      if (id === latest) fill(preview, problemBox(err, reload))
    }
  }
  async function run() {
    if (!shown) throw localError(`Cannot ${label.toLowerCase()}: see the message above.`)
    try {
      const result = await (await app.api.writeOnce("POST", shown.url, { timeout: REVERT_TIMEOUT })).json()
      toastSuccess(app, `${path} is back to its state at zxid ${to}: ${summary(result)}.`)
    } catch (err) {
      await refresh()
      const { code, body } = asProblem(err)
      throw code === "bad_version" && !body.applied ? localError("A znode changed after the preview, so nothing was written. Check the new preview and try again.") : err
    }
    onDone()
  }
  descendants.box.checked = recursive
  descendants.box.addEventListener("change", reload)
  const dialog = openDialog({
    title,
    wide: true,
    buttons: [{ label, kind: "main", run, possible: () => !!shown }],
    body: [intro, descendants.element, preview, box.element],
  })
  reload()
}

/** Opens the dialog that undoes what one transaction did at and below a path.
 * @param {App} app @param {string} path @param {number} transaction its zxid @param {() => void} onDone */
export function undoTransactionDialog(app, path, transaction, onDone) {
  if (!checkWritable(app)) return
  const url = (/** @type {boolean} */ dryRun) => app.api.url("/v1/revert", path, { transaction, recursive: true, dry_run: dryRun })
  const preview = h("div", null, progress())
  const intro = h("p", null, `Transaction ${transaction}, at and below `, pathText(path), ":")
  const box = curlBox()
  const reload = () => dialog.hold(refresh())
  let possible = false
  async function refresh() {
    try {
      const plan = await readPlan(app, url(true))
      possible = plan.changes.length > 0
      if (possible) {
        fill(intro, `This undoes transaction ${transaction} at and below `, pathText(path), ". Other changes are kept.")
        box.say(curl("POST", url(false)))
      }
      const skipped = (plan.skipped || []).map((z) => z.path)
      fill(preview, (possible || !skipped.length) && describePlan(app, plan, transaction - 1), skipped.length > 0 && h("div", { class: "notice" },
        "These znodes are not fully restored, because they have new children or their history is incomplete:", pathList(skipped)))
    } catch (err) {
      const { code, path: changed } = asProblem(err)
      if (code !== "bad_version" || !changed) return void fill(preview, problemBox(err, reload))
      fill(preview, h("p", { class: "notice" }, "It cannot be undone, because ", pathText(changed),
        " has changed since. To discard the later changes too, return to an earlier state in the History tab."))
    }
  }
  async function run() {
    if (!possible) throw localError("Cannot undo: see the message above.")
    const result = await (await app.api.writeOnce("POST", url(false), { timeout: REVERT_TIMEOUT })).json()
    toastSuccess(app, `The transaction was undone: ${summary(result)}.`)
    onDone()
  }
  const dialog = openDialog({
    title: "Undo a transaction",
    wide: true,
    buttons: [{ label: "Undo", kind: "main", run, possible: () => possible }],
    body: [intro, preview, box.element],
  })
  reload()
}
