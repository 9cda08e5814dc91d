// Checks, formats and shows JSON as it is written: numbers keep their digits, and duplicate keys are preserved.

import { setClipboard, clampRange } from "../clipboard.js"
import { h, patch } from "../dom.js"
import { errorAt, escapeLine } from "./text.js"
import { count } from "../format.js"

// The number of members of an object or array that are shown at a time.
const MEMBERS_PER_PAGE = 500
// The number of rows that are initially expanded, and the number of characters scanned to do so. Nested values are
// scanned once per level.
const INITIAL_ROWS = 200
const INITIAL_SCAN = 4 << 20
// The number of rows to which the initially expanded values may grow before the last ones are collapsed.
const MAX_AUTOMATIC_ROWS = 2000
// The maximum number of characters shown of a string.
const MAX_STRING = 4000
// The number of characters in the preview of a collapsed value.
const PREVIEW = 80
const MAX_ERRORS = 50
const BYTE_ORDER_MARK = "\ufeff"

const scan = /[ \n\r\t]*(?:([{}[\],:])|"[^"\\\0-\x1f]*(?:\\(?:["\\/bfnrt]|u[\da-fA-F]{4})[^"\\\0-\x1f]*)*(")|(?:true|false|null|-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?)(?![\w.+-])|([^ \n\r\t]))/y

/** Returns the kind, start and end of the next token. The kind is one of { } [ ] , : or " for a string, v for any other
 * value, ! for an invalid token, and empty at the end of the text.
 * @param {string} text @param {number} i @returns {[string, number, number]} */
function token(text, i) {
  if (i === 0 && text.startsWith(BYTE_ORDER_MARK)) i++
  scan.lastIndex = i
  const m = scan.exec(text)
  if (!m) return ["", text.length, text.length]
  return [m[1] || m[2] || (m[3] ? "!" : "v"), i + m[0].search(/[^ \n\r\t]/), i + m[0].length]
}

/** Describes the expected token in each parser state. */
const expected = /** @type {Record<string, string>} */ ({
  value: "a value", first: "a value or ]", key: 'a key in "…"', firstKey: 'a key in "…" or }', colon: "a colon", after: "a comma or a closing bracket", end: "the end of the text" })

/** Returns the duplicate keys and the first syntax error in a JSON text. @param {string} text */
export function jsonErrors(text) {
  /** @type {TextError[]} */
  const found = []
  /** The keys of each open object, or null for an array. @type {(Set<string> | null)[]} */
  const open = []
  for (let i = 0, want = "value"; ; ) {
    const [kind, start, end] = token(text, i)
    const raw = text.slice(start, end)
    const keys = open.at(-1)
    i = end
    if (kind === "" && want === "end") return found
    if (/value|first$/.test(want) && /["v{[]/.test(kind)) {
      if (kind === "{" || kind === "[") open.push(kind === "{" ? new Set() : null)
      want = kind === "{" ? "firstKey" : kind === "[" ? "first" : open.length ? "after" : "end"
    } else if (/key/i.test(want) && kind === '"') {
      if (keys?.has(raw) && found.length < MAX_ERRORS) found.push({ ...errorAt(text, start, `The key ${escapeLine(raw.slice(0, PREVIEW))} appears twice; most programs take the last.`), warning: true })
      keys?.add(raw)
      want = "colon"
    } else if (want === "colon" && kind === ":") want = "value"
    else if (want === "after" && kind === ",") want = keys ? "key" : "value"
    else if (kind === (keys ? "}" : "]") && /after|first/.test(want)) {
      open.pop()
      want = open.length ? "after" : "end"
    } else return [...found, errorAt(text, start, raw === '"' ? "Unclosed string or invalid escape." :
      `Expected ${expected[want]}, but ${kind ? `found ${escapeLine(raw.slice(0, 20))}` : "the text ends"}.`)]
  }
}

/** Indents valid JSON by two spaces without changing how any value is written. @param {string} text */
export function jsonFormat(text) {
  let out = text.startsWith(BYTE_ORDER_MARK) ? BYTE_ORDER_MARK : ""
  let depth = 0
  let last = ""
  const line = () => "\n" + "  ".repeat(Math.min(depth, 100))
  for (let [kind, start, end] = token(text, 0); kind; [kind, start, end] = token(text, end)) {
    const closes = kind === "}" || kind === "]"
    if (closes) depth--
    if (last === "," || (/[{[]/.test(last) ? !closes : closes)) out += line()
    out += text.slice(start, end) + (kind === ":" ? " " : "")
    if (kind === "{" || kind === "[") depth++
    last = kind
  }
  return out
}

/** Returns up to max members of an object or array in valid JSON. from is the offset after the opening bracket, or the
 * value of next from the previous call. next is -1 after the last member.
 * @param {string} text @param {boolean} object @param {number} from @param {number} max */
export function jsonMembers(text, object, from, max) {
  const members = []
  for (let i = from; ; ) {
    let [kind, start, end] = token(text, i)
    if (kind === ",") [kind, start, end] = token(text, end)
    if (kind === "}" || kind === "]") return { members, next: -1 }
    if (members.length >= max) return { members, next: start }
    const key = object ? text.slice(start, end) : ""
    const from = start
    if (object) [kind, start, end] = token(text, token(text, end)[2])
    for (let depth = 0; /[{[]/.test(kind) && ++depth, /[}\]]/.test(kind) && --depth, depth > 0; ) [kind, , end] = token(text, end)
    members.push({ key, from, start, end })
    i = end
  }
}

/** How an object or an array is shown. chosen is set once the user has changed that, limit is the number of members to
 * show, and members has their folds by key.
 * @typedef {{open?: boolean, chosen?: boolean, limit?: number, members?: Map<string, Fold>}} Fold */

/** Creates a collapsible tree for valid JSON. Collapsed values are not rendered. A value keeps its fold for as long as
 * its key or index exists.
 * @returns {Presentation<string>} */
export function jsonView() {
  const view = h("ul", { class: "code json", translate: "no", oncopy: copied })
  const root = /** @type {Fold} */ ({})
  let text = ""
  // The cost of the current render. The last two count only the values that the user has not chosen to expand.
  let spent = { rows: 0, automaticRows: 0, scanned: 0 }
  /** Copies the selection as JSON, including the punctuation that is not shown. A selection within one value is copied
   * as displayed.
   * @param {ClipboardEvent} e */
  function copied(e) {
    const selected = getSelection()?.getRangeAt(0)
    const range = selected && clampRange(selected, view)
    const over = range?.commonAncestorContainer
    const near = over instanceof Element ? over.closest("ul, li") : null
    if (!range || range.collapsed || !near || !view.contains(near)) return
    const items = (near.localName === "li" ? [near] : [...near.children]).filter((li) => li.hasAttribute("data-from") && range.intersectsNode(li))
    const from = items[0]?.getAttribute("data-from")
    const end = items.at(-1)?.getAttribute("data-end")
    if (from && end) setClipboard(e, jsonFormat(text.slice(Number(from), Number(end))))
  }
  /** Decides whether a value that the user has not touched is expanded. @param {Fold} fold @param {number} length of its text */
  function opensAutomatically(fold, length) {
    if (!(fold.open ?? spent.rows < INITIAL_ROWS)) return false
    spent.scanned += length
    return spent.scanned < INITIAL_SCAN && spent.automaticRows < MAX_AUTOMATIC_ROWS
  }
  /** @param {{from: number, start: number, end: number}} offsets of the key, the value and its end
   * @param {string} label @param {Fold} fold */
  function item({ from, start, end }, label, fold) {
    /** Returns the beginning of the value on one line. @param {number} max */
    function raw(max) {
      const line = text.slice(start, Math.min(end, start + max)).replace(/[\r\n]\s*/g, " ")
      return escapeLine(line) + (end - start > max ? `… (${count(end - start)} characters)` : "")
    }
    const key = label && h("bdi", { class: "key" }, label)
    const props = { "data-key": label, "data-from": from, "data-end": end }
    const object = text[start] === "{"
    if (!object && text[start] !== "[") return h("li", props, key, h("bdi", { class: text[start] === '"' ? "str" : "num" }, raw(MAX_STRING)))
    const brackets = object ? "{}" : "[]"
    const isEmpty = token(text, start + 1)[0] === brackets[1]
    if (isEmpty) return h("li", props, key, h("bdi", { class: "num" }, brackets))
    if (!fold.chosen) fold.open = opensAutomatically(fold, end - start)
    /** Applies the user's choice, and renders only this value again. @param {Event} e @param {Fold} change */
    function choose(e, change) {
      const row = /** @type {Element} */ (e.currentTarget).closest("[data-from]")
      Object.assign(fold, change, { chosen: true })
      spent = { rows: spent.rows, automaticRows: 0, scanned: 0 }
      if (row) patch(row, [...item({ from, start, end }, label, fold).childNodes])
    }
    const onclick = (/** @type {Event} */ e) => choose(e, { open: !fold.open })
    return h("li", props,
      h("button", { type: "button", class: "fold", "aria-expanded": String(fold.open), onclick }, key || (object ? "object" : "array")),
      !key && " ",
      fold.open ? memberList(object, start + 1, fold, choose) : h("bdi", { class: "quiet" }, raw(PREVIEW)))
  }
  /** @param {boolean} object @param {number} from @param {Fold} fold
   * @param {(e: Event, change: Fold) => void} choose @returns {HTMLElement} */
  function memberList(object, from, fold, choose) {
    const { limit = MEMBERS_PER_PAGE } = fold
    const { members, next } = jsonMembers(text, object, from, limit)
    spent.rows += members.length
    if (!fold.chosen) spent.automaticRows += members.length
    const folds = /** @type {Map<string, Fold>} */ (new Map())
    const items = members.map((member, i) => {
      const label = `${object ? escapeLine(member.key.slice(0, MAX_STRING)) : i}: `
      const id = folds.has(label) ? label + i : label // An object may repeat a key.
      const memberFold = fold.members?.get(id) || {}
      folds.set(id, memberFold)
      return item(member, label, memberFold)
    })
    fold.members = folds
    const onclick = (/** @type {Event} */ e) => choose(e, { limit: limit + MEMBERS_PER_PAGE })
    const more = next > 0 && h("li", null, h("button", { type: "button", "data-key": "more", onclick }, `Show more (${count(limit)} shown)`))
    return h("ul", null, items, more)
  }
  /** @param {string} latest */
  function show(latest) {
    text = latest
    spent = { rows: 0, automaticRows: 0, scanned: 0 }
    patch(view, item({ from: 0, start: token(text, 0)[1], end: text.length }, "", root))
    return view
  }
  return { show }
}
