// Explains to the caller why a znode is unreadable.

import { fill, h } from "../../widgets/dom.js"
import { pathText } from "../../widgets/helpers.js"
import { znodeLink } from "../../widgets/listing.js"
import { openLogin } from "../../shell/login-button.js"
import { readableSubtrees } from "../../connection/readable.js"

const LINKS_SHOWN = 20

/** Explains why a znode cannot be read, and links to the subtrees that can.
 * @param {App} app @param {import("../../connection/problems.js").Problem} problem */
export function denialNotice(app, { body: { denial } }) {
  const links = h("div")
  const reason = denial?.by === "policy" ? [" The policy of ", pathText(denial.path), " denies it, and also hides whether the znode exists."] : denial && " Its ACL denies it."
  readableSubtrees(app.api, "/").then(({ paths }) => paths.length && fill(links, h("p", null, "Policies allow you to read these subtrees:"),
    h("ul", { class: "paths" }, paths.slice(0, LINKS_SHOWN).map((p) => h("li", null, znodeLink(p))), paths.length > LINKS_SHOWN && h("li", null, "The Access view lists the others."))), () => {})
  return [h("p", { class: "notice" }, "You have no permission to read this znode.", reason, " ", h("button", { type: "button", onclick: () => openLogin(app) }, "Sign in")), links]
}
