// Reads the znodes that the outline shows: all descendants of a small subtree, or the first children of a large one.

import { Withheld } from "../../connection/acl.js"
import { join } from "../../connection/path.js"
import { linesOf } from "../../connection/search.js"
import { MAX_VALUE_BYTES } from "../../widgets/data/preview.js"

export const MAX_CHILDREN = 50
// The limits of a small subtree.
export const MAX_DESCENDANTS = 1000
export const MAX_SUBTREE_BYTES = 1 << 20

/** The znodes are in depth-first order. more counts the children that did not fit, and nested is set for a whole subtree.
 * @typedef {{znodes: Znode[], nested: boolean, more: number, unreadable: number, zxid: number}} Listing */

/** Reads all descendants at one zxid, or returns null if the subtree is not small. Counting would make the server walk all
 * of a large subtree, so the download is abandoned instead, as soon as a stat reveals too many children.
 * @param {App["api"]} api @param {string} path @returns {Promise<Listing | null>} */
export async function readSmallSubtree(api, path) {
  const response = await api.request("GET", api.url("/v1/tree", path, { include: "data" }))
  const withheld = new Withheld(), znodes = []
  let bytes = 0
  for await (const line of linesOf(response.body, new AbortController().signal)) {
    const znode = JSON.parse(line)
    withheld.add(znode)
    znodes.push(znode)
    bytes += znode.stat.data_length
    if (withheld.children > MAX_DESCENDANTS || bytes > MAX_SUBTREE_BYTES) return null
  }
  return { znodes: znodes.slice(1), nested: true, more: 0, unreadable: withheld.unreadable, zxid: response.zxid }
}

/** Adds the data to the small children. It is fetched only if it has changed, with one request for each run of adjacent
 * children.
 * @param {App["api"]} api @param {string} path @param {Znode[]} children @param {Znode[]} previous */
async function withData(api, path, children, previous) {
  const known = new Map(previous.map((c) => [c.name, c]))
  const runs = /** @type {{after?: string, limit: number}[]} */ ([])
  let inRun = false
  children.forEach((c, i) => {
    const old = known.get(c.name)
    // The time is compared too, because zxids repeat after a wipe.
    if (old?.stat.mzxid === c.stat.mzxid && old.stat.mtime === c.stat.mtime) Object.assign(c, { data: old.data, encoding: old.encoding })
    const needed = c.data === undefined && c.stat.data_length > 0 && c.stat.data_length <= MAX_VALUE_BYTES
    if (needed && inRun) runs[runs.length - 1].limit++
    else if (needed) runs.push({ after: children[i - 1]?.name, limit: 1 })
    inRun = needed
  })
  const pages = await Promise.all(runs.map((run) => api.get("/v1/children", path, { query: { ...run, include: "stat,data" } })))
  const fetched = new Map(pages.flatMap((page) => page.children).map((c) => [c.name, c]))
  return children.map((c) => ({ ...(fetched.get(c.name) || c), path: join(path, c.name || "") }))
}

/** Lists the znodes below a path with their data.
 * @param {App["api"]} api @param {string} path @param {Znode[]} previous the znodes of the previous listing
 * @param {boolean} mayBeSmall false if the subtree is known to be large @returns {Promise<Listing>} */
export async function listZnodes(api, path, previous, mayBeSmall) {
  const response = await api.request("GET", api.url("/v1/children", path, { limit: MAX_CHILDREN, include: "stat" }))
  const { children, stat, left_out: unreadable = 0 } = /** @type {{children: Znode[], stat: Stat, left_out?: number}} */ (await response.json())
  const more = Math.max(0, stat.num_children - children.length - unreadable)
  const grandchildren = children.reduce((n, c) => n + c.stat.num_children, 0)
  const complete = !more && !grandchildren
  if (mayBeSmall && !complete && stat.num_children + grandchildren <= MAX_DESCENDANTS) {
    // The server limits concurrent exports and refuses them over HTTP/1.0. The children can still be shown then.
    const subtree = await readSmallSubtree(api, path).catch(() => null)
    if (subtree) return subtree
  }
  return { znodes: await withData(api, path, children, previous), nested: complete, more, unreadable, zxid: response.zxid }
}
