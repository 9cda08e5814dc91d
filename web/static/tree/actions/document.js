// Plans and applies a document, which is a subtree written as one YAML or JSON mapping.

import { curl } from "../../connection/curl.js"
import { visible, visiblePath } from "../../connection/path.js"
import { h } from "../../widgets/dom.js"
import { count } from "../../widgets/format.js"
import { pathText, toastSuccess } from "../../widgets/helpers.js"
import { undoTransactionDialog } from "./revert.js"
import { UNDO_MS } from "./undo.js"

const LISTED_CHANGES = 200 // of each action
const TIMEOUT = 60000 // ms

// Removals come first, so that a long plan does not hide them.
const actions = { remove: "Remove", change: "Change", add: "Add" }

/** A document to write at a path. With an etag, only that state of the subtree is replaced.
 * @typedef {{path: string, body: BodyInit, prune: boolean, etag?: string, json?: boolean}} DocumentWrite */

/** The result of a dry run. The etag identifies the state that it saw.
 * @typedef {{changes: {action: keyof typeof actions, path: string}[], warnings?: string[], etag: string}} DocumentPlan */

/** @param {App} app @param {DocumentWrite} write @param {boolean} [dryRun] */
const urlOf = (app, { path, prune }, dryRun) => app.api.url("/v1/documents", path, { prune, dry_run: dryRun })

/** An empty ETag stands for a subtree that does not exist. @param {DocumentWrite} write @returns {Record<string, string>} */
function condition({ etag }) {
  if (etag === undefined) return {}
  return etag ? { "If-Match": etag } : { "If-None-Match": "*" }
}

/** @param {App} app @param {DocumentWrite} write @param {boolean} dryRun */
const send = (app, write, dryRun) => app.api[dryRun ? "request" : "write"]("PUT", urlOf(app, write, dryRun),
  { body: write.body, headers: { "Content-Type": write.json ? "application/json" : "application/yaml", ...condition(write) }, timeout: TIMEOUT })

/** @param {App} app @param {DocumentWrite} write @param {string} file */
export const documentCurl = (app, write, file) => curl("PUT", urlOf(app, write), { headers: condition(write), file })

/** @param {App} app @param {DocumentWrite} write @returns {Promise<DocumentPlan>} */
export async function planDocument(app, write) {
  const response = await send(app, write, true)
  return { ...await response.json(), etag: response.etag }
}

/** Applies a document in one transaction, and offers to undo it. @param {App} app @param {DocumentWrite} write */
export async function applyDocument(app, write) {
  const { zxid } = await (await send(app, write, false)).json()
  toastSuccess(app, `${visiblePath(write.path)} updated in one transaction.`,
    { ms: UNDO_MS, action: { label: "Undo…", run: () => undoTransactionDialog(app, write.path, zxid, () => {}) } })
}

/** @param {DocumentPlan} plan */
export function planView({ changes, warnings }) {
  const notices = warnings?.map((text) => h("p", { class: "notice" }, visible(text)))
  if (!changes.length) return [notices, h("p", { class: "notice" }, "There is nothing to change, because the subtree already has these values.")]
  const groups = Object.entries(actions).map(([action, label]) => ({ action, label, list: changes.filter((c) => c.action === action) })).filter((g) => g.list.length)
  return [notices,
    h("p", null, h("strong", null, groups.map((g) => `${count(g.list.length)} to ${g.action}`).join(", ")), ", in one transaction."),
    h("ul", { class: "plan", tabindex: 0, "aria-label": "Planned changes" }, groups.map(({ action, label, list }) => [
      list.slice(0, LISTED_CHANGES).map((c) => h("li", null, h("span", { class: `action ${action}` }, label), " ", pathText(c.path))),
      list.length > LISTED_CHANGES && h("li", null, `and ${count(list.length - LISTED_CHANGES)} more to ${action}`)]))]
}
