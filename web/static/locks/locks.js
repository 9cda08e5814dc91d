// The Locks view: all locks, elections and semaphores that the user may read, with their holders and waiters.

import { curl } from "../connection/curl.js"
import { field, fill, h } from "../widgets/dom.js"
import { count } from "../widgets/format.js"
import { wrappedName } from "../widgets/helpers.js"
import { filterBar, page, searchInput } from "../widgets/layout.js"
import { cell, listing, lockLink, PAGE, shortZnodeLink } from "../widgets/listing.js"
import { base, lockEntrySuffix, parent, sortNaturally, visible, visiblePath } from "../connection/path.js"
import { link } from "../shell/route.js"
import { age } from "../tree/znode/stat.js"
import { lockKinds } from "./lock-roles.js"

const ENTRIES_SHOWN = 3 // holders of each lock, and as many waiters
const SUFFIX_LENGTH = 12 // characters at the end of an unusual name that stand for an entry

/** Describes one holder or waiter. @param {LockSummary} lock @param {LockEntry} e */
function entry(lock, e) {
  const client = [e.name, e.user && `user ${e.user}`, e.from].filter(Boolean).join(", ")
  const mode = lock.kind === "read_write" && h("span", { class: "badge" }, e.mode === "shared" ? "read" : "write")
  return h("div", { class: "entry", "data-key": e.path }, h("a", { href: link("sessions", e.owner) }, e.owner), " ", wrappedName(client), " ", mode, " ",
    e === lock.waiting[0] && h("span", { class: "badge" }, "next"),
    e.data && e.encoding === "utf8" ? h("div", { class: "quiet wraps", "data-key": "data" }, "Data: ", wrappedName(e.data)) : null,
    h("div", { class: "quiet wraps" }, "Joined ", age(e.since), " as ",
      h("a", { href: link("tree", e.path), title: visiblePath(e.path) }, lockEntrySuffix(e.path) || visible(base(e.path).slice(-SUFFIX_LENGTH)))))
}

/** Creates a cell with the first entries, and the number of the others.
 * @param {LockSummary} lock @param {LockEntry[]} entries @param {number} total */
function entriesCell(lock, entries, total) {
  const rest = total > entries.length ? `and ${count(total - entries.length)} more` : !total && "none"
  return cell(entries.map((e) => entry(lock, e)), rest && h("div", { class: "quiet" }, rest))
}

/** @param {LockSummary} lock */
function lockRow(lock) {
  const usage = !!lock.limit && h("div", { class: "quiet" }, `${count(lock.holder_count)} of ${count(lock.limit)} in use`)
  return h("tr", null,
    h("th", { scope: "row" }, (hasQueue(lock) ? lockLink : shortZnodeLink)(lock.path)),
    cell(lockKinds[lock.kind] || visible(lock.kind), usage),
    entriesCell(lock, lock.holders, lock.holder_count),
    entriesCell(lock, lock.waiting, lock.waiter_count))
}

/** Reports whether the znode's Lock tab shows the same queue. It does not for the semaphores of ZooKeeper clients.
 * @param {LockSummary} lock */
const hasQueue = (lock) => lock.kind !== "semaphore" || lock.holders.some((e) => e.limit && parent(e.path) === lock.path)

/** @param {App} app @param {ViewAddress} address @returns {View} */
export function locksView(app, address) {
  const param = (/** @type {string} */ name) => address.query.get(name) || undefined
  const url = () => app.api.url("/v1/locks", undefined, { all: true, limit: PAGE, entries: ENTRIES_SHOWN, text: param("text"), after: param("after") })
  const filter = searchInput("part of a path", () => {
    app.route.updateQuery({ text: filter.value.trim(), after: "" })
    update(app.route.address)
  })
  const list = h("div")
  /** @param {ViewAddress} to */
  function update(to) {
    address = to
    if (filter.value.trim() !== (param("text") || "")) filter.value = param("text") || ""
    // The visible rows belong to a different query, so the list is replaced.
    fill(list, listing(app, {
      label: "Locks", noun: ["lock", "locks"], columns: ["Path", "Kind", "Held by", "Waiting"], wide: true, url,
      after: () => param("after"), link: (after) => link("locks", "", { text: param("text"), after }),
      rows: (body) => (body.next || param("after") ? body.locks : sortNaturally(body.locks, (/** @type {LockSummary} */ lock) => lock.path)),
      key: (lock) => lock.path,
      make: lockRow,
    }).element)
    app.shell.curl([curl("GET", url())])
  }
  update(address)
  const intro = "Locks, elections and semaphores. The holder of an election is its leader."
  return { element: page("Locks", { intro, className: "locks" }, h("div", { class: "card" }, filterBar(field("Filter by path", filter)), list)), update, close() {} }
}
