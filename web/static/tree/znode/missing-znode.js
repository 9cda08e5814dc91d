// The actions that are offered for a znode that does not exist or was deleted.

import { aclForRecreate } from "../../connection/acl.js"
import { nearestExisting } from "../../widgets/helpers.js"
import { createDialog, withParents } from "../actions/create.js"
import { fill, h } from "../../widgets/dom.js"
import { znodeLink } from "../../widgets/listing.js"
import { base, isBelow, parent } from "../../connection/path.js"

/** Looks up an existing substitute for a missing path and links to it. @param {App} app @param {string} path */
export function substituteLink(app, path) {
  const e = h("p")
  nearestExisting(app, path).then((near) => near && fill(e, isBelow(path, near) ? "Nearest parent: " : "The percent-decoded path exists: ", znodeLink(near)))
  return e
}

/** Recreates a znode with the data and ACL that were last seen. Opens the create dialog if its data is unknown or it
 * was ephemeral.
 * @param {App} app @param {string} path @param {ZnodeSnapshot | null} snapshot @param {Acl | undefined} lastAcl
 * @param {() => void} onCreated */
export async function recreateZnode(app, path, snapshot, lastAcl, onCreated) {
  if (!snapshot?.bytes || snapshot.znode.stat.ephemeral_owner) return createDialog(app, parent(path), { name: base(path), mode: snapshot?.znode.mode, parents: true })
  const { bytes, znode: { mode, ttl_ms } } = snapshot
  const acl = aclForRecreate(lastAcl)
  if (acl === null) return
  await withParents(path, async (parents) => {
    const url = app.api.url("/v1/znodes", path, { mode: mode.replace("_sequential", ""), ttl: ttl_ms ? `${ttl_ms}ms` : "", parents, acl })
    await app.api.write("PUT", url, { body: bytes, headers: { "If-None-Match": "*" } })
    onCreated()
  }).catch(app.shell.showError)
}
