// Describes the sessions of ZooKeeper clients. Their connections and watches are known only to the member that they
// are connected to.

import { h } from "./dom.js"
import { plural } from "./format.js"
import { visible } from "./path.js"
import { link } from "./route.js"
import { age } from "./stat.js"

/** The name that the ZooKeeper port gives to its sessions. */
const SESSION_NAME = "zookeeper"

/** Describes a session's connection in a few words, or returns "" for an HTTP session. @param {Session} session */
export const connectionSummary = ({ name, connection }) =>
  connection ? `on this member, ${plural(connection.watches, "watch", "watches")}` : name === SESSION_NAME ? "not on this member" : ""

/** Describes a session's connection, or returns null for an HTTP session. @param {App} app @param {Session} session */
export function connectionDetails(app, { owner, name, connection }) {
  if (!connection && name !== SESSION_NAME) return null
  const id = ["ZooKeeper clients show this session's ID as ", h("code", null, "0x" + BigInt(owner.slice(1)).toString(16)), ". "]
  if (connection) {
    return [id, `The client connected to member ${visible(connection.member)} `, age(connection.opened),
      ` from ${connection.address}, and its connection has ${plural(connection.watches, "watch", "watches")}.`]
  }
  const others = app.live.members.filter((m) => m.id !== app.config.member && /^https?:/.test(m.url))
  return [id, "The client is not connected to this member. Only the member that it is connected to can list its watches.",
    others.map((m, i) => [i ? ", " : " Look on ", h("a", { href: m.url.replace(/\/*$/, "/ui/") + link("sessions", owner) }, visible(m.id))]), others.length > 0 && "."]
}
