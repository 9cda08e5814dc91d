// The ACL tab: the caller's permissions on a znode, and the ACL and the policy that decide them.

import { aclEditor, aclTable, permissionTable } from "../../access/acl-editor.js"
import { button, checkWritable, pathText, progress, writeButton } from "../../widgets/helpers.js"
import { openDialog } from "../../widgets/dialog.js"
import { fill, h, patch } from "../../widgets/dom.js"
import { POLL_MS, quiet, znodeLink } from "../../widgets/listing.js"
import { poll } from "../../widgets/poll.js"
import { isSuperuser } from "../../connection/login.js"
import { policyDialog, policyInEffect } from "../../access/policies.js"
import { asProblem, problemBox } from "../../connection/problems.js"
import { localError } from "../../connection/subtree.js"

/** @typedef {{acl: Acl, may: string, etag: string, caller: WhoAmI, policy: Policy | undefined}} AccessState */

/** Shows the ACL and the policy of a znode. It polls, because their changes fire no watch.
 * @param {App} app
 * @param {string} path
 * @param {() => void} onChange called when the caller's permissions may have changed */
export function aclPanel(app, path, onChange) {
  const loading = progress()
  let shownVersion = ""
  /** @param {AccessState} state @param {HTMLElement} body */
  function show(state, body) {
    patch(body, accessSections(app, path, state, now))
    const version = state.etag + state.may
    if (version !== shownVersion) onChange()
    shownVersion = version
  }
  /** @param {unknown} err @param {HTMLElement} body */
  function showError(err, body) {
    const { code } = asProblem(err)
    if (code !== "no_node" && code !== "no_auth") return null
    fill(body)
    if (code === "no_node") return quiet("A deleted znode has no ACL.")
    onChange()
    return problemBox(err, now)
  }
  const { element, now } = poll(POLL_MS, () => readAccess(app, path).finally(() => loading.remove()), show, showError)
  return h("div", { class: "access" }, loading, element)
}

/** @param {App} app @param {string} path @returns {Promise<AccessState>} */
async function readAccess(app, path) {
  const [response, caller, policy] = await Promise.all([
    app.api.request("GET", app.api.url("/v1/acl", path)),
    app.api.get("/v1/whoami", undefined, { query: { path } }),
    policyInEffect(app, path),
  ])
  const { acl, may } = await response.json()
  return { acl, may, etag: response.etag, caller, policy }
}

/** Renders the tab, with edit buttons if the caller may use them.
 * @param {App} app @param {string} path @param {AccessState} state @param {() => void} refresh */
function accessSections(app, path, { acl, may, etag, caller, policy }, refresh) {
  const superuser = isSuperuser(caller)
  const rule = policy
    ? "An operation must pass both the policy and the ACL."
    : "No policy covers this path, so the ACL alone decides."
  const editAcl = may.includes("a")
    ? button("Edit ACL", () => edit(app, path, acl, etag, refresh))
    : h("p", { class: "notice" }, "You have no permission to edit this ACL.")
  const maySetPolicy = superuser || policy?.may.includes("a")
  const policyLabel = policy?.path === path ? "Edit policy" : "Set a policy here"
  return [
    h("h3", null, "Your permissions"),
    accessTable(caller.access),
    quiet(superuser ? "You are a superuser, so you pass every policy and ACL." : rule),
    h("h3", null, "ACL"),
    aclTable("ACL", acl),
    quiet("This ACL applies to this znode only. Children have their own."),
    !app.readOnly() && editAcl,
    h("h3", null, "Policy"),
    policy && aclTable("Policy", policy.acl),
    policy
      ? quiet("This is the policy of ", znodeLink(policy.path), ". It covers that path and everything below it.")
      : quiet("A policy protects a whole subtree, including the znodes that are created later.",
        !superuser && " Only a superuser can set one here."),
    maySetPolicy && writeButton(policyLabel, "", () => policyDialog(app, path, policy, refresh)),
  ]
}

/** @param {WhoAmI["access"]} access */
const accessTable = ({ may, policy, acl }) => permissionTable("Your permissions", "Granted by", [
  ...(policy ? [{ name: ["The policy of ", pathText(policy.path)], perms: policy.may }, { name: "The ACL", perms: acl?.may ?? "cdrwa" }] : []),
  { name: policy ? "Both (effective)" : "The ACL", perms: may }])

/** Reads the ACL of a znode, and opens the dialog for editing it.
 * @param {App} app @param {string} path @param {() => void} refresh */
export async function editCurrentAcl(app, path, refresh) {
  const response = await app.api.request("GET", app.api.url("/v1/acl", path))
  edit(app, path, (await response.json()).acl, response.etag, refresh)
}

/** Opens the dialog for editing an ACL.
 * @param {App} app @param {string} path @param {Acl} acl @param {string} etag @param {() => void} refresh */
function edit(app, path, acl, etag, refresh) {
  if (!checkWritable(app)) return
  const editor = aclEditor(acl, "ACL")
  /** @param {Action} action */
  async function save(action) {
    try {
      const json = { acl: editor.entries() }
      await app.api.write("PUT", app.api.url("/v1/acl", path), { action, json, headers: { "If-Match": etag } })
    } catch (err) {
      throw asProblem(err).code === "bad_version" ? localError("Someone else changed this ACL. Close this dialog to see it.") : err
    } finally {
      refresh()
    }
    app.shell.toast("ACL saved.", { kind: "good" })
  }
  openDialog({ title: "ACL", wide: true, buttons: [{ label: "Save", kind: "main", run: save }], body: [h("p", null, pathText(path)), editor.element] })
}
