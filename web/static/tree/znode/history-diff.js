// Shows how a znode differs between two states in its history.

import { sameAcl } from "../../connection/acl.js"
import { getWithTypes } from "../../connection/types.js"
import { aclSummary } from "../../access/acl-editor.js"
import { dataDiff } from "../../compare/compare-detail.js"
import { MAX_VALUE_BYTES } from "../../widgets/data/preview.js"
import { h } from "../../widgets/dom.js"
import { count } from "../../widgets/format.js"
import { quiet } from "../../widgets/listing.js"

/** Returns the last change of a znode up to a zxid, with its data, type and ACL, or undefined if none is retained.
 * @param {App} app @param {string} path @param {number} zxid @returns {Promise<HistoryChange | undefined>} */
export async function versionAt(app, path, zxid, include = "data,acl") {
  return (await getWithTypes(app.api, "/v1/history", path, { before: zxid + 1, limit: 1, include })).changes[0]
}

/** Like versionAt, but returns the size in place of large data. The history lists no sizes, so a read of the past asks for it.
 * @param {App} app @param {string} path @param {number} zxid @param {number} since the zxid at which the history starts */
export async function briefVersionAt(app, path, zxid, since) {
  const head = await app.api.request("HEAD", app.api.url("/v1/znodes", path, { at: Math.max(zxid, since) })).catch(() => null)
  const size = Number(head?.headers.get("Znode-Data-Length"))
  const isLarge = size > MAX_VALUE_BYTES && Number(head?.headers.get("Znode-Mzxid")) <= zxid
  const version = await versionAt(app, path, zxid, isLarge ? "acl" : undefined)
  return version && isLarge ? { ...version, size } : version
}

/** @param {HistoryChange | undefined} version */
const existing = (version) => (version?.op === "delete" ? undefined : version)

/** Shows the values of a znode in two states, or its ACLs if only those differ.
 * @template S @param {string} op @param {(state: S) => Promise<HistoryChange | undefined>} read @param {S} from @param {S} to
 * @param {(old: Value | undefined, next: Value | undefined) => any} render */
export async function changeSummary(op, read, from, to, render) {
  const [before, after] = await Promise.all([
    op === "create" ? undefined : read(from).then(existing),
    op === "delete" ? undefined : read(to).then(existing),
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
