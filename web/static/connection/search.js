// Searches the tree on the server, which streams the matches as it finds them.

import { visible } from "./path.js"
import { Problem } from "./problems.js"
import { readableRoots } from "./readable.js"
import { h } from "../widgets/dom.js"

const TIMEOUT = 60000 // ms per search; the server's own limit is shorter
const FOUND_MAX = 100 // matches in names and data, and then as many again in names only

/** Searches the readable parts of a subtree for a text in a single pass. After FOUND_MAX matches it continues in names only, so that a word
 * that is common in data does not hide the znode with that name. Returns whether there may be more matches.
 * @type {Find} */
export async function find(app, path, text, signal, found) {
  const remaining = { "name,data": FOUND_MAX, name: FOUND_MAX }
  /** Continues the search below a root after a path. Returns the path at which it stopped, or "" at the end.
   * @param {string} root @param {keyof typeof remaining} where @param {string} after */
  async function searchFrom(root, where, after) {
    const response = await app.api.request("GET", app.api.url("/v1/find", root, { text, in: where, limit: remaining[where], after }), { signal, timeout: TIMEOUT })
    let end = null
    for await (const line of linesOf(response.body, signal)) {
      const match = JSON.parse(line)
      if ("looked" in match) end = match
      else {
        remaining[where]--
        found(match)
      }
    }
    if (!end) throw new Problem({ code: "unreachable", detail: "The response was cut off." })
    return end.next
  }
  const roots = await readableRoots(app.api, path).catch(() => [])
  let more = false
  for (const root of roots.length ? roots : [path]) { // without a root, the server explains the denial
    try {
      const searchesData = remaining["name,data"] > 0
      const next = searchesData ? await searchFrom(root, "name,data", "") : ""
      if (searchesData && !next) continue
      more = true
      if (remaining.name > 0) await searchFrom(root, "name", next)
    } catch (err) {
      // A policy can precede its znode, and the znode's ACL can be stricter than the policy.
      if (root === path || !(err instanceof Problem && ["no_node", "no_auth"].includes(err.code))) throw err
    }
  }
  return more
}

/** Yields the lines of a response body as they arrive.
 * @param {ReadableStream<Bytes> | null} body @param {AbortSignal} signal */
export async function* linesOf(body, signal) {
  const reader = /** @type {ReadableStream<Bytes>} */ (body).getReader()
  // Cancel the download when the consumer stops.
  const decoder = new TextDecoder(), stop = () => { reader.cancel().catch(() => {}) }
  let rest = ""
  signal.addEventListener("abort", stop)
  try {
    for (;;) {
      const { done, value } = await reader.read()
      signal.throwIfAborted()
      const lines = (rest + decoder.decode(value, { stream: !done })).split("\n")
      rest = lines.pop() || ""
      yield* lines
      if (done) return
    }
  } catch (err) {
    throw new Problem(signal.aborted ? { code: "cancelled" } : { code: "unreachable", detail: "The response was cut off." })
  } finally {
    signal.removeEventListener("abort", stop)
    stop()
  }
}

/** Highlights the occurrences of a search term in a text. @param {string} text @param {string} term */
export function highlightMatches(text, term) {
  const lower = (/** @type {string} */ s) => s.replace(/[A-Z]/g, (c) => c.toLowerCase()) // the same case folding as on the server
  const parts = []
  let at = 0
  for (let i; term && (i = lower(text).indexOf(lower(term), at)) >= 0; at = i + term.length) parts.push(visible(text.slice(at, i)), h("mark", null, visible(text.slice(i, i + term.length))))
  return [...parts, visible(text.slice(at))].filter(Boolean)
}
