// Describes the sessions of ZooKeeper clients. Their connections and watches are known only to the member that they
// are connected to.

import { h } from "../widgets/dom.js"
import { plural } from "../widgets/format.js"
import { visible } from "../connection/path.js"
import { link } from "../shell/route.js"
import { age } from "../tree/znode/stat.js"

/** The name that the ZooKeeper port gives to its sessions. */
const SESSION_NAME = "zookeeper"

/** Returns a session's ID as ZooKeeper clients print it. @param {string} owner */
const hexId = (owner) => "0x" + BigInt(owner.slice(1)).toString(16)

/** Converts an ID that a ZooKeeper client has printed to the session's public name. Other text is returned unchanged.
 * @param {string} id */
export const publicName = (id) => (/^0x[0-9a-f]{1,16}$/i.test(id) ? "s" + BigInt(id) : id)

/** Reports whether a session may have watches that this member does not know. @param {Session} session */
export const isElsewhere = ({ name, connection }) => !connection && name === SESSION_NAME

/** Describes a session's connection in a few words, or returns "" for an HTTP session. @param {Session} session */
export function connectionSummary(session) {
  const { owner, connection } = session
  if (connection) return `on this member, ${plural(connection.watches, "watch", "watches")}, ${hexId(owner)}`
  return isElsewhere(session) ? `not on this member, ${hexId(owner)}` : ""
}

/** Describes a session's connection, or returns null for an HTTP session. @param {App} app @param {Session} session */
export function connectionDetails(app, { owner, name, connection }) {
  if (!connection && name !== SESSION_NAME) return null
  const id = ["ZooKeeper clients show this session's ID as ", h("code", null, hexId(owner)), ". "]
  if (connection) {
    return [id, `The client connected to member ${visible(connection.member)} `, age(connection.opened),
      ` from ${connection.address}, and its connection has ${plural(connection.watches, "watch", "watches")}.`]
  }
  const others = app.live.members.filter((m) => m.id !== app.config.member && /^https?:/.test(m.url))
  return [id, "The client is not connected to this member. Only the member that it is connected to can list its watches.",
    others.map((m, i) => [i ? ", " : " Look on ", h("a", { href: m.url.replace(/\/*$/, "/ui/") + link("sessions", owner) }, visible(m.id))]), others.length > 0 && "."]
}
