// Detects the kind of a znode's data and shows it, either formatted or as it is stored.

import { base64 } from "../../connection/api.js"
import { fill, h } from "../dom.js"
import { size } from "../format.js"
import { displayNotes, textOf, textView } from "./text.js"
import { jsonFormat, jsonErrors, jsonView } from "./json.js"
import { xmlFormat, xmlTokens } from "./xml.js"
import { highlightYaml, MAX_YAML_LENGTH, yamlErrors } from "./yaml.js"
import { hexView } from "./hex.js"
import { imageType, imageView } from "./image.js"
import { isGzip, decompress } from "./gzip.js"
import { iconButton } from "../icons.js"

// The number of characters that are examined to detect the kind of text.
const SNIFF_LENGTH = 64 << 10

/** The display name of each kind. */
export const kinds = { text: "Text", json: "JSON", yaml: "YAML", xml: "XML", properties: "Properties", binary: "Binary", gzip: "gzip", empty: "Empty" }

/** For each kind of text: its checker, the message for a successful check, and its formatter.
 * @type {Record<string, TextFormat>} */
const formats = {
  json: { errors: jsonErrors, validMessage: "Valid JSON.", format: jsonFormat },
  xml: { errors: (text) => xmlTokens(text).problems, validMessage: "Well-formed XML.", format: xmlFormat },
}

/** Makes no claim about a text that it cannot parse. @param {string} text @param {YamlParser} [parser] @returns {TextFormat} */
function yamlFormat(text, parser) {
  if (!parser) return {}
  if (text.length > MAX_YAML_LENGTH) return { validMessage: "This YAML is too large to check." }
  return { errors: () => yamlErrors(text, parser), validMessage: "No YAML errors found." }
}

/** Checks a text. Returns its errors, the message for a successful check, and a formatter if the text can be formatted.
 * @param {string} kind @param {string} text @param {YamlParser} [yamlParser] available once the editor has loaded */
export function check(kind, text, yamlParser) {
  const { errors = () => [], validMessage = "", format } = kind === "yaml" ? yamlFormat(text, yamlParser) : formats[kind] || {}
  /** @type {TextError[]} */
  let found = []
  try {
    if (text.trim()) found = errors(text)
  } catch {
    // A parser or a regular expression can overflow its stack.
    found.push({ line: 1, column: 1, message: "Too large to check." })
  }
  return { found, validMessage, format: found.every((m) => m.warning) ? format : undefined }
}

/** Detects the kind of data. @param {Bytes} bytes @returns {Detected} */
export function detect(bytes) {
  if (isGzip(bytes)) return { kind: "gzip" }
  const text = textOf(bytes)
  return { kind: text === undefined ? "binary" : text ? kindOf(text) : "empty", text }
}

/** @param {string} text @returns {TextKind} */
function kindOf(text) {
  const start = text.slice(0, SNIFF_LENGTH).replace(/^\ufeff/, "").trimStart()
  if (/^\{\s*["}]/.test(start) || (start[0] === "[" && !jsonErrors(text).length)) return "json"
  if (/^<(\?xml|!--|!DOCTYPE|[\p{L}_])/u.test(start)) return "xml"
  const lines = start.split("\n", 200).filter((l) => /^\s*[^\s#]/.test(l))
  const like = lines.filter((l) => /^\s*(-(\s|$)|---|["\w./-]+:(\s|$))/.test(l)).length
  if (/^---\s/.test(start) || (lines.length > 1 && like / lines.length > 0.6 && /:(\s|$)/m.test(start))) return "yaml"
  return lines.length > 1 && lines.filter((l) => /^\s*[\w./-]+\s*=/.test(l)).length / lines.length > 0.6 ? "properties" : "text"
}

/** Shows data, with buttons to switch the presentation. The choice is remembered for each kind.
 * @param {App} app @param {Bytes} bytes
 * @param {{decompressed?: boolean, stored?: HTMLElement}} [options] whether the bytes were decompressed, and an element
 *   that shows the stored text
 * @returns {HTMLElement} */
export function viewer(app, bytes, { decompressed, stored } = {}) {
  const { kind, text } = detect(bytes)
  if (kind === "empty") return h("p", { class: "quiet" }, "No data: 0 bytes.")
  const { found, format } = check(kind, text || "")
  const image = imageType(bytes), setting = "view." + (image ? "image" : kind)
  const modes = [image ? "Image" : "", kind === "gzip" && !decompressed ? "Decompressed" : "", format ? "Pretty" : "", text === undefined ? "" : "As stored", "Hex"].filter(Boolean)
  const body = h("div")
  const note = h("p", { class: "quiet" })
  const buttons = modes.map((w) => h("button", { type: "button", class: "small", onclick: () => { app.settings.set(setting, w); show(w) } }, w))
  /** @param {string} mode */
  function show(mode) {
    modes.forEach((w, i) => buttons[i].setAttribute("aria-pressed", String(w === mode)))
    const shown = mode === "Hex" || mode === "Image" ? undefined : text
    note.textContent = displayNotes(shown || "")
    // Decompression gets its own element, because it may finish after the user has switched to another presentation.
    const container = h("div")
    if (mode === "Decompressed") showDecompressed(app, bytes, container)
    fill(body, mode === "Decompressed" ? container : mode === "Image" ? imageView(bytes) : shown === undefined ? hexView(bytes) : mode === "As stored" ? stored || textView(shown, kind === "yaml" ? highlightYaml : undefined) : kind === "json" ? jsonView(shown) : textView(format ? format(shown) : shown))
  }
  const chosen = app.settings.get(setting)
  show(modes.includes(chosen) ? chosen : modes[0])
  return h("div", { class: "viewer" }, h("p", { class: "row" }, `${image?.replace("+xml", "").toUpperCase() || kinds[kind]}, ${size(bytes.length)}`, h("span", { role: "group", "aria-label": "View as", class: "segments push" }, buttons),
      iconButton("copy", text === undefined ? "Copy as base64" : "Copy data", () => app.shell.copy(text ?? base64(bytes)), "bare")),
    errorList(found), note, body)
}

/** Decompresses gzip data and shows it. @param {App} app @param {Bytes} bytes @param {HTMLElement} into */
async function showDecompressed(app, bytes, into) {
  const { bytes: all, complete } = await decompress(bytes)
  if (all.length) fill(into, h("p", { class: "quiet" }, complete ? "Decompressed from gzip." : `Only the first ${size(all.length)} were decompressed, because the data is too large or corrupt.`), viewer(app, all, { decompressed: true }))
  else fill(into, h("p", { class: "notice" }, "This looks like gzip, but cannot be decompressed: it is corrupt or incomplete."), hexView(bytes))
}

/** Lists errors, and calls go with the one that the user clicks.
 * @param {TextError[]} errors @param {(m: TextError) => void} [go] */
export function errorList(errors, go) {
  return errors.length > 0 && h("ul", { class: "mistakes" }, errors.map((m) => {
    const where = `Line ${m.line}, column ${m.column}`
    return h("li", null, go ? h("button", { type: "button", class: "small", onclick: () => go(m) }, where) : where, ": ", h("bdi", null, m.message))
  }))
}
