// Shows how two ACLs differ, entry by entry.

import { sameAcl } from "../connection/acl.js"
import { excerptView } from "../tree/actions/value-change.js"
import { h } from "../widgets/dom.js"
import { count } from "../widgets/format.js"
import { aclSummary, identityLabel } from "./acl-editor.js"

const NO_CHANGED_ENTRY = "same entries, apart from their order or hidden passwords"

/** Moves the entries for everyone to the front, where neither an excerpt nor scrolling hides them. @param {Acl} acl */
const everyoneFirst = (acl) => [...acl.filter((e) => e.scheme === "world"), ...acl.filter((e) => e.scheme !== "world")]

/** Returns the entries that only one of two ACLs has. @param {Acl} old @param {Acl} next */
function changedEntries(old, next) {
  const removed = [...old]
  const added = []
  for (const entry of next) {
    const at = removed.findIndex((other) => sameAcl([entry], [other]))
    if (at < 0) added.push(entry)
    else removed.splice(at, 1)
  }
  return { removed: everyoneFirst(removed), added: everyoneFirst(added) }
}

/** Shows the whole of one ACL, because the other is unknown. @param {Acl} [old] @param {Acl} [next] */
function knownAcl(old, next) {
  const [before, after] = [old, next].map((acl) => (acl ? aclSummary(acl) : h("small", null, "unknown")))
  return h("span", null, before, " → ", after)
}

/** Lists every added and removed entry in full. Any entry can expose a znode, so a plan must not shorten this list.
 * @param {Acl} [old] @param {Acl} [next] */
export function aclChange(old, next) {
  if (!old || !next) return knownAcl(old, next)
  const { removed, added } = changedEntries(old, next)
  if (!removed.length && !added.length) return h("small", null, NO_CHANGED_ENTRY)
  const unchanged = next.length - added.length
  /** The label of a digest omits its hash, which may be all that changes. @param {Acl[number]} entry */
  const changesPassword = (entry) => removed.some((other) =>
    identityLabel(other) === identityLabel(entry) && !sameAcl([entry], [{ ...other, perms: entry.perms }]))
  return h("div", { class: "acl-change" },
    added.map((entry) => h("div", null,
      h("ins", null, "+ ", aclSummary([entry])),
      changesPassword(entry) && h("small", null, " with a different password"))),
    removed.map((entry) => h("div", null, h("del", null, "− ", aclSummary([entry])))),
    unchanged > 0 && h("small", null, `${count(unchanged)} unchanged`))
}

/** Shows the whole ACL of a znode that a plan creates, if it is known. @param {Acl} [acl] */
export const createdAcl = (acl) => acl && h("small", { class: "acl-change" }, " ACL: ", aclSummary(everyoneFirst(acl)))

/** Shows excerpts of the changed entries, for a row of the history, which has only one line.
 * @param {Acl} [old] @param {Acl} [next] */
export function aclChangeLine(old, next) {
  if (!old || !next) return knownAcl(old, next)
  const { removed, added } = changedEntries(old, next)
  const [before, after] = [removed, added].map((acl) => acl.map((e) => `${identityLabel(e)} ${e.perms}`).join(", "))
  if (!before && !after) return h("small", null, NO_CHANGED_ENTRY)
  return h("span", null,
    before && h("del", null, "− ", excerptView(before, after)),
    " ",
    after && h("ins", null, "+ ", excerptView(after, before)))
}
