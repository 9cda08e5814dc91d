// Shows the author of a change.

import { fill, h } from "../../widgets/dom.js"
import { visible } from "../../connection/path.js"

/** Returns " by USER from ADDRESS" with the parts that are known. @param {HistoryChange} change */
export const byline = ({ user, address, unverified }) => [
  user ? [" by ", h("strong", null, h("bdi", null, visible(user))), unverified ? " (unverified name)" : ""] : address && " by an anonymous client",
  address && ` from ${address}`]

/** Returns an element that names the author of a znode's data once the history has been read. It stays empty if the
 * author is unknown, as for ephemeral znodes or when the history is off.
 * @param {App} app @param {Znode} znode */
export function lastAuthor(app, { path, stat }) {
  const element = h("span")
  if (stat.ephemeral_owner || !stat.mtime) return element
  app.api.get("/v1/history", path, { query: { before: stat.mzxid + 1, limit: 1 } }).then(({ changes: [change] }) => {
    if (change?.zxid === stat.mzxid) fill(element, byline(change))
  }, () => {})
  return element
}
