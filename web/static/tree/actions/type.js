// The dialog that gives a key a type, or removes it.

import { typeOf, typeMistake, withType } from "../../connection/types.js"
import { visiblePath } from "../../connection/path.js"
import { openDialog } from "../../widgets/dialog.js"
import { fill, h } from "../../widgets/dom.js"
import { checkWritable, pathText, toastSuccess, txn } from "../../widgets/helpers.js"

const TYPES = ["string", "number", "boolean", "list"]

/** Opens the dialog. It changes only the version that it has read, and leaves the data as it is. @param {App} app @param {string} path */
export async function typeDialog(app, path) {
  if (!checkWritable(app)) return
  const znode = await withType(app.api, await app.api.get("/v1/znodes", path, { query: { format: "json" } }))
  const { data = "", encoding, stat: { version, czxid } } = znode
  const note = h("p", { class: "error", "aria-live": "polite" })
  const choice = h("select", { "aria-label": "Type", onchange: () => fill(note, mistake()) },
    h("option", { value: "inferred" }, "none: it takes any data"),
    TYPES.map((type) => h("option", { value: type }, type)))
  choice.value = znode.declared ? typeOf(znode) : "inferred"
  function mistake() {
    const isWrong = choice.value !== typeOf(znode) && typeMistake(encoding === "base64" ? "" : data, choice.value)
    return isWrong ? "The present value does not spell that type. Edit the value first." : ""
  }
  /** @param {Action} action */
  async function run(action) {
    if (mistake()) return false
    const type = choice.value
    const declared = type !== "inferred"
    if (!declared && !znode.declared) return true
    await txn(app, action, [{ op: "set", path, data, encoding, type, ...(declared && { declared }), version, czxid }])
    toastSuccess(app, `${visiblePath(path)} now has ${declared ? `the type ${type}` : "no type"}.`)
    return true
  }
  openDialog({
    title: "Change the type",
    body: [h("p", null, "holt refuses any text that does not spell the type of ", pathText(path), "."), choice, note],
    buttons: [{ label: "Change", kind: "main", run }],
  })
}
