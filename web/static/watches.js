// The Watches view: the watches of sessions, and the open event streams.

import { h, fill } from "./dom.js"
import { visible } from "./path.js"
import { link } from "./route.js"
import { curl } from "./curl.js"
import { plural } from "./format.js"
import { pathForm, cell, listing, PAGE, quiet, znodeLink } from "./listing.js"
import { metrics, sum } from "./metrics.js"
import { poll } from "./poll.js"

// ms between two looks at how many streams there are.
const STREAMS_EVERY = 15000

const modes = /** @type {Record<string, string>} */ ({
  data: "once, when it is modified or deleted",
  exists: "once, when it is created, modified or deleted",
  children: "once, when it gains or loses a child, or is deleted",
  persistent: "on every change to it or its list of children",
  persistent_recursive: "on every change at or below it",
})

/** @param {App} app
 * @param {string} path "" for all paths
 * @param {string} [after] */
const urlOf = (app, path, after) => app.api.url("/v1/watches", undefined, { path, limit: PAGE, after })

/** @param {App} app @param {() => string} path @param {() => string | undefined} after */
const table = (app, path, after) => listing(app, {
  label: "Watches", noun: ["watch", "watches"], columns: ["Session", "Znode", "Fires"], after,
  url: () => urlOf(app, path(), after()), link: (after) => link("watches", "", { path: path(), after }),
  rows: (body) => body.watches, key: (w) => [w.owner, w.mode, w.path].join(),
  make: (/** @type {Watch} */ w) => h("tr", null, cell(h("a", { href: link("sessions", w.owner) }, w.owner)), cell(znodeLink(w.path)), cell(h("code", null, w.mode), ", ", modes[w.mode])),
})

/** Lists the watches on one znode, and refreshes the list while it is in the document.
 * @param {App} app @param {string} path @returns {HTMLElement} */
export const znodeWatches = (app, path) => h("div", null, table(app, () => path, () => undefined).element,
  quiet("Session watches on this exact path. Streams and recursive watches on parents are not listed."))

/** @param {App} app @param {ViewAddress} address @returns {View} */
export function watchesView(app, address) {
  const path = () => address.query.get("path") || ""
  const after = () => address.query.get("after") || undefined
  const all = h("a", { href: link("watches") }, "Show all")
  const form = pathForm("Only watches at this path", "Show", (path) => app.route.go(link("watches", "", { path })), all)
  const list = h("div")
  const streams = poll(STREAMS_EVERY, () => metrics(app), (samples, body) => fill(body,
    quiet(`Streams are not listed. Member ${visible(app.config.member)} serves ${plural(sum(samples, "holt_streams"), "stream or long poll", "streams and long polls")}, including this page's.`)))
  function render() {
    form.field.value = path()
    all.hidden = !path()
    fill(list, table(app, path, after).element) // the visible rows belong to a different query
    app.shell.curl([curl("GET", urlOf(app, path(), after()))])
  }
  render()
  return {
    element: h("section", { class: "page" }, h("h2", null, "Watches"), form.element, list, streams.element),
    update(to) {
      address = to
      render()
    },
    close() {},
  }
}
