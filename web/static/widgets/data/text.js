// Shows text as it is stored, with line numbers and escaped invisible characters, in portions that a browser can
// handle.

import { setClipboard, clampRange } from "../clipboard.js"
import { h, patch } from "../dom.js"
import { visible } from "../../connection/path.js"
import { count } from "../format.js"

// The size of each portion.
const STEP_LINES = 2000
const STEP_CHARS = 256 << 10
// The maximum number of characters of a line in one element.
const PIECE = 4096

/** Decodes bytes as text. Returns undefined for binary data. @param {Uint8Array} bytes */
export function textOf(bytes) {
  try {
    const text = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(bytes)
    return text.includes("\0") ? undefined : text
  } catch {
    return undefined
  }
}

/** Returns the line ending of a text, or "" if the line endings are mixed. @param {string} text */
export function lineEnd(text) {
  return !text.includes("\r") ? "\n" : /(^|[^\r])\n|\r(?!\n)/.test(text) ? "" : "\r\n"
}

/** Gives a formatted text the CR LF line endings and the final newline of its original.
 * @param {string} original @param {string} formatted */
export function withLineEndsOf(original, formatted) {
  const lines = formatted.replace(/\r?\n$/, "")
  const ending = original.match(/\r?\n$/)?.[0] ?? ""
  return (lineEnd(original) === "\r\n" ? lines.replace(/\r?\n/g, "\r\n") : lines) + ending
}

/** Creates an error at an offset in a text.
 * @param {string} text @param {number} offset @param {string} message @returns {TextError} */
export function errorAt(text, offset, message) {
  let line = 1
  let from = 0
  for (let i; (i = text.indexOf("\n", from)) >= 0 && i < offset; from = i + 1) line++
  return { line, column: offset - from + 1, message }
}

/** Escapes the invisible characters in a line, except for tabs. @param {string} line */
export function escapeLine(line) {
  return line.split("\t").map(visible).join("\t")
}

/** Matches the escapes that visible() produces. */
const escapes = /\u2039U\+([0-9A-F]{4,6})\u203a/g

/** Converts a selection in the text view back to the stored text.
 * @param {Range} range @param {Element} code @param {string} text */
function storedText(range, code, text) {
  const rows = [...code.children].filter((r) => range.intersectsNode(r))
  const all = rows.map((r, i) => (i && !r.classList.contains("cont") ? lineEnd(text) || "\n" : "") + clampRange(range, r)).join("")
  return text.includes("\u2039U+") ? all : all.replace(escapes, (_, hex) => String.fromCodePoint(parseInt(hex, 16)))
}

/** Creates a view of a text with line wrapping, which keeps the portions that the user has asked for.
 * @param {(line: string) => any} [highlight] may add colours to each line @returns {Presentation<string>} */
export function textView(highlight = (line) => line) {
  let text = ""
  let at = 0 // the offset of the next portion
  let portions = 1
  const code = h("div", { class: "code", translate: "no", oncopy: (/** @type {ClipboardEvent} */ e) => {
    const range = getSelection()?.getRangeAt(0)
    if (range && !range.collapsed) setClipboard(e, storedText(range, code, text))
  } })
  const more = h("button", { type: "button", onclick: () => {
    portions++
    code.append(...nextPortion())
  } })
  const element = h("div", null, code, more)
  function nextPortion() {
    const crlf = lineEnd(text) === "\r\n"
    const until = at + STEP_CHARS
    const rows = []
    while (rows.length < STEP_LINES && at < until && (at < text.length || !at)) {
      const starts = !at || text[at - 1] === "\n"
      const end = (text.indexOf("\n", at) + 1 || text.length + 1) - 1
      const last = end - at <= PIECE
      const line = escapeLine(last ? text.slice(at, crlf && end < text.length ? end - 1 : end) : text.slice(at, at + PIECE))
      // The key keeps a selection on its text when lines are inserted above it.
      rows.push(h("div", { class: starts ? "ln" : "ln cont", "data-key": line }, last && starts ? highlight(line) : line, line ? null : h("br")))
      at = last ? end + 1 : at + PIECE
    }
    more.hidden = at >= text.length
    patch(more, `Show more: ${count(at)} of ${count(text.length)} characters shown`)
    return rows
  }
  return {
    show(latest) {
      text = latest
      at = 0
      patch(code, Array.from({ length: portions }, nextPortion))
      return element
    },
  }
}

/** Describes how the displayed text differs from the stored text. @param {string} text */
export function displayNotes(text) {
  const end = lineEnd(text)
  const long = text.length > PIECE && text.split("\n").some((l) => l.length > PIECE)
  return (end === "\n" ? "" : end ? "Lines end in CR LF. " : "Mixed line endings. ") + (long ? `Lines of more than ${count(PIECE)} characters are shown in pieces. ` : "") +
    (escapeLine(text.replace(/[\r\n]/g, "")).includes("\u2039U+") ? "Invisible characters are shown as \u2039U+202E\u203a." : "")
}
