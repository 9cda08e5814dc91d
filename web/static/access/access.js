// The Access view: policies, users and their tokens.

import { curl } from "../connection/curl.js"
import { field, patch } from "../widgets/dom.js"
import { progress } from "../widgets/helpers.js"
import { card, filterBar, page, searchInput } from "../widgets/layout.js"
import { pathForm, POLL_MS, quiet } from "../widgets/listing.js"
import { pathError } from "../connection/path.js"
import { policyList } from "./policies.js"
import { poll } from "../widgets/poll.js"
import { link } from "../shell/route.js"
import { userList } from "./users.js"
import { iconButton } from "../widgets/icons.js"

/** Creates a card whose list refreshes itself.
 * @param {string} title @param {any[]} intro @param {(refresh: () => void) => Promise<any>} read */
function listCard(title, intro, read) {
  const loading = progress()
  const list = poll(POLL_MS, () => read(refresh).finally(() => loading.remove()), (content, body) => {
    const focused = body.contains(document.activeElement)
    patch(body, content)
    if (focused && !body.contains(document.activeElement)) element.querySelector("h3")?.focus()
  })
  const element = card(title, {}, intro, list.element, loading)
  function refresh() {
    list.now()
  }
  return { element, refresh }
}

/** @param {App} app @param {ViewAddress} address @returns {View} */
export function accessView(app, address) {
  const path = () => (pathError(address.query.get("path") || "") ? "/" : address.query.get("path") || "/")
  const form = pathForm("At or below", "Show", (path) => app.route.go(link("access", "", { path })))
  const filter = searchInput("user or group", () => users.refresh())
  const policies = listCard("Policies", [quiet("A policy protects a whole subtree. The nearest policy at or above a znode applies, in addition to the znode's ACL."), form.element],
    (refresh) => policyList(app, path(), refresh))
  const users = listCard("Users", [quiet("Policies and ACLs can name these users and their groups."), filterBar(field("Filter", filter))],
    (refresh) => userList(app, filter.value.trim(), refresh))
  function refresh() {
    policies.refresh()
    users.refresh()
    showPath()
  }
  function showPath() {
    form.field.value = path() === "/" ? "" : path()
    app.shell.curl([app.api.url("/v1/policies", path(), { all: true }), app.api.url("/v1/users")].map((url) => curl("GET", url)))
  }
  addEventListener("holt-login", refresh)
  showPath()
  return {
    element: page("Access", { className: "access", actions: iconButton("refresh", "Refresh", refresh) }, policies.element, users.element),
    update(to) {
      address = to
      refresh()
    },
    close: () => removeEventListener("holt-login", refresh),
  }
}
