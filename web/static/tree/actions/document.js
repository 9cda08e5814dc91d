// Plans and applies a document, which is a subtree written as one YAML or JSON mapping.

import { curl } from "../../connection/curl.js"
import { visible, visiblePath } from "../../connection/path.js"
import { asProblem } from "../../connection/problems.js"
import { samplePaths } from "../../connection/subtree.js"
import { h } from "../../widgets/dom.js"
import { count } from "../../widgets/format.js"
import { toastSuccess } from "../../widgets/helpers.js"
import { undoTransactionDialog } from "./revert.js"
import { UNDO_MS } from "./undo.js"
import { LISTED_CHANGES, planList, planRow, valueChange } from "./value-change.js"

const TIMEOUT = 60000 // ms

// Removals come first, so that a long plan does not hide them.
const actions = { remove: "Remove", change: "Change", add: "Add" }

/** A document to write at a path. With a base, only the keys in which the two differ are written or removed, and they must
 * still have the base's values. Without one, the document can only be planned, as a merge.
 * @typedef {{path: string, document: string, base?: unknown, json?: boolean, values?: string, slashes?: string}} DocumentWrite */

/** @typedef {{action: keyof typeof actions, path: string, old?: string, new?: string, old_type?: string, new_type?: string,
 *   encoding?: "base64"}} DocumentChange */

/** The result of a dry run. That of a merge has the base that applies it.
 * @typedef {{changes: DocumentChange[], warnings?: string[], base?: unknown}} DocumentPlan */

/** @param {App} app @param {DocumentWrite} write @param {RequestOptions["query"]} [query] */
const urlOf = (app, { path, values = "typed", slashes }, query) => app.api.url("/v1/documents", path, { values, slashes, ...query })

/** @param {App} app @param {DocumentWrite} write @param {string} file has the document, or the body of the PATCH if there is a base */
export const documentCurl = (app, write, file) => curl(write.base === undefined ? "PUT" : "PATCH", urlOf(app, write), { file })

/** A reviver for JSON.parse that keeps 3.0 from becoming 3, if the browser can.
 * @param {string} _key @param {unknown} value @param {{source: string}} [context] */
const keepSpelling = (_key, value, context) => (typeof value === "number" && context ? /** @type {any} */ (JSON).rawJSON(context.source) : value)

/** @param {App} app @param {DocumentWrite} write @returns {Promise<DocumentPlan>} */
export async function planDocument(app, write) {
  const { base, document, json } = write
  const url = urlOf(app, write, { dry_run: true, include: "data" })
  const response = base === undefined
    ? await app.api.request("PUT", url, { body: document, headers: { "Content-Type": json ? "application/json" : "application/yaml" }, timeout: TIMEOUT })
    : await app.api.request("PATCH", url, { json: { base, document }, timeout: TIMEOUT })
  return JSON.parse(await response.text(), keepSpelling)
}

/** Applies a document that has a base in one transaction, and offers to undo it.
 * @param {App} app @param {Action} action @param {DocumentWrite} write */
export async function applyDocument(app, action, write) {
  const { path, base, document } = write
  const options = { action, json: { base, document }, timeout: TIMEOUT }
  const { transaction } = await (await app.api.write("PATCH", urlOf(app, write), options)).json()
  if (!transaction) return void toastSuccess(app, `${visiblePath(path)} already has these values.`)
  toastSuccess(app, `${visiblePath(path)} updated in one transaction.`,
    { ms: UNDO_MS, action: { label: "Undo…", run: () => undoTransactionDialog(app, path, transaction, () => {}) } })
}

/** Says which keys made a write fail because they had changed, or returns "" for any other error. @param {unknown} err */
export function describeConflict(err) {
  const { code, body: { paths = [] } } = asProblem(err)
  if (!["bad_version", "no_node", "node_exists", "not_empty"].includes(code)) return ""
  return visible(`Someone else changed ${samplePaths(paths.map((/** @type {string} */ path) => ({ path }))) || "the subtree"}, so nothing was written.`)
}

/** @param {DocumentChange} change */
function changeView({ action, path, old, new: next, old_type, new_type, encoding }) {
  const before = old === undefined ? undefined : { data: old, type: old_type, encoding }
  const after = next === undefined ? undefined : { data: next, type: new_type, encoding }
  return planRow(action, actions[action], path, valueChange(before, after))
}

/** @param {DocumentPlan} plan */
export function planView({ changes, warnings }) {
  const notices = warnings?.map((text) => h("p", { class: "notice" }, visible(text)))
  if (!changes.length) return [notices, h("p", { class: "notice" }, "There is nothing to change, because the subtree already has these values.")]
  const groups = Object.keys(actions).map((action) => ({ action, list: changes.filter((c) => c.action === action) })).filter((g) => g.list.length)
  return [notices,
    h("p", null, h("strong", null, groups.map((g) => `${count(g.list.length)} to ${g.action}`).join(", ")), ", in one transaction."),
    planList(groups.map(({ action, list }) => [
      list.slice(0, LISTED_CHANGES).map(changeView),
      list.length > LISTED_CHANGES && h("li", null, `and ${count(list.length - LISTED_CHANGES)} more to ${action}`)]))]
}
