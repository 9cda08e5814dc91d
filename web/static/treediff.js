// What differs between two trees that come line by line in the order of an export, as holt diff tells it. Neither is held.

import { bytesOf } from "./api.js"
import { isBelow } from "./path.js"
import { mistakeIn, refusal } from "./subtree.js"

/** What is kept of a znode that differs: enough to find it again, and to see whether it changed since. The export of a file may be without versions.
 * @typedef {{line: number, mode: string, children: number, version?: number, czxid?: number, aversion?: number}} Kept */
/** A difference: at is the path below the roots, "" for the roots themselves; what is data, mode, ttl, acl or counter.
 * @typedef {{change: "added" | "removed" | "changed", at: string, what: string[], a: Kept | null, b: Kept | null}} Difference */
/** A znode of a tree, alone or with all below it. @typedef {{at: string, alone: boolean}} Part */
/** What is compared: ephemerals too, and how many children were ever created. @typedef {{ephemerals: boolean, counters: boolean}} How */
/** @typedef {{scheme: string, id: string, perms: string}[]} Acl */

/** place is where something is that is at a path below a root. @param {string} root @param {string} at */
export const place = (root, at) => (root === "/" ? "" : root) + at || "/"

/** before says whether a comes before b in a tree: parents before what is below them, and that before the next sibling. It is the order of their
 * bytes in UTF-8, with a slash before all others. @param {string} a @param {string} b */
export function before(a, b) {
  const n = Math.min(a.length, b.length)
  for (let i = 0; i < n; i++) {
    const x = a.charCodeAt(i), y = b.charCodeAt(i)
    if (x !== y) return rank(x) < rank(y)
  }
  return a.length < b.length
}

/** rank orders UTF-16 as UTF-8 is: surrogates stand for what comes last. @param {number} c */
const rank = (c) => c === 47 ? -1 : c < 0xd800 ? c : c < 0xe000 ? c + 0x2000 : c - 0x800

/** Side is one of two trees, read from its beginning to its end. */
export class Side {
  /** @param {string} name @param {AsyncIterable<string>} lines @param {How} how
   * @param {{root?: string, line?: number, live?: boolean, part?: Part}} [more] root: what paths are told from, if not the first; line: how many came
   *   before; live: a member tells it, and each znode's stat with it; part: where it ends, if not with the lines */
  constructor(name, lines, how, { root = "", line = 0, live = false, part } = {}) {
    this.name = name
    this.lines = lines[Symbol.asyncIterator]()
    this.how = how
    this.root = root
    this.line = line
    this.live = live
    this.part = part
    this.node = /** @type {any} */ (null) // where it is; null behind the last
    this.at = ""
    this.unread = 0 // znodes that did not come, as one may not read them
    this.open = /** @type {{at: string, left: number}[]} */ ([]) // those above node, with how many children are still to come
  }

  /** advance goes to the next znode that counts. */
  async advance() {
    for (;;) {
      const { done, value } = this.part?.alone && this.node ? await this.stop() : await this.lines.next()
      if (done) return this.end()
      this.line++
      const text = value.trim()
      if (!text) continue
      this.take(this.parse(text))
      if (this.part && !isBelow(this.at || "/", this.part.at || "/")) return void (await this.stop(), this.end())
      if (this.how.ephemerals || this.node.mode !== "ephemeral") return
    }
  }

  /** stop reads no further. */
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
    let v, no = "Not a line of an export: expected one JSON object a line."
    try {
      v = JSON.parse(text)
      if (v?.data !== undefined) v.encoding ??= "utf8"
      no = this.live ? "" : mistakeIn(v, [])
    } catch (err) {
      if (!(err instanceof SyntaxError)) no = "The data is not valid base64."
    }
    if (no) throw this.wrong(no)
    return v
  }

  /** take makes n the znode where the side is, if that is where one may come. @param {any} n */
  take(n) {
    const first = !this.node
    this.root ||= n.path
    if (!isBelow(n.path, this.root)) throw this.wrong(`${n.path} is not below ${this.root}.`)
    const at = n.path === this.root ? "" : n.path.slice(this.root === "/" ? 0 : this.root.length)
    if (!first && !before(this.at, at)) throw this.wrong(`${n.path} is out of order: it belongs before ${place(this.root, this.at)}.`)
    this.node = n
    this.at = at
    if (!this.live) return
    this.close(at)
    const parent = this.open.at(-1)
    if (parent) parent.left--
    this.open.push({ at, left: n.stat.num_children })
  }

  /** close leaves those that at is not below: children that did not come are such as one may not read. That a member left them out it says in a
   * trailer, which no page can see. @param {string} [at] none: all are left */
  close(at) {
    while (this.open.length && !at?.startsWith(this.open[this.open.length - 1].at + "/")) this.unread += this.open.pop()?.left || 0
  }

  /** @param {string} what */
  wrong(what) {
    return refusal(`${this.name}, line ${this.line}: ${what}`)
  }

  /** kept is what is to be known later of where it is. @returns {Kept} */
  kept() {
    const { mode, stat } = this.node
    return { line: this.line, mode, children: stat?.num_children || 0, version: stat?.version, czxid: stat?.czxid, aversion: stat?.aversion }
  }
}

/** compareTrees tells what it takes to come from a to b: each difference, and null for each znode that is the same. rest is awaited between any two.
 * @param {Side} a @param {Side} b @param {(d: Difference | null) => void} tell @param {() => Promise<void> | void} rest */
export async function compareTrees(a, b, tell, rest) {
  await Promise.all([a.advance(), b.advance()])
  while (a.node || b.node) {
    const pause = rest()
    if (pause) await pause
    if (!b.node || (a.node && before(a.at, b.at))) {
      tell({ change: "removed", at: a.at, what: [], a: a.kept(), b: null })
      await a.advance()
    } else if (!a.node || before(b.at, a.at)) {
      tell({ change: "added", at: b.at, what: [], a: null, b: b.kept() })
      await b.advance()
    } else {
      const what = differs(a.node, b.node, a.how)
      tell(what.length ? { change: "changed", at: b.at, what, a: a.kept(), b: b.kept() } : null)
      await a.advance()
      await b.advance()
    }
  }
}

/** differs says in what. Versions and times do not count. @param {any} a @param {any} b @param {How} how */
function differs(a, b, how) {
  const what = []
  if (!sameData(a, b)) what.push("data")
  if (a.mode !== b.mode) what.push("mode")
  if ((a.ttl_ms || 0) !== (b.ttl_ms || 0)) what.push("ttl")
  if (!sameAcl(a.acl, b.acl)) what.push("acl")
  if (how.counters && (a.created || 0) !== (b.created || 0)) what.push("counter")
  return what
}

/** @param {TreeLine} a @param {TreeLine} b */
const sameData = (a, b) => a.encoding === b.encoding ? a.data === b.data : String(bytesOf(a)) === String(bytesOf(b))

/** sameAcl says whether two lists are alike, or one is not known. Who may not change a list sees x in the place of a user's hash.
 * @param {Acl | undefined} a @param {Acl | undefined} b */
export function sameAcl(a, b) {
  if (!a || !b) return true
  return a.length === b.length && a.every((x, i) => {
    const y = b[i]
    const [[user, hash], [other, sum]] = [x, y].map((e) => e.id.split(":"))
    const masked = x.scheme === "digest" && y.scheme === "digest" && user === other && (hash === "x" || sum === "x")
    return x.perms === y.perms && (masked || (x.scheme === y.scheme && x.id === y.id))
  })
}
