// Finds the readable subtrees below a znode whose children the caller may not list, so that a team can still reach its
// own subtree from the root.

import { join, parent } from "./path.js"
import { topmost } from "./subtree.js"

const MAX_NAMES = 50 // Each of these children takes a request.

/** The placeholder for a child that the caller may not read. @param {string} name */
export const unreadableChild = (name) => ({ name, mode: "persistent", ttl_ms: 0, unreadable: true,
  stat: { version: 0, cversion: 0, aversion: 0, czxid: 0, mzxid: 0, pzxid: 0, ctime: 0, mtime: 0, ephemeral_owner: "", data_length: 0, num_children: 0 } })

/** Returns the paths of the policies at and below a path that grant the caller the read permission, and the number of the others.
 * @param {App["api"]} api @param {string} path @param {RequestOptions} [options] */
export async function readableSubtrees(api, path, options) {
  const response = await api.request("GET", api.url("/v1/policies", path, { all: true }), options)
  const { policies = [], left_out = 0 } = /** @type {{policies?: Policy[], left_out?: number}} */ (await response.json())
  const paths = policies.filter((p) => p.may.includes("r")).map((p) => p.path)
  return { policies, paths, denying: left_out + policies.length - paths.length, zxid: response.zxid }
}

/** Returns the caller's permissions at a path, and the policy that covers it.
 * @param {App["api"]} api @param {string} path @returns {Promise<WhoAmI["access"]>} */
export const accessTo = async (api, path) => (await api.get("/v1/whoami", undefined, { query: { path } })).access

/** Returns the paths from which a search or a recursive watch reaches all that the caller may read in a subtree. Both stop at
 * an unreadable znode, so a readable subtree below one is a root of its own.
 * @param {App["api"]} api @param {string} path */
export async function readableRoots(api, path) {
  const mayRead = async (/** @type {string} */ p) => (await accessTo(api, p)).may.includes("r")
  const [{ paths, denying }, isReadable] = await Promise.all([readableSubtrees(api, path), mayRead(path)])
  const below = paths.filter((p) => p !== path)
  const roots = isReadable ? [path] : topmost(below)
  const nested = denying ? below.filter((p) => !roots.includes(p)).slice(0, MAX_NAMES) : []
  const isReached = await Promise.all(nested.map((p) => mayRead(parent(p))))
  return [...roots, ...nested.filter((_, i) => !isReached[i])].sort()
}

/** Lists the children whose names have a prefix, to complete a path. Below an unreadable znode, these are the children that lead
 * to a readable subtree.
 * @param {App["api"]} api @param {string} path @param {{prefix: string, limit: number}} query @param {AbortSignal} [signal]
 * @returns {Promise<{children: {name: string, stat: Stat, unreadable?: boolean}[], next?: string, denied?: boolean}>} */
export async function completions(api, path, query, signal) {
  try {
    return await api.get("/v1/children", path, { query: { ...query, include: "stat" }, signal })
  } catch (/** @type {any} */ err) {
    if (err.code !== "no_auth") throw err
    const { children } = await reachableChildren(api, path, query)
    if (!children.length) throw err
    return { children, denied: true }
  }
}

/** Substitutes for a denied listing of children. It has only the children that lead to a readable subtree.
 * @param {App["api"]} api @param {string} path @param {Record<string, string | number>} query that of the listing */
export async function reachableChildren(api, path, { prefix = "", offset = 0, limit }) {
  const { paths, zxid } = await readableSubtrees(api, path)
  const names = [...new Set(paths.filter((p) => p !== path).map((p) => p.slice(join(path, "").length).split("/")[0]))].sort().slice(0, MAX_NAMES)
  const all = (await Promise.all(names.map(async (name) => {
    if (!paths.includes(join(path, name))) return unreadableChild(name)
    try {
      return { name, mode: "persistent", ttl_ms: 0, stat: (await api.get("/v1/children", join(path, name), { query: { limit: 1, include: "stat" } })).stat }
    } catch (/** @type {any} */ err) {
      if (err.code === "no_node") return [] // A policy can precede its znode.
      if (err.code === "no_auth") return unreadableChild(name)
      throw err
    }
  }))).flat()
  const children = all.filter((c) => c.name.startsWith(String(prefix))).slice(Number(offset), Number(offset) + Number(limit))
  return { children, offset: all.indexOf(children[0]), stat: { ...unreadableChild("").stat, num_children: all.length }, zxid, subtrees: names.map((name) => join(path, name)) }
}
