// Simple highlighting and checks for YAML. This is not a parser, so a text that passes may still be invalid.

import { h } from "./dom.js"

const MAX_ERRORS = 50
const keyed = /^("(?:[^"\\]|\\.)*"|'(?:[^']|'')*'|[^\s"'[\]{}#&*!|>@%`][^#]*?):(?=\s|$)/

/** Returns the errors that the checks find. @param {string} text */
export function yamlErrors(text) {
  /** @type {TextError[]} */
  const found = []
  /** The open mappings, with their keys, and the open lists. @type {{indent: number, keys: Set<string> | null}[]} */
  const levels = []
  /** The open brackets and quotes. @type {{sign: string, line: number, column: number}[]} */
  const open = []
  // The indentation that the lines of the current block scalar must exceed, or -1.
  let block = -1
  // Whether the last key already has a value.
  let hasValue = false
  let n = 0
  const report = (/** @type {number} */ column, /** @type {string} */ message, line = n) => found.length < MAX_ERRORS && found.push({ line, column, message })

  /** Returns the mapping or list at an indentation. @param {number} indent @param {Set<string> | null} keys */
  function level(indent, keys) {
    const depth = levels.length
    while (levels.length && levels[levels.length - 1].indent > indent) levels.pop(), (hasValue = false)
    let last = levels.at(-1)
    if (last?.indent === indent && keys && !last.keys) {
      // A list may have the same indentation as its key.
      levels.pop()
      last = levels.at(-1)
      if (last?.indent !== indent) report(indent + 1, "Expected a list item, found a key.")
    } else if (last?.indent !== indent && levels.length < depth) report(indent + 1, "The indentation matches no line above.")
    else if (last?.keys && last.indent < indent && hasValue) report(indent + 1, "Unexpected indentation: the key above already has a value.")
    if (last?.indent === indent && !last.keys === !keys) return last
    hasValue = false
    return levels[levels.push({ indent, keys }) - 1]
  }

  /** Tracks quotes and brackets, which may span lines.
   * @param {string} raw @param {number} from @param {number} indent */
  function values(raw, from, indent) {
    if (!open.length) from += /^\s*(?:[&!]\S*\s+)*/.exec(raw.slice(from))?.[0].length || 0
    if (!open.length && /^[|>][-+\d]*\s*(#.*)?$/.test(raw.slice(from))) block = indent
    // A quote opens a string only at the start of a value.
    let fresh = true
    for (let i = from; i < raw.length; i++) {
      const c = raw[i]
      const last = open.at(-1)?.sign
      if (last === '"' || last === "'") {
        if (c === "\\" && last === '"') i++
        else if (c === last) c === "'" && raw[i + 1] === "'" ? i++ : open.pop()
      } else if (c === "#" && (i === 0 || /\s/.test(raw[i - 1]))) return
      else if (/\S/.test(c)) {
        if ((fresh && /["'[{]/.test(c)) || (last && /[[{]/.test(c))) open.push({ sign: c, line: n, column: i + 1 })
        else if (last && /[\]}]/.test(c) && open.pop()?.sign !== (c === "]" ? "[" : "{")) report(i + 1, `${c} does not match the open bracket.`)
        fresh = open.length > 0 && /[[{,:]/.test(c)
      }
    }
  }

  for (const raw of text.split(/\r?\n/)) {
    n++
    const indent = raw.length - raw.trimStart().length
    if (open.length) values(raw, 0, 0)
    else if (indent === raw.length || raw[indent] === "#" || (block >= 0 && indent > block) || raw[0] === "%") continue
    else if (/^(---|\.\.\.)(\s|$)/.test(raw)) levels.length = 0, (hasValue = false), (block = -1)
    else if (raw.slice(0, indent).includes("\t")) report(raw.indexOf("\t") + 1, "Indent with spaces, not tabs.")
    else {
      block = -1
      let at = indent
      for (let m; (m = /^[-?](\s+|$)/.exec(raw.slice(at))); at += m[0].length) level(at, null)
      const m = keyed.exec(raw.slice(at))
      if (m) {
        const { keys } = level(at, new Set())
        const key = m[1].trimEnd()
        if (key !== "<<" && keys?.has(key)) report(at + 1, `The key ${key} appears twice.`)
        keys?.add(key)
        hasValue = /^\s*[^\s#&!]/.test(raw.slice(at + m[0].length))
      }
      values(raw, at + (m?.[0].length || 0), m ? at : indent)
    }
  }
  for (const o of open.slice(-1)) report(o.column, `${o.sign} is not closed.`, o.line)
  return found.sort((x, y) => x.line - y.line)
}

/** Highlights the key and the comment in a line. @param {string} line */
export function highlightYaml(line) {
  const m = /^(\s*(?:- +)*)((?:"[^"]*"|'[^']*'|[^\s#"'[{][^:#]*):(?=\s|$))?(.*?)((?:^|\s)#.*)?$/.exec(line)
  return m ? [m[1], m[2] && h("span", { class: "key" }, m[2]), m[3], m[4] && h("span", { class: "quiet" }, m[4])] : line
}
