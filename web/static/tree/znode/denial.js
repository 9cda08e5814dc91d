// Stands in for a znode that the caller may not read: with the readable subtrees below it, or else with the reason.

import { h } from "../../widgets/dom.js"
import { pathText } from "../../widgets/helpers.js"
import { znodeLink } from "../../widgets/listing.js"
import { openLogin } from "../../shell/login-button.js"
import { readableRoots } from "../../connection/readable.js"

const LINKS_SHOWN = 20

/** @param {string[]} paths */
const subtreeList = (paths) => paths.length > 0 && [
  h("h3", null, "Your subtrees"),
  h("ul", { class: "subtrees" },
    paths.slice(0, LINKS_SHOWN).map((p) => h("li", { "data-key": p }, znodeLink(p))),
    paths.length > LINKS_SHOWN && h("li", null, "The Access view lists the others.")),
]

/** Links to the readable subtrees below an unreadable znode. Without any, it explains the denial and links to those elsewhere.
 * @param {App} app @param {string} path @param {import("../../connection/problems.js").Problem} problem */
export async function denialNotice(app, path, { body: { denial } }) {
  const rootsBelow = async (/** @type {string} */ top) => (await readableRoots(app.api, top).catch(() => [])).filter((p) => p !== path)
  const signIn = !app.api.login && h("button", { type: "button", onclick: () => openLogin(app) }, "Sign in")
  const reason = denial?.by === "policy" ? [" The policy of ", pathText(denial.path), " denies it, and also hides whether the znode exists."] : denial && " Its ACL denies it."
  const below = await rootsBelow(path)
  if (below.length) return [subtreeList(below), signIn]
  return [
    h("p", { class: "notice" }, "You have no permission to read this znode.", reason, " ", signIn),
    path !== "/" && subtreeList(await rootsBelow("/")),
  ]
}
