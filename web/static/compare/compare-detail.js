// The details of one difference between two trees: the data side by side, and any other attributes that differ.

import { identityLabel } from "../access/acl-editor.js"
import { progress } from "../widgets/helpers.js"
import { bytesOf } from "../connection/api.js"
import { diffView, hunksView } from "../widgets/data/text-diff.js"
import { fill, h } from "../widgets/dom.js"
import { commonPrefixLength } from "../widgets/data/excerpt.js"
import { toDraft } from "../widgets/data/gzip.js"
import { hexLines } from "../widgets/data/hex.js"
import { jsonFormat, jsonErrors } from "../widgets/data/json.js"
import { visible } from "../connection/path.js"
import { describeType } from "../connection/subtree.js"
import { problemBox } from "../connection/problems.js"
import { count, size, duration } from "../widgets/format.js"

const HEX_MAX = 64 << 10 // the maximum number of bytes of binary data that are shown

/** @typedef {import("./comparison.js").Comparison} Comparison */
/** @typedef {import("./tree-diff.js").Difference} Difference */

/** Makes values readable by decompressing them. Of binary data, it shows the block with the first difference in
 * hexadecimal.
 * @param {EncodedData[]} values */
async function readable(values) {
  const drafts = await Promise.all(values.map((value) => toDraft(bytesOf(value))))
  const [a = new Uint8Array(), b = a] = drafts.map((draft) => draft.bytes)
  const common = commonPrefixLength(a, b)
  const from = common < Math.max(a.length, b.length) ? common - common % HEX_MAX : 0
  const binaryNote = from
    ? `Binary data; the first ${size(from)} are the same, and at most the next ${size(HEX_MAX)} are shown. `
    : `Binary data; at most the first ${size(HEX_MAX)} are shown. `
  return drafts.map(({ text, bytes, gzipped }) => (text === undefined
    ? { text: hexLines(bytes, from, from + HEX_MAX), note: binaryNote }
    : { text, note: gzipped ? "Decompressed from gzip. " : "" }))
}

/** Formats JSON texts with one member per line, so that the diff shows which member differs. Returns the original texts
 * if formatting would hide the difference.
 * @param {string[]} texts */
function formatted(texts) {
  const all = texts.map((t) => /^\s*[[{]/.test(t) && !jsonErrors(t).length ? jsonFormat(t) : t)
  return all.every((t, i) => t === texts[i]) || (all[1] !== undefined && all[0] === all[1]) ? { texts, note: "" } : { texts: all, note: "JSON, formatted." }
}

/** The label and formatter of each attribute other than the data.
 * @type {Record<string, [string, (z: TreeLine) => any]>} */
const attributes = {
  mode: ["Mode", (z) => z.mode.replaceAll("_", " ")], ttl: ["TTL", (z) => z.ttl_ms ? duration(z.ttl_ms) : "none"], counter: ["Children ever created", (z) => count(z.created)],
  type: ["Type", describeType],
  acl: ["ACL", (z) => h("ul", null, (z.acl || []).map((e) => h("li", { title: `${e.scheme}:${e.id}` }, h("bdi", null, visible(identityLabel(e))), ` ${e.perms}`)))],
}

/** Reads and shows both sides of a difference.
 * @param {Comparison} c @param {Difference} d @param {AbortSignal} signal
 * @param {() => void} refresh refreshes the difference */
export function differenceView(c, d, signal, refresh) {
  const element = h("div", null, progress())
  async function read() {
    try {
      const [[a], [b]] = await Promise.all([c.lines("a", d, true, signal), c.lines("b", d, true, signal)])
      fill(element, a && b ? attributeTable(d, a, b) : "", await dataView(d, [a, b].filter(Boolean)))
    } catch (err) {
      if (!signal.aborted) fill(element, problemBox(err, refresh))
    }
  }
  void read()
  return element
}

/** @param {Difference} d @param {TreeLine} a @param {TreeLine} b */
function attributeTable({ what }, a, b) {
  const rows = what.filter((w) => attributes[w]).map((w) => [attributes[w][0], ...[a, b].map(attributes[w][1])])
  return rows.length > 0 && h("div", { class: "scroll" }, h("table", { "aria-label": "Other differences" }, h("thead", null, h("tr", null, ["", "A", "B"].map((t) => t ? h("th", null, t) : h("td")))),
    h("tbody", null, rows.map(([name, x, y]) => h("tr", null, h("th", { scope: "row" }, name), h("td", null, x), h("td", null, y))))))
}

/** @param {Difference} d @param {TreeLine[]} lines */
async function dataView(d, lines) {
  if (lines[1] && !d.what.includes("data")) return h("p", { class: "quiet" }, "The data is the same.")
  return dataDiff(lines, d.a ? "-" : "+")
}

/** Shows the differences between two values, or one value that was added or removed.
 * @param {EncodedData[]} lines @param {"+" | "-"} sign the sign of a single value */
export async function dataDiff(lines, sign) {
  const read = await readable(lines)
  const { texts, note } = formatted(read.map((r) => r.text))
  const notes = [...new Set(read.map((r) => r.note))].join("") + note
  const [one, two] = texts
  const view = two !== undefined ? diffView(one, two) : one ? hunksView("Data", [{ same: false, sides: [{ sign, lines: one.split("\n"), at: 0 }] }]) : h("p", { class: "quiet" }, "The znode has no data.")
  return [notes && h("p", { class: "quiet" }, notes), view]
}
