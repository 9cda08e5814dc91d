// Shortens a text that is shown beside another, so that the place at which they first differ stays visible.

// The number of characters by which a changed part may grow at each end, so that it covers a whole number or word.
const WORD_REACH = 4
// A grapheme with more code units may be split, so that a run of combining marks cannot defeat the limit on the length.
const MAX_GRAPHEME_LENGTH = 32

const segmenter = new Intl.Segmenter()

/** Returns the nearest offsets on both sides of an offset that do not split a grapheme, such as an accented letter.
 * @param {string} text @param {number} at */
function boundaries(text, at) {
  const { index = at, segment = "" } = segmenter.segment(text).containing(at) ?? {}
  if (index < at && segment.length <= MAX_GRAPHEME_LENGTH) return { lower: index, upper: index + segment.length }
  const splitsPair = /[\udc00-\udfff]/.test(text.charAt(at))
  return splitsPair ? { lower: at - 1, upper: at + 1 } : { lower: at, upper: at }
}

/** Returns the number of elements with which two sequences both begin.
 * @template T @param {ArrayLike<T>} a @param {ArrayLike<T>} b */
export function commonPrefixLength(a, b) {
  let length = 0
  while (length < a.length && length < b.length && a[length] === b[length]) length++
  return length
}

/** Returns the offsets in a text between which all its differences from another lie, and that of the first.
 * @param {string} text @param {string} other */
function changedRange(text, other) {
  if (text === other) return { start: 0, end: 0, first: 0 }
  const first = commonPrefixLength(text, other)
  let start = first
  let end = text.length
  const shift = other.length - text.length
  while (end > start && end + shift > start && text[end - 1] === other[end + shift - 1]) end--
  const splitsWord = (/** @type {string} */ s, /** @type {number} */ at) => /\w\w/.test(s.substring(at - 1, at + 1))
  for (let i = 0; i < WORD_REACH && (splitsWord(text, start) || splitsWord(other, start)); i++) start--
  for (let i = 0; i < WORD_REACH && (splitsWord(text, end) || splitsWord(other, end + shift)); i++) end++
  return {
    start: Math.min(boundaries(text, start).lower, boundaries(other, start).lower),
    end: Math.max(boundaries(text, end).upper, boundaries(other, end + shift).upper - shift),
    first,
  }
}

/** Returns about maxLength characters of a text, split around the part that differs from the other text. An ellipsis
 * stands for each omitted end. The excerpts of two texts begin at the same offset. If the texts are equal or have
 * neither end in common, the whole excerpt is in after.
 * @param {string} text
 * @param {string} other
 * @param {number} maxLength
 * @param {(text: string) => string} escape must give each character a length that is independent of its neighbours */
export function excerpt(text, other, maxLength, escape) {
  const { start, end, first } = changedRange(text, other)
  const fits = Math.max(text.length, other.length) <= maxLength
  const withContext = start <= maxLength / 2 ? 0 : start - Math.floor(maxLength / 3)
  // A very short excerpt gives up its context to reach the first difference.
  const offset = fits ? 0 : Math.max(withContext, first + 1 - maxLength)
  // An ellipsis in place of a single character would save no space.
  const from = offset > 1 ? Math.min(boundaries(text, offset).lower, boundaries(other, offset).lower) : 0
  const to = boundaries(text, offset + maxLength).upper
  const upTo = (/** @type {number} */ at) => (from ? "…" : "") + text.slice(from, Math.min(at, to))
  const shown = escape(upTo(to) + (to < text.length ? "…" : ""))
  const changeStart = escape(upTo(start)).length
  const changeEnd = end - start === text.length ? changeStart : escape(upTo(end)).length
  return {
    before: shown.slice(0, changeStart),
    changed: shown.slice(changeStart, changeEnd),
    after: shown.slice(changeEnd),
  }
}
