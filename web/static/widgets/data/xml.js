// Checks that XML is well-formed, and indents it. The browser's parser is avoided because it turns strings into
// documents.

import { errorAt } from "./text.js"

const MAX_ERRORS = 50
const NAME = "[\\p{L}_:][\\p{L}\\p{N}_:.·-]*"
const ATTRIBUTE = `\\s+(${NAME})\\s*=\\s*(?:"[^"<]*"|'[^'<]*')`
const attributes = new RegExp(ATTRIBUTE, "gu")
const scan = new RegExp(`(?<other><!--[^]*?-->|<\\?[^]*?\\?>|<!DOCTYPE[^[>]*(?:\\[[^\\]]*\\]\\s*)?>)|(?<text>[^<]+)|(?<cdata><!\\[CDATA\\[[^]*?\\]\\]>)|` +
  `</(?<close>${NAME})\\s*>|<(?<open>${NAME})(?:${ATTRIBUTE.replace("(", "(?:")})*\\s*(?<empty>/?)>`, "uy")
const reference = new RegExp(`&(?!#\\d+;|#x[\\da-fA-F]+;|(?:amp|lt|gt|quot|apos);)(${NAME};)?`, "gu")

/** Tokenizes a text up to its first error. The token kinds are open, close, empty, text, cdata and other.
 * @param {string} text */
export function xmlTokens(text) {
  /** @type {XmlToken[]} */
  const tokens = []
  /** @type {TextError[]} */
  const problems = []
  /** @type {XmlToken[]} */
  const open = []
  let roots = 0
  // Whether there is a document type declaration, which may define entities.
  let declared = false
  /** Returns the reason why a token is invalid at its position, or "". @param {XmlToken} t @param {string} raw */
  function tokenError({ kind, name, start }, raw) {
    if (kind === "close") {
      const last = open.pop()
      return !last ? `</${name}> has no matching start tag.` : last.name !== name ? `</${name}> does not match <${last.name}> on line ${errorAt(text, last.start, "").line}.` : ""
    }
    if (raw.startsWith("<!--") && raw.slice(4, -3).includes("--")) return "A comment cannot contain --."
    declared ||= raw.startsWith("<!D")
    if (!open.length && (kind === "cdata" || (kind === "text" && raw.replace("\ufeff", "").trim()))) return "Text must be inside an element."
    if (/^<\?xml\s/.test(raw) && start > 1) return "<?xml …?> must come first."
    const element = kind === "open" || kind === "empty"
    const names = (element && raw.match(attributes)?.map((a) => a.split("=", 1)[0].trim())) || []
    if (new Set(names).size < names.length) return "An attribute appears twice."
    return element && !open.length && roots++ ? "Only one root element is allowed." : ""
  }
  for (let i = 0; i < text.length; ) {
    scan.lastIndex = i
    const m = scan.exec(text)
    const g = m?.groups || {}
    const raw = m ? m[0] : ""
    const kind = g.open ? (g.empty ? "empty" : "open") : g.close ? "close" : g.text ? "text" : g.cdata ? "cdata" : "other"
    const token = { kind, start: i, end: (i += raw.length), name: g.open || g.close || "" }
    const error = m ? tokenError(token, raw) : "Invalid or unclosed tag. Write < as &lt; and attributes as name=\"value\"."
    if (error) return { tokens, problems: [...problems, errorAt(text, token.start, error)] }
    if (kind === "open") open.push(token)
    for (const r of (g.open || g.text) && raw.includes("&") ? raw.matchAll(reference) : []) {
      if (!(declared && r[1]) && problems.length < MAX_ERRORS) problems.push(errorAt(text, token.start + r.index, r[1] ? `The entity ${r[0]} is not defined.` : "Write & as &amp;."))
    }
    tokens.push(token)
  }
  const left = open.at(-1)
  if (left || !roots) problems.push(errorAt(text, left ? left.start : text.length, left ? `<${left.name}> is not closed.` : "The root element is missing."))
  return { tokens, problems }
}

/** Indents well-formed XML. Elements that directly contain text are left as they are. @param {string} text */
export function xmlFormat(text) {
  const { tokens } = xmlTokens(text)
  // Maps the first token of each element that is left as it is to its last token.
  const ends = new Map()
  /** @type {{at: number, stays: boolean}[]} */
  const open = []
  tokens.forEach(({ kind, start, end }, i) => {
    const raw = text.slice(start, end)
    if (kind === "open") open.push({ at: i, stays: /\sxml:space\s*=/.test(raw) || tokens[i + 1].kind === "close" })
    const last = open.at(-1)
    if (last && (kind === "cdata" || (kind === "text" && raw.trim()))) last.stays = true
    if (kind === "close" && open.pop()?.stays) ends.set(last?.at, i)
  })
  let out = ""
  let depth = 0
  for (let i = 0; i < tokens.length; i++) {
    const { kind, start } = tokens[i]
    if (kind === "text") continue
    if (kind === "close") depth--
    const last = ends.get(i) ?? i
    out += "  ".repeat(Math.min(depth, 100)) + text.slice(start, tokens[last].end) + "\n"
    if (kind === "open" && last === i) depth++
    i = last
  }
  return out
}
