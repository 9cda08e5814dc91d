// Moves or duplicates a subtree in one transaction.

import { checkbox, curlBox, toastSuccess, input, fetchLimits, checkWritable, rejectIf, pathText, txn, txnUrl, unmark, showZnode, progress } from "./helpers.js"
import { curl } from "./curl.js"
import { field, fill, h } from "./dom.js"
import { openDialog } from "./dialog.js"
import { pageSession } from "./page-session.js"
import { isBelow, pathError, sequence } from "./path.js"
import { problemBox } from "./problems.js"
import { dataSize, restoreCounters, splitEphemerals, readTree, localError, samplePaths, copyTransaction } from "./subtree.js"
import { plural, size } from "./format.js"

/** Opens the dialog for moving a subtree. @type {OnPath} */
export const moveDialog = (app, path) => copyDialog(app, path, true)

/** Opens the dialog for duplicating a subtree. @type {OnPath} */
export const duplicateDialog = (app, path) => copyDialog(app, path, false)

/** @param {App} app @param {string} path @param {boolean} moves */
function copyDialog(app, path, moves) {
  if (!checkWritable(app)) return
  const own = pageSession(app), box = curlBox(), label = moves ? "Move" : "Duplicate"
  const notes = h("div")
  const to = input(moves ? path : path + "-copy"), parents = checkbox("Create missing parents")
  // The znodes to create. It is empty until the subtree has been read.
  let lines = /** @type {TreeLine[]} */ ([])
  let reading = Promise.resolve()

  function refresh() {
    fill(notes, progress()) // the previous summary is out of date
    reading = read().catch((err) => fill(notes, problemBox(err, refresh)))
  }
  async function read() {
    lines = []
    const limits = await fetchLimits(app)
    const tree = await readTree(app, path, { znodes: limits.txn_ops / 2, bytes: limits.txn_bytes })
    const { kept, lost } = splitEphemerals(tree.lines, own.owner)
    if (lost.length && (moves || !kept.length)) throw localError(`Ephemerals of other sessions cannot be moved: ${samplePaths(lost)}`)
    lines = kept
    fill(notes, h("p", null, `${plural(kept.length, "znode")} with ${size(dataSize(kept))} of data. If any of them changes first, nothing is done. Versions and timestamps are reset.`),
      lost.length > 0 && h("p", { class: "notice" }, `${plural(lost.length, "ephemeral")} of other sessions left out.`),
      kept.some((l) => sequence(l.path) >= 0) && h("p", { class: "notice" }, "Sequential names and their counters are kept."))
    draw()
  }
  const json = () => copyTransaction(lines, path, to.value, moves, parents.box.checked)
  const ephemeral = () => lines.some((l) => l.mode === "ephemeral")
  function draw() {
    if (lines.length) box.say(curl("POST", txnUrl(app), { json: json(), headers: ephemeral() ? { "Holt-Session": "ID" } : {} }))
  }
  async function run() {
    await reading
    if (!lines.length) throw localError("Not possible: see above.")
    rejectIf(to, pathError(to.value))
    rejectIf(to, (to.value === path || moves && isBelow(to.value, path)) && "Enter a different path. A znode cannot move below itself.")
    const target = to.value // the input may change during the request
    try {
      await txn(app, json().ops, ephemeral() ? own.id : "")
    } catch (err) {
      refresh()
      throw err
    }
    await restoreCounters(app, lines, target).catch(app.shell.showError)
    toastSuccess(app, `${path} is ${moves ? "moved" : "copied"} to ${target}.`)
    if (moves) unmark(app, (p) => isBelow(p, path))
    showZnode(app, target)
  }
  openDialog({
    title: `${label} a znode`, buttons: [{ label, kind: "main", run }],
    body: [h("div", { oninput: draw }, h("p", null, pathText(path), " and everything below it"), field("New path", to), parents.element, notes), box.element],
  })
  refresh()
}
