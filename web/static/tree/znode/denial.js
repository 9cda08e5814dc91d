// Stands in for a znode that the caller may not read: with the readable subtrees below it, or else with the reason.

import { h } from "../../widgets/dom.js"
import { pathText } from "../../widgets/helpers.js"
import { znodeLink } from "../../widgets/listing.js"
import { openLogin } from "../../shell/login-button.js"
import { accessTo, readableRoots } from "../../connection/readable.js"

const LINKS_SHOWN = 20

/** @param {string[]} paths */
const subtreeList = (paths) => paths.length > 0 && [
  h("h3", null, "Your subtrees"),
  h("ul", { class: "subtrees" },
    paths.slice(0, LINKS_SHOWN).map((p) => h("li", { "data-key": p }, znodeLink(p))),
    paths.length > LINKS_SHOWN && h("li", null, "The Access view lists the others.")),
]

/** Offers to edit the ACL of an unreadable znode, if the caller has the admin permission.
 * @param {App} app @param {string} path @param {() => void} onChange */
async function editAclButton(app, path, onChange) {
  const access = await accessTo(app.api, path).catch(() => null)
  const edit = () => import("./acl-panel.js").then((m) => m.editCurrentAcl(app, path, onChange))
  const onclick = () => edit().catch(app.shell.showError)
  return access?.may.includes("a") && h("button", { type: "button", class: "writes", onclick }, "Edit ACL")
}

/** Links to the readable subtrees below an unreadable znode. Without any, it explains the denial and links to those
 * elsewhere.
 * @param {App} app
 * @param {string} path
 * @param {import("../../connection/problems.js").Problem} problem
 * @param {() => void} onChange called when the caller's permissions may have changed */
export async function denialNotice(app, path, { body: { denial } }, onChange) {
  /** @param {string} top */
  const rootsBelow = async (top) => (await readableRoots(app.api, top).catch(() => [])).filter((p) => p !== path)
  const signIn = !app.api.login && h("button", { type: "button", onclick: () => openLogin(app) }, "Sign in")
  const byPolicy = denial?.by === "policy"
  const reason = byPolicy
    ? [" The policy of ", pathText(denial.path), " denies it, and also hides whether the znode exists."]
    : denial && " Its ACL denies it."
  const [below, editAcl] = await Promise.all([rootsBelow(path), !byPolicy && editAclButton(app, path, onChange)])
  const actions = [signIn, editAcl && [" ", editAcl]]
  if (below.length) return [subtreeList(below), actions]
  return [
    h("p", { class: "notice" }, "You have no permission to read this znode.", reason, " ", actions),
    path !== "/" && subtreeList(await rootsBelow("/")),
  ]
}
