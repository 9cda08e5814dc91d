// Detects the kind of a znode's data and shows it, either formatted or as it is stored.

import { base64 } from "./api.js"
import { fill, h } from "./dom.js"
import { size } from "./time.js"
import { oddities, textOf, textView } from "./text.js"
import { jsonFormat, jsonProblems, jsonView } from "./json.js"
import { xmlFormat, xmlTokens } from "./xml.js"
import { yamlPaint, yamlProblems } from "./yaml.js"
import { hexView } from "./hex.js"
import { imageType, imageView } from "./image.js"
import { isGzip, unpack } from "./gzip.js"

// The number of characters that are examined to detect the kind of text.
const LOOKED_AT = 64 << 10

/** The display name of each kind. */
export const kinds = { text: "Text", json: "JSON", yaml: "YAML", xml: "XML", properties: "Properties", binary: "Binary", gzip: "gzip", empty: "Empty" }

/** For each kind of text: its checker, the message for a successful check, and its formatter.
 * @type {Record<string, TextForm>} */
const forms = {
  json: { mistakes: jsonProblems, checks: "Valid JSON.", format: jsonFormat },
  xml: { mistakes: (text) => xmlTokens(text).problems, checks: "Well-formed XML.", format: xmlFormat },
  yaml: { mistakes: yamlProblems, checks: "No YAML errors found." },
}

/** Checks a text. Returns its errors, the message for a successful check, and a formatter if the text can be formatted.
 * @param {string} kind @param {string} text */
export function check(kind, text) {
  const { mistakes = () => [], checks = "", format } = forms[kind] || {}
  /** @type {Mistake[]} */
  let found = []
  try {
    if (text.trim()) found = mistakes(text)
  } catch {
    // A regular expression can overflow its stack.
    found.push({ line: 1, column: 1, message: "Too large to check." })
  }
  return { found, checks, format: found.every((m) => m.mild) ? format : undefined }
}

/** Detects the kind of data. @param {Bytes} bytes @returns {Detected} */
export function detect(bytes) {
  if (isGzip(bytes)) return { kind: "gzip" }
  const text = textOf(bytes)
  return { kind: text === undefined ? "binary" : text ? kindOf(text) : "empty", text }
}

/** @param {string} text @returns {TextKind} */
function kindOf(text) {
  const start = text.slice(0, LOOKED_AT).replace(/^\ufeff/, "").trimStart()
  if (/^\{\s*["}]/.test(start) || (start[0] === "[" && !jsonProblems(text).length)) return "json"
  if (/^<(\?xml|!--|!DOCTYPE|[\p{L}_])/u.test(start)) return "xml"
  const lines = start.split("\n", 200).filter((l) => /^\s*[^\s#]/.test(l))
  const like = lines.filter((l) => /^\s*(-(\s|$)|---|["\w./-]+:(\s|$))/.test(l)).length
  if (/^---\s/.test(start) || (lines.length > 1 && like / lines.length > 0.6 && /:(\s|$)/m.test(start))) return "yaml"
  return lines.length > 1 && lines.filter((l) => /^\s*[\w./-]+\s*=/.test(l)).length / lines.length > 0.6 ? "properties" : "text"
}

/** Shows data, with buttons to switch the presentation. The choice is remembered for each kind.
 * @param {App} app @param {Bytes} bytes
 * @param {boolean} [inner] whether the bytes were decompressed
 * @returns {HTMLElement} */
export function viewer(app, bytes, inner) {
  const { kind, text } = detect(bytes)
  if (kind === "empty") return h("p", { class: "quiet" }, "No data: 0 bytes.")
  const { found, format } = check(kind, text || "")
  const image = imageType(bytes), setting = "view." + (image ? "image" : kind)
  const ways = [image ? "Image" : "", kind === "gzip" && !inner ? "Unpacked" : "", format ? "Pretty" : "", text === undefined ? "" : "As stored", "Hex"].filter(Boolean)
  const body = h("div")
  const note = h("p", { class: "quiet" })
  const buttons = ways.map((w) => h("button", { type: "button", class: "small", onclick: () => { app.settings.set(setting, w); show(w) } }, w))
  /** @param {string} way */
  function show(way) {
    ways.forEach((w, i) => buttons[i].setAttribute("aria-pressed", String(w === way)))
    const shown = way === "Hex" || way === "Image" ? undefined : text
    note.textContent = (way === "Pretty" ? "Formatted for reading. " : "") + oddities(shown || "")
    // Decompression gets its own element, because it may finish after the user has switched to another presentation.
    const later = h("div")
    if (way === "Unpacked") inside(app, bytes, later)
    fill(body, way === "Unpacked" ? later : way === "Image" ? imageView(bytes) : shown === undefined ? hexView(bytes) : way === "As stored" ? textView(shown, kind === "yaml" ? yamlPaint : undefined) : kind === "json" ? jsonView(shown) : textView(format ? format(shown) : shown))
  }
  const chosen = app.settings.get(setting)
  show(ways.includes(chosen) ? chosen : ways[0])
  return h("div", { class: "viewer" }, h("p", { class: "row" }, `${image?.replace("+xml", "").toUpperCase() || kinds[kind]}, ${size(bytes.length)}`, h("span", { role: "group", "aria-label": "View as", class: "row" }, buttons),
      h("button", { type: "button", class: "small", title: "Exactly as it is stored", onclick: () => app.shell.copy(text ?? base64(bytes)) }, text === undefined ? "Copy as base64" : "Copy data")),
    mistakeList(found), note, body)
}

/** Decompresses gzip data and shows it. @param {App} app @param {Bytes} bytes @param {HTMLElement} into */
async function inside(app, bytes, into) {
  const { bytes: all, whole } = await unpack(bytes)
  if (all.length) fill(into, h("p", { class: "quiet" }, whole ? "Unpacked from gzip." : `Unpacked: the first ${size(all.length)}; then it is too long, or damaged.`), viewer(app, all, true))
  else fill(into, h("p", { class: "notice" }, "This looks like gzip, but cannot be unpacked: it is damaged or incomplete."), hexView(bytes))
}

/** Lists errors, and calls go with the one that the user clicks.
 * @param {Mistake[]} mistakes @param {(m: Mistake) => void} [go] */
export function mistakeList(mistakes, go) {
  return mistakes.length > 0 && h("ul", { class: "mistakes" }, mistakes.map((m) => {
    const where = `Line ${m.line}, column ${m.column}`
    return h("li", null, go ? h("button", { type: "button", class: "small", onclick: () => go(m) }, where) : where, ": ", h("bdi", null, m.message))
  }))
}
