// Shortens a text that is shown beside another, so that the place at which they first differ stays visible.

// The number of characters by which a changed part may grow at each end, so that it covers a whole number or word.
const WORD_REACH = 4

/** Returns the number of elements with which two sequences both begin.
 * @template T @param {ArrayLike<T>} a @param {ArrayLike<T>} b */
export function commonPrefixLength(a, b) {
  let length = 0
  while (length < a.length && length < b.length && a[length] === b[length]) length++
  return length
}

/** Returns the offsets in a text between which all its differences from another lie.
 * @param {string} text @param {string} other */
function changedRange(text, other) {
  if (text === other) return { start: 0, end: 0 }
  let start = commonPrefixLength(text, other)
  let end = text.length
  const shift = other.length - text.length
  while (end > start && end + shift > start && text[end - 1] === other[end + shift - 1]) end--
  const splitsWord = (/** @type {string} */ s, /** @type {number} */ at) => /\w\w/.test(s.substring(at - 1, at + 1))
  for (let i = 0; i < WORD_REACH && (splitsWord(text, start) || splitsWord(other, start)); i++) start--
  for (let i = 0; i < WORD_REACH && (splitsWord(text, end) || splitsWord(other, end + shift)); i++) end++
  return { start, end }
}

/** Returns up to maxLength characters of a text, split around the part that differs from the other text. An ellipsis
 * stands for each omitted end. The excerpts of two texts begin at the same offset. If the texts are equal or have
 * neither end in common, the whole excerpt is in after.
 * @param {string} text
 * @param {string} other
 * @param {number} maxLength
 * @param {(text: string) => string} escape must give each character a length that is independent of its neighbours */
export function excerpt(text, other, maxLength, escape) {
  const { start, end } = changedRange(text, other)
  const keepsBeginning = Math.max(text.length, other.length) <= maxLength || start <= maxLength / 2
  const from = keepsBeginning ? 0 : start - Math.floor(maxLength / 3)
  const to = from + maxLength
  /** Moves an offset out of a surrogate pair. @param {number} at */
  const boundary = (at) => (/[\udc00-\udfff]/.test(text.charAt(at)) ? at - 1 : at)
  const upTo = (/** @type {number} */ at) => (from ? "…" : "") + text.slice(boundary(from), boundary(Math.min(at, to)))
  const shown = escape(upTo(to) + (to < text.length ? "…" : ""))
  const changeStart = escape(upTo(start)).length
  const changeEnd = end - start === text.length ? changeStart : escape(upTo(end)).length
  return {
    before: shown.slice(0, changeStart),
    changed: shown.slice(changeStart, changeEnd),
    after: shown.slice(changeEnd),
  }
}
