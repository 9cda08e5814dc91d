// Checks YAML with the parser in the editor's library, and highlights it without that library.

import { h } from "../dom.js"
import { errorAt, escapeLine } from "./text.js"

const MAX_ERRORS = 50
const MAX_MESSAGE = 200 // characters; a message may quote the text
/** The length of the longest text that is checked, because the parser blocks the page. */
export const MAX_YAML_LENGTH = 256 << 10

/** Returns the first error of each line. It expands no aliases, and accepts unknown tags.
 * @param {string} text @param {YamlParser} parser */
export function yamlErrors(text, { parseAllDocuments, visit, isScalar }) {
  /** @type {{offset: number, message: string}[]} */
  const found = []
  const start = text.startsWith("\ufeff") ? 1 : 0 // the parser can take a byte-order mark for indentation
  // The parser's own search for duplicate keys takes quadratic time.
  const documents = parseAllDocuments(text.slice(start), { prettyErrors: false, uniqueKeys: false, intAsBigInt: true })
  for (const doc of documents) {
    for (const { pos, message } of doc.errors) found.push({ offset: pos[0], message: explanations.get(message) || message })
    const anchors = new Set()
    visit(doc, {
      Alias(_, { source, range }) {
        if (!anchors.has(source)) found.push({ offset: range[0], message: `The alias *${source} has no anchor. Quote a value that starts with *` })
      },
      Value(_, { anchor, items = [] }) {
        anchors.add(anchor)
        const keys = new Set()
        for (const { key } of items) {
          if (!key || !isScalar(key) || key.value === "<<") continue
          if (keys.has(key.value)) found.push({ offset: key.range[0], message: `The key ${key.source} appears twice` })
          keys.add(key.value)
        }
      },
    })
  }
  return found.sort((a, b) => a.offset - b.offset).slice(0, MAX_ERRORS)
    .map(({ offset, message }) => errorAt(text, start + offset, escapeLine(message.slice(0, MAX_MESSAGE)) + "."))
    .filter((e, i, all) => e.line !== all[i - 1]?.line)
}

/** Replacements for the parser's messages about the most common mistakes, which use the terms of the specification. */
const explanations = new Map([
  ["Implicit keys need to be on a single line", "Expected a colon and a space after the key"],
  ["Implicit map keys need to be followed by map values", "Expected a colon and a space after the key"],
  ["Nested mappings are not allowed in compact mappings", "Quote a value that contains a colon and a space, or correct the indentation of the next line"],
])

/** Highlights the key and the comment in a line. @param {string} line */
export function highlightYaml(line) {
  const m = /^(\s*(?:- +)*)((?:"[^"]*"|'[^']*'|[^\s#"'[{][^:#]*):(?=\s|$))?(.*?)((?:^|\s)#.*)?$/.exec(line)
  return m ? [m[1], m[2] && h("span", { class: "key" }, m[2]), m[3], m[4] && h("span", { class: "quiet" }, m[4])] : line
}
