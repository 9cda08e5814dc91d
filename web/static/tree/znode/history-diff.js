// Shows how a znode differs between two states in its history.

import { sameAcl } from "../../connection/acl.js"
import { readType } from "../../connection/subtree.js"
import { aclSummary } from "../../access/acl-editor.js"
import { dataDiff } from "../../compare/compare-detail.js"
import { h } from "../../widgets/dom.js"
import { count } from "../../widgets/format.js"
import { quiet } from "../../widgets/listing.js"

/** Returns the last change of a znode up to a zxid, with its data and ACL, or undefined if none is retained.
 * @param {App} app @param {string} path @param {number} zxid @returns {Promise<HistoryChange | undefined>} */
export async function versionAt(app, path, zxid) {
  return (await app.api.get("/v1/history", path, { query: { before: zxid + 1, limit: 1, include: "data,acl" } })).changes[0]
}

/** Describes two versions with the same data, which may differ in their types.
 * @param {App} app @param {HistoryChange[]} versions */
async function typeDiff(app, versions) {
  const [before, after] = await Promise.all(versions.map((v) => readType(app, v.path, v.zxid)))
  return quiet("The data is the same.", !!before && !!after && before !== after && ` Its type changes from ${before} to ${after}.`)
}

/** Compares two versions of a znode. A delete, like a missing version, means that the znode did not exist.
 * @param {App} app @param {HistoryChange | undefined} from @param {HistoryChange | undefined} to */
export async function versionDiff(app, from, to) {
  const [before, after] = [from, to].map((v) => (v?.op === "delete" ? undefined : v))
  const versions = [before, after].flatMap((v) => v || [])
  if (!versions.length) return quiet("The znode existed neither before nor after this transaction.")
  const sameData = before && after && before.data === after.data && before.encoding === after.encoding
  const data = versions.some((v) => v.erased) ? h("p", { class: "notice" }, "The data cannot be shown, because it has been erased from the history.")
    : sameData ? await typeDiff(app, versions) : await dataDiff(versions, after ? "+" : "-")
  if (!before || !after) return [data, quiet("ACL: ", aclSummary(versions[0].acl || []))]
  return [data, !sameAcl(before.acl, after.acl) && h("p", null, "ACL before: ", aclSummary(before.acl || []), h("br"), "ACL after: ", aclSummary(after.acl || []))]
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
