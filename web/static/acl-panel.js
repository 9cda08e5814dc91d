// Shows and edits the ACL of a znode.

import { button, input, checkWritable, rejectIf, pathText } from "./helpers.js"
import { openDialog } from "./dialog.js"
import { fill, h } from "./dom.js"
import { visible } from "./path.js"
import { asProblem, problemBox } from "./problems.js"

/** @typedef {Acl[number]} Entry */

const perms = /** @type {[string, string][]} */ ([["r", "Read"], ["w", "Edit data"], ["c", "Create children"], ["d", "Delete children"], ["a", "Edit ACL"]])
const kinds = /** @type {[string, string, string][]} */ ([["world", "Everyone", ""], ["auth", "Me (the signed-in user)", ""], ["ip", "IP address or range", "10.0.0.0/8"],
  ["digest", "User and password hash", "user:hash, as printed by holt digest"], ["x509", "Client certificate", "CN=name"]])

/** Describes the identity that an ACL entry applies to. @param {Entry} e */
export function identityLabel({ scheme, id }) {
  if (scheme === "world") return "Everyone"
  if (scheme === "digest") return `User ${id.replace(/:.*/s, "")}`
  return `${{ ip: "Address", x509: "Certificate", auth: "Me" }[scheme] || scheme} ${id}`.trim()
}

/** Shows the ACL of a znode, with an edit button if the caller may change it.
 * @param {App} app @param {string} path @param {() => void} onChange */
export function aclPanel(app, path, onChange) {
  const element = h("div", null, h("p", { role: "status" }, "Loading…"))
  async function read() {
    try {
      const response = await app.api.request("GET", app.api.url("/v1/acl", path))
      const { acl, may } = await response.json()
      fill(element, table(acl), h("p", { class: "quiet" }, "This ACL applies to this znode only. Children have their own."),
        !app.readOnly() && (may.includes("a") ? button("Edit ACL", () => edit(app, path, acl, response.etag, () => { onChange(); void read() })) : h("p", { class: "notice" }, "You have no permission to edit this ACL.")))
    } catch (err) {
      fill(element, problemBox(err, read))
    }
  }
  void read()
  return element
}

/** @param {Entry[]} acl */
const table = (acl) => h("div", { class: "scroll" }, h("table", { "aria-label": "ACL" }, h("thead", null, h("tr", null, h("th", null, "Identity"), perms.map(([, text]) => h("th", null, text)))),
  h("tbody", null, acl.map((e) => h("tr", null, h("th", { scope: "row", title: `${e.scheme}:${e.id}` }, h("bdi", null, visible(identityLabel(e)))), perms.map(([p]) => h("td", null, e.perms.includes(p) ? "yes" : "no")))))))

/** Opens the dialog for editing an ACL.
 * @param {App} app @param {string} path @param {Entry[]} acl @param {string} etag @param {() => void} changed */
function edit(app, path, acl, etag, changed) {
  if (!checkWritable(app)) return
  let list = acl.map((e) => ({ ...e }))
  const body = h("div"), id = input("", { "aria-label": "Identity ID" })
  const kind = h("select", { "aria-label": "Identity", onchange: hint }, kinds.map(([value, text]) => h("option", { value }, text)))
  kind.value = "world"
  function hint() {
    const example = kinds.find(([k]) => k === kind.value)?.[2]
    id.hidden = !example
    id.placeholder = example || ""
  }
  function add() {
    const one = { scheme: kind.value, id: kind.value === "world" ? "anyone" : id.hidden ? "" : id.value.trim(), perms: "r" }
    if (!id.hidden && !one.id) return id.focus()
    list.push(one)
    draw()
  }
  function draw() {
    fill(body, list.map((e) => h("fieldset", null, h("legend", null, pathText(identityLabel(e))), h("div", { class: "row" },
      perms.map(([p, text]) => h("label", null, h("input", { type: "checkbox", checked: e.perms.includes(p), onchange: (/** @type {any} */ x) => {
        e.perms = x.target.checked ? e.perms + p : e.perms.replace(p, "")
      } }), " ", text)), button("Remove", () => { list = list.filter((o) => o !== e); draw() })))))
  }
  async function save() {
    rejectIf(kind, !list.length && "Add at least one entry.")
    rejectIf(body, list.some((e) => !e.perms) && "Give each entry a permission, or remove it.")
    rejectIf(body, !list.some((e) => e.perms.includes("a")) && !confirm("No entry grants admin permission, so only the superuser will be able to edit this ACL. Save it anyway?") && "Not saved: no entry grants admin permission.")
    try {
      await app.api.write("PUT", app.api.url("/v1/acl", path), { json: { acl: list }, headers: { "If-Match": etag } })
    } catch (err) {
      rejectIf(body, asProblem(err).code === "bad_version" && "Someone else changed this ACL. Close this dialog to see it.")
      throw err
    }
    app.shell.toast("ACL saved.", { kind: "good" })
    changed()
  }
  hint()
  draw()
  openDialog({ title: "ACL", wide: true, buttons: [{ label: "Save", kind: "main", run: save }], body: [h("p", null, pathText(path)), body, h("div", { class: "row" }, kind, id, button("Add", add))] })
}
