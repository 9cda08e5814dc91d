// Decides which parts of a name stay visible when it does not fit.

import { lockEntrySuffix } from "../connection/path.js"

// The characters that the kept parts and the ellipses may take. This many fit into a deep row on a phone.
const MAX_KEPT = 28
// The characters that a shortened part still takes, as in style.css.
const ELLIPSIS_LENGTH = 2
// The characters that are kept at the end of a name without siblings.
const TAIL_LENGTH = 12
// The characters that are kept around each difference. The first width that fits is used.
const WIDTHS = [16, 8, 4, 2]
// The most differences that fit with the smallest width.
const MAX_DIFFERENCES = 6
// A percent escape, an IPv4 address or a version, a word, or any other character.
const WORD = /%[0-9A-F]{2}|\d+(\.\d+)+|[\p{L}\p{M}\p{N}]+|./gsu
const SEPARATOR = /[\p{P}\s]/u

/** @typedef {{text: string, kept: boolean}} NamePart */

/** Splits a name into the parts that must stay visible and those that may be shortened. A sequence number is kept, with
 * the word that tells a lock's readers from its writers. For each sibling that this does not tell apart, so is the first
 * word that differs.
 * @param {string} name @param {string[]} siblings may include the name @returns {NamePart[]} */
export function nameParts(name, siblings) {
  const suffix = lockEntrySuffix(name) || /(?<!\d)\d{10}$/.exec(name)?.[0] || ""
  const similar = siblings.filter((s) => s !== name && s.endsWith(suffix))
  const tail = suffix.length || (similar.length ? 0 : TAIL_LENGTH)
  const differences = [...new Set(similar.map((s) => firstDifference(name, s)))].sort((a, b) => b - a).slice(0, MAX_DIFFERENCES)
  const words = [...name.matchAll(WORD)].map((m) => ({ start: m.index, end: m.index + m[0].length }))
  let parts = /** @type {NamePart[]} */ ([])
  for (const width of WIDTHS) {
    const kept = Array.from({ length: name.length }, (_, i) => i >= name.length - tail)
    for (const at of differences) {
      const i = words.findIndex((w) => at < w.end)
      const reach = SEPARATOR.test(name[at]) ? 1 : 0 // a separator means little without the words beside it
      const { start } = words[i - reach] || words[i], { end } = words[i + reach] || words[i]
      const from = Math.max(start, Math.min(at - width / 2, end - width))
      kept.fill(true, from, Math.min(end, from + width))
    }
    parts = split(name, kept)
    if (parts.reduce((sum, p) => sum + (p.kept ? p.text.length : ELLIPSIS_LENGTH), 0) <= MAX_KEPT) break
  }
  return parts
}

/** Returns the first index at which a name differs from another, or else its last index.
 * @param {string} name @param {string} other */
function firstDifference(name, other) {
  let i = 0
  while (i < name.length - 1 && name[i] === other[i]) i++
  return i
}

/** Splits a name between code points. A part that an ellipsis would not shorten is kept too.
 * @param {string} name @param {boolean[]} kept for each UTF-16 code unit */
function split(name, kept) {
  const parts = /** @type {NamePart[]} */ ([])
  let i = 0
  for (const character of name) {
    const keep = kept[i] || kept[i + character.length - 1], last = parts.at(-1)
    if (last?.kept === keep) last.text += character
    else parts.push({ text: character, kept: keep })
    i += character.length
  }
  return parts.map((p) => ({ text: p.text, kept: p.kept || p.text.length <= ELLIPSIS_LENGTH }))
}
