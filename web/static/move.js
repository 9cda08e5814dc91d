// Moves or duplicates a subtree in one transaction.

import { check, curlBox, done, input, limits, mayWrite, must, shown, txn, txnUrl, unmark, visit, wait } from "./act.js"
import { curl } from "./curl.js"
import { field, fill, h } from "./dom.js"
import { openDialog } from "./dialog.js"
import { ownSession } from "./own-session.js"
import { isBelow, mistake, sequence } from "./path.js"
import { problemBox } from "./problems.js"
import { bytesIn, keepNumbers, parted, readTree, refusal, some, transaction } from "./subtree.js"
import { many, size } from "./time.js"

/** Opens the dialog for moving a subtree. @type {OnPath} */
export const moveDialog = (app, path) => place(app, path, true)

/** Opens the dialog for duplicating a subtree. @type {OnPath} */
export const duplicateDialog = (app, path) => place(app, path, false)

/** @param {App} app @param {string} path @param {boolean} moves */
function place(app, path, moves) {
  if (!mayWrite(app)) return
  const own = ownSession(app), box = curlBox(), label = moves ? "Move" : "Duplicate"
  const notes = h("div")
  const to = input(moves ? path : path + "-copy"), parents = check("Create missing parents")
  // The znodes to create. It is empty until the subtree has been read.
  let lines = /** @type {TreeLine[]} */ ([])
  let reading = Promise.resolve()

  function look() {
    fill(notes, wait()) // the previous summary is out of date
    reading = read().catch((err) => fill(notes, problemBox(err, look)))
  }
  async function read() {
    lines = []
    const most = await limits(app)
    const tree = await readTree(app, path, { znodes: most.txn_ops / 2, bytes: most.txn_bytes })
    const { kept, lost } = parted(tree.lines, own.owner)
    if (lost.length && (moves || !kept.length)) throw refusal(`Ephemerals of other sessions cannot be moved: ${some(lost)}`)
    lines = kept
    fill(notes, h("p", null, `${many(kept.length, "znode")} with ${size(bytesIn(kept))} of data. If any of them changes first, nothing is done. Versions and timestamps are reset.`),
      lost.length > 0 && h("p", { class: "notice" }, `${many(lost.length, "ephemeral")} of other sessions left out.`),
      kept.some((l) => sequence(l.path) >= 0) && h("p", { class: "notice" }, "Sequential names and their counters are kept."))
    draw()
  }
  const json = () => transaction(lines, path, to.value, moves, parents.box.checked)
  const ephemeral = () => lines.some((l) => l.mode === "ephemeral")
  function draw() {
    if (lines.length) box.say(curl("POST", txnUrl(app), { json: json(), headers: ephemeral() ? { "Holt-Session": "ID" } : {} }))
  }
  async function run() {
    await reading
    if (!lines.length) throw refusal("Not possible: see above.")
    must(to, mistake(to.value))
    must(to, (to.value === path || moves && isBelow(to.value, path)) && "Enter a different path. A znode cannot move below itself.")
    const place = to.value // the input may change during the request
    try {
      await txn(app, json().ops, ephemeral() ? own.id : "")
    } catch (err) {
      look()
      throw err
    }
    await keepNumbers(app, lines, place).catch(app.shell.problem)
    done(app, `${path} is ${moves ? "moved" : "copied"} to ${place}.`)
    if (moves) unmark(app, (p) => isBelow(p, path))
    visit(app, place)
  }
  openDialog({
    title: `${label} a znode`, buttons: [{ label, kind: "main", run }],
    body: [h("div", { oninput: draw }, h("p", null, shown(path), " and everything below it"), field("New path", to), parents.element, notes), box.element],
  })
  look()
}
