// Searching the tree: the server looks, and tells what it finds as it finds it.

import { visible } from "./path.js"
import { Problem } from "./problems.js"
import { h } from "./dom.js"

const TIMEOUT = 60000 // ms of one search; the server gives up before
const FOUND_MAX = 100 // in names and data, and then as many more in names

/** find looks for a text at and below a path, in one pass through the tree. When it has found enough it goes on in names alone, so that a word
 * which much data has does not hide the znode of that name. It gives whether there may be more. @type {Find} */
export async function find(app, path, text, signal, found) {
  /** part searches on behind a path, and gives where it stopped; "" at the end. @param {string} where @param {string} after */
  async function part(where, after) {
    const answer = await app.api.ask("GET", app.api.url("/v1/find", path, { text, in: where, limit: FOUND_MAX, after }), { signal, timeout: TIMEOUT })
    let end = null
    for await (const line of linesOf(answer.body, signal)) {
      const it = JSON.parse(line)
      if ("looked" in it) end = it
      else found(it)
    }
    if (!end) throw new Problem({ code: "unreachable", detail: "The response was cut off." })
    return end.next
  }
  const next = await part("name,data", "")
  if (next) await part("name", next)
  return next !== ""
}

/** linesOf is a body line by line, as it comes. @param {ReadableStream<Bytes> | null} body @param {AbortSignal} signal */
export async function* linesOf(body, signal) {
  const reader = /** @type {ReadableStream<Bytes>} */ (body).getReader()
  const decoder = new TextDecoder(), stop = () => { reader.cancel().catch(() => {}) } // who reads no further wants no more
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

/** marked is a text with what was looked for marked in it. @param {string} text @param {string} what */
export function marked(text, what) {
  const lower = (/** @type {string} */ s) => s.replace(/[A-Z]/g, (c) => c.toLowerCase()) // as the server does
  const parts = []
  let at = 0
  for (let i; what && (i = lower(text).indexOf(lower(what), at)) >= 0; at = i + what.length) parts.push(visible(text.slice(at, i)), h("mark", null, visible(text.slice(i, i + what.length))))
  return [...parts, visible(text.slice(at))].filter(Boolean)
}
