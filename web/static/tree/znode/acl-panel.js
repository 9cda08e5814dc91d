// The ACL tab: the caller's permissions on a znode, and the ACL and the policy that decide them.

import { aclEditor, aclTable, permissionTable } from "../../access/acl-editor.js"
import { button, checkWritable, pathText, progress, writeButton } from "../../widgets/helpers.js"
import { openDialog } from "../../widgets/dialog.js"
import { h, patch } from "../../widgets/dom.js"
import { quiet, znodeLink } from "../../widgets/listing.js"
import { policyDialog, policyInEffect } from "../../access/policies.js"
import { asProblem, problemBox } from "../../connection/problems.js"
import { localError } from "../../connection/subtree.js"

/** Shows the ACL and the policy of a znode, with edit buttons if the caller may change them.
 * @param {App} app @param {string} path @param {() => void} onChange */
export function aclPanel(app, path, onChange) {
  const element = h("div", { class: "access" }, progress())
  const changed = () => { onChange(); void read() }
  async function read() {
    try {
      const [response, { access, identities }, policy] = await Promise.all([app.api.request("GET", app.api.url("/v1/acl", path)),
        /** @type {Promise<WhoAmI>} */ (app.api.get("/v1/whoami", undefined, { query: { path } })), policyInEffect(app, path)])
      const { acl, may } = await response.json(), superuser = identities.some((i) => i.scheme === "super")
      patch(element, h("h3", null, "Your permissions"), accessTable(access),
        quiet(superuser ? "You are a superuser, so you pass every policy and ACL." : policy ? "An operation must pass both the policy and the ACL." : "No policy covers this path, so the ACL alone decides."),
        h("h3", null, "ACL"), aclTable("ACL", acl), quiet("This ACL applies to this znode only. Children have their own."),
        !app.readOnly() && (may.includes("a") ? button("Edit ACL", () => edit(app, path, acl, response.etag, changed)) : h("p", { class: "notice" }, "You have no permission to edit this ACL.")),
        h("h3", null, "Policy"),
        policy ? [aclTable("Policy", policy.acl), quiet("This is the policy of ", znodeLink(policy.path), ". It covers that path and everything below it.")]
          : quiet("A policy protects a whole subtree, including the znodes that are created later.", !superuser && " Only a superuser can set one here."),
        (superuser || policy?.may.includes("a")) && writeButton(policy?.path === path ? "Edit policy" : "Set a policy here", "", () => policyDialog(app, path, policy, changed)))
    } catch (err) {
      patch(element, problemBox(err, read))
    }
  }
  void read()
  return element
}

/** @param {WhoAmI["access"]} access */
const accessTable = ({ may, policy, acl }) => permissionTable("Your permissions", "Granted by", [
  ...(policy ? [{ name: ["The policy of ", pathText(policy.path)], perms: policy.may }, { name: "The ACL", perms: acl?.may ?? "cdrwa" }] : []),
  { name: policy ? "Both (effective)" : "The ACL", perms: may }])

/** Opens the dialog for editing an ACL.
 * @param {App} app @param {string} path @param {Acl} acl @param {string} etag @param {() => void} changed */
function edit(app, path, acl, etag, changed) {
  if (!checkWritable(app)) return
  const editor = aclEditor(acl, "ACL")
  async function save() {
    try {
      await app.api.write("PUT", app.api.url("/v1/acl", path), { json: { acl: editor.entries() }, headers: { "If-Match": etag } })
    } catch (err) {
      throw asProblem(err).code === "bad_version" ? localError("Someone else changed this ACL. Close this dialog to see it.") : err
    }
    app.shell.toast("ACL saved.", { kind: "good" })
    changed()
  }
  openDialog({ title: "ACL", wide: true, buttons: [{ label: "Save", kind: "main", run: save }], body: [h("p", null, pathText(path)), editor.element] })
}
