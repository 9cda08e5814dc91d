// Small controls and request helpers that dialogs and views share.

import { h, patch } from "./dom.js"
import { nameParts } from "./elision.js"
import { ancestors, decodedName, pathError, percentDecoded, visible, visiblePath } from "../connection/path.js"
import { link } from "../shell/route.js"
import { localError } from "../connection/subtree.js"
import { size } from "./format.js"

// The longest curl command that is shown, in characters. A truncated command would do something else.
const LINE_LIMIT = 4000
// The longest name that is never elided in the middle, in characters.
const SHORT_NAME = 16
// In a name with more characters, the parts that tell it from its siblings are bold.
const LONG_NAME = 40
// The longest name that a table shows in full, in characters.
const WRAP_LIMIT = 200
// The maximum number of paths or commands in a list.
const LIST_LIMIT = 20

/** Reports whether the UI allows changes, and shows a toast if it does not. @param {App} app */
export function checkWritable(app) {
  if (app.readOnly()) app.shell.toast("This page is read-only.")
  return !app.readOnly()
}

/** Renders a path, with invisible characters escaped. @param {string} path */
export const pathText = (path) => h("bdi", { class: "mono" }, visiblePath(path))

/** Renders a name on one line. If it does not fit, the parts that tell it from its siblings stay visible. Screen readers
 * and the clipboard get the full name.
 * @param {string} name @param {string[]} [siblings] their names, as visibleName() returns them */
export function elidedName(name, siblings = []) {
  const text = visiblePath(name)
  const decoded = decodedName(name)
  if (text.length <= SHORT_NAME) return h("bdi", { class: "short", title: decoded || null }, text)
  return h("bdi", { class: "short", title: decoded ? `${text}\n\nDecoded name: ${decoded}` : text }, h("span", { class: "sr-only" }, text),
    h("span", { class: text.length > LONG_NAME && siblings.length > 1 ? "parts long" : "parts", "aria-hidden": "true" }, nameParts(text, siblings).map((p) => h("span", { class: p.kept && "kept", "data-text": p.text }))))
}

/** Renders a name in full, on several lines if necessary. Only a very long name is elided. @param {string} name */
export const wrappedName = (name) => (name.length > WRAP_LIMIT ? elidedName(name) : h("bdi", { class: "wraps" }, visiblePath(name)))

/** Shows a success toast. @param {App} app @param {string} text @param {Parameters<Shell["toast"]>[1]} [options] */
export const toastSuccess = (app, text, options) => app.shell.toast(visible(text), { kind: "good", ...options })

/** Renders a progress message. */
export const progress = (text = "Loading…") => h("p", { role: "status" }, text)

/** Lists the first LIST_LIMIT paths. @param {string[]} paths */
export const pathList = (paths) => h("ul", { class: "paths" }, paths.slice(0, LIST_LIMIT).map((p) => h("li", null, pathText(p))),
  paths.length > LIST_LIMIT && h("li", null, `and ${paths.length - LIST_LIMIT} more`))

/** Creates a small button. @param {string} text @param {() => void} onclick */
export const button = (text, onclick) => h("button", { type: "button", class: "small", onclick }, text)

/** Creates a small button that is hidden in read-only mode.
 * @param {string} text @param {string} label the accessible name, or "" to use the text @param {() => void} onclick */
export const writeButton = (text, label, onclick) => h("button", { type: "button", class: "small writes", "aria-label": label || null, onclick }, text)

/** Creates a text input without spell checking or autocompletion.
 * @param {string} value @param {Record<string, any>} [options] */
export const input = (value, options) => h("input", { class: "path", spellcheck: "false", autocomplete: "off", value,
  oninput: (/** @type {any} */ e) => e.target.removeAttribute("aria-invalid"), ...options })

/** If there is an error message, marks the field as invalid, focuses it and throws.
 * @param {HTMLElement} e @param {string | false} message */
export function rejectIf(e, message) {
  if (!message) return
  e.setAttribute("aria-invalid", "true")
  e.focus()
  throw localError(message)
}

/** Creates a labelled checkbox. @param {string} text */
export function checkbox(text) {
  const box = h("input", { type: "checkbox" })
  return { box, element: h("div", { class: "field" }, h("label", null, box, " ", text)) }
}

/** Creates a box for the curl commands that are equivalent to a dialog's action. It starts closed. say takes commands,
 * and elements with remarks. A remark is never a shell comment, because an interactive zsh would run it.
 * @param {...string} initial */
export function curlBox(...initial) {
  const body = h("div", { class: "commands" })
  /** @param {string | HTMLElement} line */
  function render(line) {
    if (typeof line !== "string") return line
    if (line.length > LINE_LIMIT) return h("p", null, `A command of ${size(line.length)} is too long to show.`)
    return h("pre", { tabindex: 0 }, line)
  }
  const say = (/** @type {(string | HTMLElement)[]} */ ...lines) => patch(body, lines.slice(0, LIST_LIMIT).map(render))
  say(...initial)
  return { element: h("details", null, h("summary", { class: "quiet" }, "Equivalent curl commands"), body), say }
}

/** Unmarks the znodes that match the predicate. @param {App} app @param {(path: string) => any} matches */
export const unmark = (app, matches) => app.selection.list().filter(matches).forEach((p) => app.selection.toggle(p))

/** Shows a znode in the tree. @type {OnPath} */
export const showZnode = (app, path) => app.route.go(link("tree", path, app.route.address.section === "tree" ? app.route.address.query : {}))

/** Shows the znode that a write has led to, unless the action was cancelled. The user may have begun something else
 * since then, which a navigation would close.
 * @param {App} app @param {Action} action @param {string} path */
export function showResult(app, action, path) {
  if (!action.signal.aborted) showZnode(app, path)
}

/** Fetches the server's limits. @param {App} app @returns {Promise<Record<string, number>>} */
export const fetchLimits = (app) => app.api.get("/v1/limits")

/** @param {App} app */
export const txnUrl = (app) => app.api.url("/v1/txn")

/** Applies ops atomically, on behalf of the session if one is given.
 * @param {App} app @param {Action} action @param {any[]} ops @param {string} [session] */
export function txn(app, action, ops, session) {
  const headers = session ? { "Holt-Session": session } : undefined
  return app.api.write("POST", txnUrl(app), { action, json: { ops }, headers, timeout: 60000 })
}

/** Runs read-only ops against a single state of the tree. @param {App} app @param {any[]} ops */
export async function readTxn(app, ops) {
  const response = await app.api.request("POST", txnUrl(app), { json: { ops } })
  return { zxid: response.zxid, results: /** @type {any[]} */ ((await response.json()).results) }
}

/** Finds an existing substitute for a missing path: its percent-decoded form, or else its nearest ancestor. Returns ""
 * if the lookup fails.
 * @param {App} app @param {string} path */
export async function nearestExisting(app, path) {
  const all = [...ancestors(path), percentDecoded(path)].filter((p) => p !== path && !pathError(p))
  const { results = [] } = await readTxn(app, all.map((p) => ({ op: "exists", path: p }))).catch(() => ({ results: [] }))
  return all.filter((_, i) => results[i]?.exists).at(-1) || ""
}
