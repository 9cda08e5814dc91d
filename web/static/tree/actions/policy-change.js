// Detects that a move or a copy would put znodes under a different policy. Policies stay at their paths, so that can
// expose data even though the ACLs are kept.

import { plural } from "../../widgets/format.js"
import { ancestors } from "../../connection/path.js"
import { pathMapper } from "../../connection/subtree.js"

/** Returns a function that gives the path of the policy that covers a path in the subtree, or "".
 * @param {App["api"]} api @param {string} root @returns {Promise<(path: string) => string>} */
async function policiesOf(api, root) {
  const [{ access }, { policies = [] }] = await Promise.all([api.get("/v1/whoami", undefined, { query: { path: root } }), api.get("/v1/policies", root, { query: { all: true } })])
  const attached = new Set([access?.policy?.path, ...policies.map((/** @type {Policy} */ p) => p.path)])
  return (path) => [...ancestors(path), path].findLast((p) => attached.has(p)) || ""
}

/** Returns a warning if any of the paths would be under a different policy after their root has moved, or else "".
 * @param {App["api"]} api @param {string[]} paths @param {string} from @param {string} to */
export async function policyChangeWarning(api, paths, from, to) {
  const [before, after] = await Promise.all([policiesOf(api, from), policiesOf(api, to)])
  const target = pathMapper(from, to)
  const affected = paths.filter((path) => before(path) !== after(target(path)))
  if (!affected.length) return ""
  const [path] = affected, describe = (/** @type {string} */ policy) => (policy ? `the policy of ${policy}` : "no policy")
  return `${path} is under ${describe(before(path))}, but ${target(path)} would be under ${describe(after(target(path)))}. ` +
    `This can change who may read and write ${plural(affected.length, "znode")}.`
}
