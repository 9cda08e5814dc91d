// Detects the kind of a znode's data and shows it, either formatted or as it is stored.

import { base64 } from "../../connection/api.js"
import { fill, h, patch } from "../dom.js"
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

/** Shows data, with buttons to switch the presentation. The choice is remembered for each kind. */
export class Viewer {
  /** @param {App} app @param {boolean} [decompressed] whether it shows the content of gzip data */
  constructor(app, decompressed = false) {
    this.app = app
    this.decompressed = decompressed
    this.chosenMode = ""
    this.json = jsonView()
    this.text = textView()
    this.yaml = textView(highlightYaml)
    this.hex = hexView()
    this.gzip = /** @type {Presentation<Bytes> | null} */ (null)
    this.bar = h("p", { class: "row" })
    this.note = h("p", { class: "quiet" })
    this.element = h("div", { class: "viewer" })
  }

  /** Shows data that is not empty, and returns the viewer's element.
   * @param {Bytes} bytes @param {HTMLElement} [stored] an element that shows the stored text */
  show(bytes, stored) {
    const { app } = this
    const { kind, text } = detect(bytes)
    const { found, format } = check(kind, text || "")
    const image = imageType(bytes)
    /** The modes that suit the data, with the default first. @type {Record<string, () => HTMLElement>} */
    const renderers = {}
    if (image) renderers.Image = () => imageView(bytes)
    if (kind === "gzip" && !this.decompressed) renderers.Decompressed = () => (this.gzip ||= gzipView(app)).show(bytes)
    if (text && format) renderers.Pretty = () => (kind === "json" ? this.json.show(text) : this.text.show(format(text)))
    if (text) renderers["As stored"] = () => stored || (kind === "yaml" ? this.yaml : this.text).show(text)
    renderers.Hex = () => this.hex.show(bytes)

    const modes = Object.keys(renderers)
    const setting = "view." + (image ? "image" : kind)
    const mode = [this.chosenMode, app.settings.get(setting)].find((m) => modes.includes(m)) || modes[0]
    const buttons = modes.map((m) => h("button", { type: "button", class: "small", "aria-pressed": String(m === mode), onclick: () => {
      this.chosenMode = m
      app.settings.set(setting, m)
      this.show(bytes, stored)
    } }, m))
    patch(this.bar,
      `${image?.replace("+xml", "").toUpperCase() || kinds[kind]}, ${size(bytes.length)}`,
      h("span", { role: "group", "aria-label": "View as", class: "segments push" }, buttons),
      iconButton("copy", text === undefined ? "Copy as base64" : "Copy data", () => app.shell.copy(text ?? base64(bytes)), "bare"))
    this.note.textContent = mode === "Hex" || mode === "Image" ? "" : displayNotes(text || "")
    fill(this.element, this.bar, errorList(found), this.note, renderers[mode]())
    return this.element
  }
}

/** Creates a view of the content of gzip data. The previous content stays until the next has been decompressed.
 * @param {App} app @returns {Presentation<Bytes>} */
function gzipView(app) {
  const element = h("div")
  const viewer = new Viewer(app, true)
  // The numbers of the latest decompression and of the one that is shown. An older result is ignored.
  let latest = 0
  let shown = 0
  /** @param {Bytes} compressed */
  async function update(compressed) {
    const id = ++latest
    const { bytes, complete } = await decompress(compressed)
    if (id < shown) return
    shown = id
    const note = complete ? "Decompressed from gzip." : `Only the first ${size(bytes.length)} were decompressed, because the data is too large or corrupt.`
    if (bytes.length) fill(element, h("p", { class: "quiet" }, note), viewer.show(bytes))
    else if (complete) fill(element, h("p", { class: "quiet" }, note, " The content is empty."))
    else fill(element, h("p", { class: "notice" }, "This looks like gzip, but cannot be decompressed: it is corrupt or incomplete."), viewer.hex.show(compressed))
  }
  return {
    show(compressed) {
      void update(compressed)
      return element
    },
  }
}

/** Lists errors, and calls go with the one that the user clicks.
 * @param {TextError[]} errors @param {(m: TextError) => void} [go] */
export function errorList(errors, go) {
  return errors.length > 0 && h("ul", { class: "mistakes" }, errors.map((m) => {
    const where = `Line ${m.line}, column ${m.column}`
    return h("li", null, go ? h("button", { type: "button", class: "small", onclick: () => go(m) }, where) : where, ": ", h("bdi", null, m.message))
  }))
}
