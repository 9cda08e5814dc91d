// A line-based text diff, using Myers' algorithm with bounded work.

import { h } from "../dom.js"
import { commonPrefixLength, excerpt } from "./excerpt.js"
import { escapeLine } from "./text.js"
import { plural } from "../format.js"

// The maximum number of lines per text, not counting the common prefix and suffix.
const MAX_LINES = 20000
// The maximum number of removed and added lines.
const MAX_EDITS = 2000
// The number of unchanged lines shown around a change.
const CONTEXT = 3
// The maximum number of lines shown per text.
const MAX_ROWS = 2000
// The maximum number of characters shown per line.
const MAX_LINE_LENGTH = 1000
// How many lines above and below a changed line are searched for its other version.
const MAX_LINE_SHIFT = 20
// The number of lines shown of two texts that are too different to compare.
const SAMPLE_LINES = 20

/** Returns the changes that turn a into b, in order and separated by unchanged lines. Each change replaces lines
 * a..aEnd of a with lines b..bEnd of b. Returns null if the texts differ too much.
 * @param {string[]} a @param {string[]} b @returns {Change[] | null} */
export function diff(a, b) {
  const head = commonPrefixLength(a, b)
  let n = a.length - head
  let m = b.length - head
  while (n && m && a[head + n - 1] === b[head + m - 1]) {
    n--
    m--
  }
  if (!n && !m) return []
  if (!n || !m) return [{ a: head, aEnd: head + n, b: head, bEnd: head + m }]
  if (n > MAX_LINES || m > MAX_LINES) return null
  const max = Math.min(n + m, MAX_EDITS)
  // The furthest position in a that was reached on each diagonal.
  const furthest = new Int32Array(2 * max + 3)
  const mid = max + 1
  const trace = []
  for (let d = 0; d <= max; d++) {
    trace.push(furthest.slice(mid - d - 1, mid + d + 2))
    for (let k = -d; k <= d; k += 2) {
      let x = k === -d || (k !== d && furthest[mid + k - 1] < furthest[mid + k + 1]) ? furthest[mid + k + 1] : furthest[mid + k - 1] + 1
      while (x < n && x - k < m && a[head + x] === b[head + x - k]) x++
      furthest[mid + k] = x
      if (x >= n && x - k >= m) return backtrack(trace, n, m, head)
    }
  }
  return null
}

/** Backtracks through the trace to recover the changes.
 * @param {Int32Array[]} trace @param {number} x @param {number} y @param {number} head */
function backtrack(trace, x, y, head) {
  /** @type {Change[]} */
  const found = []
  for (let d = trace.length - 1; d > 0; d--) {
    // The furthest positions of the previous step. Diagonal k is at index d + 1 + k.
    const furthest = trace[d]
    const k = x - y
    const added = k === -d || (k !== d && furthest[d + k] < furthest[d + k + 2])
    x = added ? furthest[d + k + 2] : furthest[d + k]
    y = x - (added ? k + 1 : k - 1)
    const last = found[0]
    const [xEnd, yEnd] = [head + x + (added ? 0 : 1), head + y + (added ? 1 : 0)]
    if (last && last.a === xEnd && last.b === yEnd) Object.assign(last, { a: head + x, b: head + y })
    else found.unshift({ a: head + x, aEnd: xEnd, b: head + y, bEnd: yEnd })
  }
  return found
}

/** Returns the other version of a line in a hunk, or the line itself if there is none. If lines were added or removed,
 * that is the nearby line with the longest common beginning.
 * @param {DisplayHunk["sides"]} sides @param {string[]} lines those of one side @param {number} index */
function counterpart(sides, lines, index) {
  const line = lines[index]
  for (const side of sides) {
    const shift = Math.min(Math.abs(side.lines.length - lines.length), MAX_LINE_SHIFT)
    const [best] = side.lines.slice(Math.max(0, index - shift), index + shift + 1)
      .map((text) => ({ text, common: commonPrefixLength(line, text) }))
      .sort((a, b) => b.common - a.common)
    if (best && best.text !== line) return best.text
  }
  return line
}

/** Marks the part of a line that differs from its other version, and truncates a long line around that.
 * @param {string} line @param {string} other */
function lineView(line, other) {
  const { before, changed, after } = excerpt(line, other, MAX_LINE_LENGTH, escapeLine)
  const length = line.length > MAX_LINE_LENGTH && ` (${plural(line.length, "character")})`
  return [before, changed && h("mark", null, changed), after, length]
}

/** Shows lines without numbers or marks. @param {string[]} lines */
export function plainLines(lines) {
  const rows = lines.slice(0, MAX_ROWS).map((line) => h("div", { class: "dl" }, lineView(line, line)))
  return h("div", { class: "lines" }, rows, lines.length > MAX_ROWS && "… The rest is not shown.")
}

/** Shows hunks side by side if there is enough space. Unchanged lines are collapsed except for some context.
 * @param {string} label @param {DisplayHunk[]} hunks */
export function hunksView(label, hunks) {
  let left = MAX_ROWS
  const rows = hunks.map(({ same, sides, head }, i) => {
    if (left <= 0) return head
    const block = (/** @type {number} */ from, /** @type {number} */ to) => h("div", { class: same ? "sides same" : "sides" }, sides.map((s) =>
      h(s.sign === "-" ? "del" : s.sign.trim() ? "ins" : "div", { class: "lines", "data-name": s.name },
        s.lines.slice(from, to).map((l, n) => h("div", { class: "dl", "data-n": s.at + from + n + 1 }, s.sign, " ",
          lineView(l, counterpart(sides, s.lines, from + n)))))))
    const max = Math.max(...sides.map((s) => s.lines.length))
    left -= same ? Math.min(max, 2 * CONTEXT) : max
    const [first, last] = [i ? CONTEXT : 0, i < hunks.length - 1 ? CONTEXT : 0]
    if (!same || max <= first + last + 1) return [head, block(0, left + max)]
    return [first > 0 && block(0, first), h("p", { class: "quiet" }, `… ${plural(max - first - last, "unchanged line")}`), last > 0 && block(max - last, max)]
  })
  return h("div", { class: "diff", tabindex: 0, role: "region", "aria-label": label }, rows, left <= 0 && h("p", { class: "quiet" }, "… The rest is not shown."))
}

/** Shows where two texts begin to differ. @param {string[]} before @param {string[]} after */
function firstDifferenceView(before, after) {
  const at = commonPrefixLength(before, after)
  const samples = [before, after].map((lines) => lines.slice(at, at + SAMPLE_LINES))
  // The samples end before their first common line, which may be unchanged.
  const [first] = diff(samples[0], samples[1]) || []
  const sides = [first.aEnd, first.bEnd].map((end, i) => ({ sign: "-+"[i], lines: samples[i].slice(0, end), at }))
  return h("div", null,
    h("p", { class: "notice" },
      `Too different to show line by line: ${plural(before.length, "line")} before, `,
      `${plural(after.length, "line")} after. The differences begin here:`),
    hunksView("Changes", [{ same: false, sides }]))
}

/** Shows the differences between two texts. @param {string} before @param {string} after */
export function diffView(before, after) {
  const [as, bs] = [before.split("\n"), after.split("\n")]
  const found = diff(as, bs)
  if (!found) return firstDifferenceView(as, bs)
  /** @type {DisplayHunk[]} */
  const hunks = []
  let [a, b] = [0, 0]
  for (const c of [...found, { a: as.length, aEnd: 0, b: bs.length, bEnd: 0 }]) {
    const [left, right] = [as.slice(a, c.a), bs.slice(b, c.b)]
    if (left.length) hunks.push({ same: true, sides: [{ sign: " ", lines: left, at: a }, { sign: " ", lines: right, at: b }] })
    if (c.aEnd || c.bEnd) hunks.push({ same: false, sides: [{ sign: "-", lines: as.slice(c.a, c.aEnd), at: c.a }, { sign: "+", lines: bs.slice(c.b, c.bEnd), at: c.b }] })
    ;[a, b] = [c.aEnd, c.bEnd]
  }
  return hunksView("Changes", hunks)
}
