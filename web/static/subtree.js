// Reads, validates and compares subtrees in the line format of /v1/tree, and converts them to transaction ops.

import { bytesOf } from "./api.js"
import { isBelow, mistake, parent } from "./path.js"
import { Problem } from "./problems.js"
import { many, size } from "./time.js"

// The largest subtree that the UI holds in memory.
export const BYTES_LIMIT = 64 << 20
export const ZNODES_LIMIT = 100000
// The maximum number of errors reported for one file.
const MISTAKES_LIMIT = 100
// The maximum number of paths named in a message.
const SOME = 5
const OPEN = '[{"scheme":"world","id":"anyone","perms":"cdrwa"}]' // the default ACL
const NO_OBJECT = "Not a JSON object with a path."

/** Creates the error for a request that the UI itself rejects. @type {Subtree["refusal"]} */
export const refusal = (text) => new Problem({ code: "not_here", detail: text })

/** Returns the number of znodes and data bytes in a subtree. @type {Subtree["amount"]} */
export async function amount(app, path, signal) {
  const told = await app.api.get("/v1/tree", path, { query: { count: true }, signal, timeout: 60000 })
  return { znodes: told.descendants + 1, bytes: told.bytes }
}

/** Reads a subtree with its ACLs at a single zxid. Throws if the subtree is too large. @type {Subtree["readTree"]} */
export async function readTree(app, path, { znodes = ZNODES_LIMIT, bytes = BYTES_LIMIT, signal } = {}) {
  const is = await amount(app, path, signal)
  if (is.znodes > znodes || is.bytes > bytes) {
    throw refusal(`${path} is ${many(is.znodes, "znode")} of ${size(is.bytes)}. The limit here is ${many(znodes, "znode")} of ${size(bytes)}. Exporting a single branch has no limit.`)
  }
  const answer = await app.api.ask("GET", app.api.url("/v1/tree", path, { include: "data" }), { signal, timeout: 300000 })
  return { lines: (await answer.text()).split("\n").filter(Boolean).map((l) => JSON.parse(l)), zxid: answer.zxid }
}

/** Encodes lines as the body of PUT /v1/tree. @type {Subtree["ndjson"]} */
export const ndjson = (lines) => new Blob(lines.map((l) => JSON.stringify(l) + "\n"), { type: "application/x-ndjson" })

/** Returns the total size of the data in bytes. @type {Subtree["bytesIn"]} */
export const bytesIn = (lines) => lines.reduce((n, l) => n + bytesOf(l).length, 0)

/** Returns the paths that are not below another of the paths. @type {Subtree["topmost"]} */
export function topmost(paths) {
  const all = new Set(paths)
  return [...all].filter((p) => {
    while (p !== "/") if (all.has((p = parent(p)))) return false
    return true
  })
}

/** Returns the deepest path that contains all the paths. @type {Subtree["common"]} */
export function common(paths) {
  let at = paths[0]
  while (!paths.every((p) => isBelow(p, at))) at = parent(at)
  return at
}

/** Returns a function that maps paths below from to the corresponding paths below to. @type {Subtree["mover"]} */
export const mover = (from, to) => (path) => (to === "/" ? "" : to) + path.slice(from === "/" && path !== "/" ? 0 : from.length) || "/"

/** Parses an export, which is either JSON lines or a JSON array whose items count as lines. Throws if the array is
 * invalid JSON.
 * @type {Subtree["parseLines"]} */
export function parseLines(text) {
  const mistakes = [], trees = /** @type {TreeLine[][]} */ ([]), above = /** @type {string[]} */ ([])
  for (const [i, one] of (/^\s*\[/.test(text) ? JSON.parse(text) : text.split("\n")).entries()) {
    if (typeof one === "string" && !one.trim()) continue
    let v = one, no
    try {
      if (typeof one === "string") v = JSON.parse(one)
      no = mistakeIn(v, above)
    } catch (err) {
      no = err instanceof SyntaxError ? NO_OBJECT : "The data is not valid base64."
    }
    if (no && mistakes.push({ line: i + 1, text: no }) >= MISTAKES_LIMIT) break
    if (no) continue
    if (!above.length) trees.push([])
    above.push(v.path)
    trees[trees.length - 1].push({ path: v.path, mode: v.mode, ttl_ms: v.ttl_ms || 0, created: v.created || 0, data: v.data, encoding: v.encoding })
  }
  return { trees, mistakes }
}

/** Validates one line and returns the error, or "". above holds the previous line's path and its ancestors, and is
 * trimmed to this line's ancestors. Throws if the data is invalid base64.
 * @type {Subtree["mistakeIn"]} */
export function mistakeIn(v, above) {
  if (typeof v?.path !== "string") return NO_OBJECT
  if (mistake(v.path)) return mistake(v.path)
  if (!["persistent", "ephemeral", "container", "persistent_with_ttl"].includes(v.mode)) return `Unknown mode ${JSON.stringify(v.mode ?? "").slice(0, 40)}.`
  if (v.ttl_ms !== undefined && !Number.isInteger(v.ttl_ms)) return "ttl_ms must be a whole number."
  if (typeof v.data !== "string" || !["utf8", "base64"].includes(v.encoding)) return "The data is missing. Export with include=data."
  if (v.encoding === "base64") bytesOf(v)
  while (above.length && !isBelow(v.path, above[above.length - 1])) above.pop()
  const top = above[above.length - 1]
  if (top === v.path) return `${top} appears twice.`
  return top && parent(v.path) !== top ? `Its parent ${parent(v.path)} must come first.` : ""
}

/** Predicts the effect of an import on each znode. @type {Subtree["compare"]} */
export function compare(lines, move, there, replace) {
  const at = new Map(there.map((l) => [l.path, l]))
  // The root of the subtree that is being skipped.
  let under = ""
  return lines.map((l) => {
    const path = move(l.path), now = at.get(path)
    const fate = (/** @type {Fate} */ kind, why = "") => ({ path, kind, why })
    if (l.mode === "ephemeral") under = path
    if (under && isBelow(path, under)) return fate("skipped", "ephemerals are not imported")
    if (!now) return fate("new", size(bytesIn([l])))
    if (path !== "/" && (l.mode !== now.mode || l.ttl_ms !== now.ttl_ms)) return fate("conflict", "exists with a different mode or TTL")
    if (l.encoding === now.encoding ? l.data === now.data : String(bytesOf(l)) === String(bytesOf(now))) return fate("same")
    return fate(replace ? "changed" : "conflict", `${size(bytesIn([now]))} there, ${size(bytesIn([l]))} in the file`)
  })
}

/** Returns the ops that create the znodes, parents first. @type {Subtree["creates"]} */
export const creates = (lines, move) => lines.map(({ path, mode, ttl_ms, data, encoding, acl }) =>
  ({ op: "create", path: move(path), mode, ...(ttl_ms && { ttl_ms }), data, encoding, ...(acl && JSON.stringify(acl) !== OPEN && { acl }) }))

/** Builds the transaction that creates the znodes at a new path. It then deletes the originals, children first, or
 * checks that they are unchanged. A child that was created in the meantime makes its parent's delete fail.
 * @type {Subtree["transaction"]} */
export function transaction(lines, from, to, moves, parents) {
  const [first, ...rest] = creates(lines, mover(from, to))
  const was = lines.map(({ path, stat }) => ({ op: moves ? "delete" : "check", path, version: stat?.version, czxid: stat?.czxid }))
  return { ops: [{ ...first, ...(parents && { parents }) }, ...rest, ...was.reverse()] }
}

/** Names the first few paths. @param {TreeLine[]} lines */
export const some = (lines) => lines.slice(0, SOME).map((l) => l.path).join(", ") + (lines[SOME] ? " …" : "")

/** Separates the znodes that can be recreated from the ephemerals of sessions other than owner.
 * @type {Subtree["parted"]} */
export function parted(lines, owner) {
  const ours = (/** @type {TreeLine} */ l) => l.mode !== "ephemeral" || (owner !== "" && l.stat?.ephemeral_owner === owner)
  return { kept: lines.filter(ours), lost: lines.filter((l) => !ours(l)) }
}

/** Restores the sequence counters in a copy, so that sequential names continue. Existing znodes are not changed
 * otherwise.
 * @type {Subtree["keepNumbers"]} */
export async function keepNumbers(app, lines, to) {
  const dirs = lines.filter((l) => l.created > 0)
  if (dirs.length) await app.api.write("PUT", app.api.url("/v1/tree", to), { body: ndjson(dirs) })
}
