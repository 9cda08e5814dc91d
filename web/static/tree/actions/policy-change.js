// Detects that a move or a copy would put znodes under a different policy. Policies stay at their paths, so that can
// expose data even though the ACLs are kept.

import { plural } from "../../widgets/format.js"
import { isMasked } from "../../connection/acl.js"
import { ancestors } from "../../connection/path.js"
import { asProblem } from "../../connection/problems.js"
import { pathMapper } from "../../connection/subtree.js"

/** The policy that covers a path. path is "" if there is none. Equal grants mean equal access. @typedef {{path: string, grants: string}} Cover */

/** Returns a text that policies with the same entries share. If the entries are hidden, even in part, it is the policy's path.
 * @param {{path: string, acl?: Acl}} policy */
const grantsOf = ({ path, acl }) => (acl && !isMasked(acl) ? JSON.stringify(acl.map((e) => [e.scheme, e.id, e.perms]).sort()) : path)

/** Returns a function that gives the policy that covers a path in the subtree.
 * @param {App["api"]} api @param {string} root @returns {Promise<(path: string) => Cover>} */
async function policiesOf(api, root) {
  const [{ access }, { policies = [] }] = await Promise.all([api.get("/v1/whoami", undefined, { query: { path: root } }), api.get("/v1/policies", root, { query: { all: true } })])
  const attached = new Map(/** @type {Policy[]} */ (policies).map((p) => [p.path, grantsOf(p)]))
  const above = access?.policy?.path
  if (above && !attached.has(above)) {
    const policy = await api.get("/v1/policies", root).catch((err) => (asProblem(err).code === "no_auth" ? null : Promise.reject(err)))
    attached.set(above, grantsOf({ path: above, acl: policy?.acl }))
  }
  return (path) => {
    const nearest = [...ancestors(path), path].findLast((p) => attached.has(p)) || ""
    return { path: nearest, grants: attached.get(nearest) || "" }
  }
}

/** Returns a warning if any of the paths would be under a policy with other entries after their root has moved, or else "".
 * @param {App["api"]} api @param {string[]} paths @param {string} from @param {string} to */
export async function policyChangeWarning(api, paths, from, to) {
  const [before, after] = await Promise.all([policiesOf(api, from), policiesOf(api, to)])
  const target = pathMapper(from, to)
  const affected = paths.filter((path) => before(path).path !== after(target(path)).path && before(path).grants !== after(target(path)).grants)
  if (!affected.length) return ""
  const [path] = affected, describe = (/** @type {Cover} */ policy) => (policy.path ? `the policy of ${policy.path}` : "no policy")
  return `${path} is under ${describe(before(path))}, but ${target(path)} would be under ${describe(after(target(path)))}. ` +
    `This can change who may read and write ${plural(affected.length, "znode")}.`
}
