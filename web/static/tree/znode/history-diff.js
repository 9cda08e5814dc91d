// Shows how a znode differs between two states in its history.

import { sameAcl } from "../../connection/acl.js"
import { getWithTypes } from "../../connection/types.js"
import { aclSummary } from "../../access/acl-editor.js"
import { dataDiff } from "../../compare/compare-detail.js"
import { h } from "../../widgets/dom.js"
import { count } from "../../widgets/format.js"
import { quiet } from "../../widgets/listing.js"

/** Returns the last change of a znode up to a zxid, with its data, type and ACL, or undefined if none is retained.
 * @param {App} app @param {string} path @param {number} zxid @returns {Promise<HistoryChange | undefined>} */
export async function versionAt(app, path, zxid) {
  return (await getWithTypes(app.api, "/v1/history", path, { before: zxid + 1, limit: 1, include: "data,acl" })).changes[0]
}

/** @param {HistoryChange | undefined} version */
const existing = (version) => (version?.op === "delete" ? undefined : version)

/** Shows the values of a znode in two states, or its ACLs if only those differ.
 * @param {App} app @param {{path: string, op: string}} change @param {number} from a zxid @param {number} to a zxid
 * @param {(old: Value | undefined, next: Value | undefined) => any} render */
export async function changeSummary(app, { path, op }, from, to, render) {
  const [before, after] = await Promise.all([
    op === "create" ? undefined : versionAt(app, path, from).then(existing),
    op === "delete" ? undefined : versionAt(app, path, to).then(existing),
  ])
  if (op !== "set_acl") return render(before, after)
  return h("span", null,
    before && [aclSummary(before.acl || []), " → "],
    after && aclSummary(after.acl || []))
}

/** Compares two versions of a znode. A delete, like a missing version, means that the znode did not exist.
 * @param {App} app @param {HistoryChange | undefined} from @param {HistoryChange | undefined} to */
export async function versionDiff(app, from, to) {
  const [before, after] = [from, to].map(existing)
  const versions = [before, after].flatMap((v) => v || [])
  if (!versions.length) return quiet("The znode existed neither before nor after this transaction.")
  const sameData = before && after && before.data === after.data && before.encoding === after.encoding
  const data = versions.some((v) => v.erased) ? h("p", { class: "notice" }, "The data cannot be shown, because it has been erased from the history.")
    : sameData ? quiet("The data is the same.") : await dataDiff(versions, after ? "+" : "-")
  if (!before || !after) return [data, quiet("ACL: ", aclSummary(versions[0].acl || []))]
  return [
    data,
    !!before.type && !!after.type && before.type !== after.type && quiet(`Its type changes from ${before.type} to ${after.type}.`),
    !sameAcl(before.acl, after.acl) && h("p", null, "ACL before: ", aclSummary(before.acl || []), h("br"), "ACL after: ", aclSummary(after.acl || [])),
  ]
}

/** Shows what the transaction of a change did to its znode. @param {App} app @param {HistoryChange} change */
export async function changeDiff(app, { path, zxid, op }) {
  const [before, after] = await Promise.all([op === "create" ? undefined : versionAt(app, path, zxid - 1), versionAt(app, path, zxid)])
  if (!after) return quiet("This version is no longer retained.")
  if (!before && op === "delete") return quiet("The deleted version is no longer retained.")
  const note = before ? op !== "delete" && `Compared with version ${count(before.version)} at zxid ${before.zxid}.`
    : op !== "create" && "The previous version is not available, so the whole value is shown."
  return [note && quiet(note), await versionDiff(app, before, after)]
}
