// Lists, sets and removes the policies of subtrees.

import { sameAcl } from "../connection/acl.js"
import { aclEditor, aclSummary } from "./acl-editor.js"
import { curl } from "../connection/curl.js"
import { openDialog } from "../widgets/dialog.js"
import { field, h } from "../widgets/dom.js"
import { count, plural } from "../widgets/format.js"
import { checkWritable, curlBox, input, pathText, rejectIf, toastSuccess, writeButton } from "../widgets/helpers.js"
import { cell, PAGE, quiet, shortZnodeLink, wideTable } from "../widgets/listing.js"
import { parent, pathError, visiblePath } from "../connection/path.js"
import { asProblem } from "../connection/problems.js"
import { localError } from "../connection/subtree.js"
import { icon } from "../widgets/icons.js"

/** Returns the policy that covers a path, or undefined if there is none.
 * @param {App} app @param {string} path @returns {Promise<Policy | undefined>} */
export const policyInEffect = (app, path) => app.api.get("/v1/policies", path).catch((err) => (asProblem(err).code === "no_policy" ? undefined : Promise.reject(err)))

/** Opens the dialog for setting a policy.
 * @param {App} app @param {string} path "" to ask for the path
 * @param {Policy | undefined} current the policy in effect at the path, whose entries are the starting point
 * @param {() => void} onChange */
export function policyDialog(app, path, current, onChange) {
  if (!checkWritable(app)) return
  const pathInput = input(path, { placeholder: "/teams/pay" }), editor = aclEditor(current?.acl || [], "policy")
  async function save() {
    const target = pathInput.value
    rejectIf(pathInput, pathError(target))
    const acl = editor.entries()
    // A policy has no version that a write could check, so it is compared just before the write.
    const now = await policyInEffect(app, target)
    if (now?.path === target && current?.path !== target) throw localError(`${target} already has a policy. Close this dialog and edit that policy.`)
    if (current?.path === target && (now?.path !== target || !sameAcl(now.acl, current.acl))) throw localError("Someone else changed this policy. Close this dialog and refresh to see it.")
    await app.api.write("PUT", app.api.url("/v1/policies", target), { json: { acl } })
    toastSuccess(app, `The policy of ${target} was saved.`)
    for (const dir of app.store.dirs.keys()) app.store.refresh(dir) // A change of a policy has no event.
    onChange()
  }
  openDialog({ title: "Policy", wide: true, buttons: [{ label: "Save", kind: "main", run: save }], body: [
    path ? h("p", null, pathText(path)) : field("Path", pathInput, "The znode does not have to exist."),
    quiet("Only the identities listed here can use this path and everything below it. The policy replaces any policy above it. Policies below it stay in force."), editor.element] })
}

/** Asks for confirmation, then removes a policy. @param {App} app @param {string} path @param {() => void} onChange */
async function removePolicyDialog(app, path, onChange) {
  const above = path === "/" ? undefined : /** @type {WhoAmI} */ (await app.api.get("/v1/whoami", undefined, { query: { path: parent(path) } })).access.policy
  const url = app.api.url("/v1/policies", path)
  openDialog({ title: "Remove a policy", body: [h("p", null, pathText(path)),
    h("p", { class: "notice" }, above ? ["The policy of ", pathText(above.path), " will apply to this subtree instead."]
      : "No other policy covers this path. Every znode without an ACL will be open to everyone."),
    quiet("Policies below this path stay in force."),
    curlBox(curl("DELETE", url)).element],
  buttons: [{ label: "Remove", kind: "danger", run: async () => {
    await app.api.write("DELETE", url)
    toastSuccess(app, `The policy of ${path} was removed.`)
    onChange()
  } }] })
}

/** Reads and lists the policies at and below a path that the caller may read.
 * @param {App} app @param {string} path @param {() => void} onChange */
export async function policyList(app, path, onChange) {
  const { policies, left_out: hidden = 0 } = /** @type {{policies: Policy[], left_out?: number}} */ (await app.api.get("/v1/policies", path, { query: { all: true } }))
  const row = (/** @type {Policy} */ p) => h("tr", null, h("th", { scope: "row" }, shortZnodeLink(p.path)), cell(h("span", { class: "wraps" }, aclSummary(p.acl))), cell(h("code", null, p.may)),
    h("td", { class: "actions" }, p.may.includes("a") && [writeButton("Edit", `Edit the policy of ${visiblePath(p.path)}`, () => policyDialog(app, p.path, p, onChange)),
      writeButton("Remove", `Remove the policy of ${visiblePath(p.path)}`, () => removePolicyDialog(app, p.path, onChange).catch(app.shell.showError))]))
  return [
    policies.length > 0 && h("div", { class: "scroll" }, wideTable("Policies", ["Path", "Grants", "Your access", "Actions"], policies.slice(0, PAGE).map(row))),
    quiet(policies.length > PAGE ? `Showing the first ${PAGE} of ${count(policies.length)} policies. Enter a path to narrow the list. ` : `${plural(policies.length, "policy", "policies")}. `,
      hidden > 0 && `You have no permission to read ${count(hidden)} more. `,
      policies.length > 0 && "The permissions are c (create), d (delete), r (read), w (write) and a (admin)."),
    h("button", { type: "button", class: "main new-item writes", onclick: () => policyDialog(app, "", undefined, onChange) }, icon("plus"), "New policy"),
  ]
}
