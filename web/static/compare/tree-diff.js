// Compares two trees as holt diff does. Both are streamed line by line in export order, and neither is held in memory.

import { sameAcl } from "../connection/acl.js"
import { bytesOf } from "../connection/api.js"
import { isBelow, precedes } from "../connection/path.js"
import { sameData, sameType, validateLine, localError } from "../connection/subtree.js"
import { typeOf } from "../connection/types.js"
import { commonPrefixLength } from "../widgets/data/excerpt.js"

// The characters of a value that a difference keeps on each side of the first one that differs. A row shows fewer.
const SAMPLE_REACH = 48

/** The summary of a differing znode: enough to find it again and to detect later changes. An export file may lack
 * versions.
 * @typedef {{line: number, mode: string, children: number, version?: number, czxid?: number, aversion?: number, mtime?: number}} ZnodeSummary */
/** A difference. at is the path relative to the roots, or "" for the roots themselves. what lists the attributes that
 * differ: data, type, mode, ttl, acl or counter. values has a sample of each side's value.
 * @typedef {{change: "added" | "removed" | "changed", at: string, what: string[], a: ZnodeSummary | null,
 *   b: ZnodeSummary | null, values: {a: Value | null, b: Value | null}}} Difference */
/** A single znode or its whole subtree. @typedef {{at: string, alone: boolean}} Part */
/** Whether to compare ephemerals and sequence counters. @typedef {{ephemerals: boolean, counters: boolean}} CompareOptions */

/** Joins a root and a relative path. @param {string} root @param {string} at */
export const absolutePath = (root, at) => (root === "/" ? "" : root) + at || "/"

/** Reads one of the two trees sequentially. */
export class Side {
  /** @param {string} name @param {AsyncIterable<string>} lines @param {CompareOptions} options
   * @param {{root?: string, line?: number, live?: boolean, part?: Part}} [more] */
  constructor(name, lines, options, { root = "", line = 0, live = false, part } = {}) {
    this.name = name
    this.lines = lines[Symbol.asyncIterator]()
    this.options = options
    this.root = root
    this.line = line
    this.live = live
    this.part = part
    this.node = /** @type {any} */ (null) // the current znode; null after the last one
    this.at = ""
    this.lacksAcls = false // whether a line had no ACL, as in an export made without include=acl
    this.unreadable = 0 // znodes that were omitted because the caller may not read them
    // The current znode and its ancestors, each with the number of children still expected.
    this.open = /** @type {{at: string, left: number}[]} */ ([])
  }

  /** Advances to the next znode that takes part in the comparison. */
  async advance() {
    for (;;) {
      const { done, value } = this.part?.alone && this.node ? await this.stop() : await this.lines.next()
      if (done) return this.end()
      this.line++
      const text = value.trim()
      if (!text) continue
      this.accept(this.parse(text))
      if (this.part && !isBelow(this.at || "/", this.part.at || "/")) return void (await this.stop(), this.end())
      if (this.options.ephemerals || this.node.mode !== "ephemeral") return
    }
  }

  /** Stops reading. */
  async stop() {
    await this.lines.return?.()
    return { done: true, value: "" }
  }

  end() {
    this.close()
    this.node = null
  }

  /** @param {string} text */
  parse(text) {
    let v, error = "Not a line of an export: expected one JSON object per line."
    try {
      v = JSON.parse(text)
      error = this.live ? "" : validateLine(v)
    } catch (err) {
      if (!(err instanceof SyntaxError)) error = "The data is not valid base64."
    }
    if (error) throw this.lineError(error)
    return v
  }

  /** Makes n the current znode after checking that it is in order. @param {any} n */
  accept(n) {
    const first = !this.node
    this.root ||= n.path
    if (!isBelow(n.path, this.root)) throw this.lineError(`${n.path} is not below ${this.root}.`)
    const at = n.path === this.root ? "" : n.path.slice(this.root === "/" ? 0 : this.root.length)
    if (!first && !precedes(this.at, at)) throw this.lineError(`${n.path} is out of order: it belongs before ${absolutePath(this.root, this.at)}.`)
    this.node = n
    this.lacksAcls ||= !n.acl
    this.at = at
    if (!this.live) return
    this.close(at)
    const parent = this.open.at(-1)
    if (parent) parent.left--
    this.open.push({ at, left: n.stat.num_children })
  }

  /** Leaves the znodes that are not ancestors of at, and counts their missing children as unreadable. The server
   * reports omitted znodes in an HTTP trailer, which browsers do not expose.
   * @param {string} [at] undefined leaves all of them */
  close(at) {
    while (this.open.length && !at?.startsWith(this.open[this.open.length - 1].at + "/")) this.unreadable += this.open.pop()?.left || 0
  }

  /** @param {string} what */
  lineError(what) {
    return localError(`${this.name}, line ${this.line}: ${what}`)
  }

  /** Returns the summary of the current znode. @returns {ZnodeSummary} */
  summary() {
    const { mode, stat } = this.node
    return { line: this.line, mode, children: stat?.num_children || 0, version: stat?.version, czxid: stat?.czxid, aversion: stat?.aversion, mtime: stat?.mtime }
  }
}

/** Reports each difference between a and b, and null for each equal znode. It awaits the last argument between znodes.
 * @param {Side} a @param {Side} b @param {(d: Difference | null) => void} report
 * @param {() => Promise<void> | void} yieldIfDue */
export async function compareTrees(a, b, report, yieldIfDue) {
  await Promise.all([a.advance(), b.advance()])
  while (a.node || b.node) {
    const pause = yieldIfDue()
    if (pause) await pause
    if (!b.node || (a.node && precedes(a.at, b.at))) {
      report({ change: "removed", at: a.at, what: [], a: a.summary(), b: null, values: samples(a.node, null) })
      await a.advance()
    } else if (!a.node || precedes(b.at, a.at)) {
      report({ change: "added", at: b.at, what: [], a: null, b: b.summary(), values: samples(null, b.node) })
      await b.advance()
    } else {
      const what = differingAttributes(a.node, b.node, a.options)
      report(what.length
        ? { change: "changed", at: b.at, what, a: a.summary(), b: b.summary(), values: samples(a.node, b.node) }
        : null)
      await a.advance()
      await b.advance()
    }
  }
}

/** Lists the attributes that differ. Versions and timestamps are ignored.
 * @param {any} a @param {any} b @param {CompareOptions} options */
function differingAttributes(a, b, options) {
  const what = []
  if (!sameData(a, b)) what.push("data")
  else if (!sameType(a, b)) what.push("type")
  if (a.mode !== b.mode) what.push("mode")
  if ((a.ttl_ms || 0) !== (b.ttl_ms || 0)) what.push("ttl")
  if (!sameAcl(a.acl, b.acl)) what.push("acl")
  if (options.counters && (a.created || 0) !== (b.created || 0)) what.push("counter")
  return what
}

/** Returns the parts of two values around their first difference, so that a row needs no further read. A directory
 * without data has no sample, unless the other side has a value.
 * @param {TreeLine | null} a @param {TreeLine | null} b */
function samples(a, b) {
  const areDifferentTexts = a?.encoding === "utf8" && b?.encoding === "utf8" && a.data !== b.data
  const first = areDifferentTexts ? commonPrefixLength(a.data, b.data) : 0
  const isBareDirectory = !a?.data && !b?.data && [a, b].every((line) => !line || line.stat?.num_children)
  return isBareDirectory ? { a: null, b: null } : { a: a && sample(a, first), b: b && sample(b, first) }
}

/** Returns the text around an offset, or the size of binary data.
 * @param {TreeLine} line @param {number} offset @returns {Value} */
function sample(line, offset) {
  const { data, encoding } = line
  if (data && encoding === "base64") return { size: bytesOf(line).length }
  const part = data.slice(Math.max(0, offset - SAMPLE_REACH), offset + SAMPLE_REACH)
  // A slice refers to the whole text, and would keep it in memory.
  return { data: structuredClone(part), type: typeOf(line) }
}
