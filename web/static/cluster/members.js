// The table of the members.

import { fill, h, patch } from "../widgets/dom.js"
import { count, duration, plural, size } from "../widgets/format.js"
import { degradation, faultTolerance, lineageProblem } from "../connection/health.js"
import { button, writeButton } from "../widgets/helpers.js"
import { card } from "../widgets/layout.js"
import { cell, labelled, POLL_MS, tableHead } from "../widgets/listing.js"
import { backupDialog, backupWarning, fetchCluster, repairDialog, transferDialog } from "./member-actions.js"
import { visible } from "../connection/path.js"
import { poll } from "../widgets/poll.js"
import { stateSize } from "./quotas.js"
import { age } from "../tree/znode/stat.js"

const columns = ["Member", "State", "Role", "Address", "Disk free", "Snapshot", "Version", "Uptime"]
const unknownColumns = ["Member", "State", "Address"]
const NO_LEADER = "There is no leader. Writes fail and sessions do not expire. " +
  "Until a quorum returns, members serve only the reads that accept stale data, as this page's do."

/** @param {Member} m */
const role = (m) => (m.leader ? "leader" : m.observer ? "observer" : !m.voter ? "joining" : m.reachable ? "follower" : "voter")

/** @param {Member} m */
function state(m) {
  const problem = !m.reachable ? "unreachable" : !m.ready ? "catching up" : m.unhealthy ? "no progress" : ""
  return h("strong", { class: `state ${problem ? "warning" : "healthy"}` }, problem || "ready")
}

/** Says why a cluster that awaits data serves no client. It returns "" for any other cluster. @param {Cluster} c */
function awaitedData(c) {
  if (!c.awaiting_data) return ""
  if (c.started_alone) {
    return "This member serves no client, because it first started alone. 'holt status' names the remedy."
  }
  const advice = c.awaiting_init
    ? "If it is new, run 'holt cluster init' once all members are running."
    : "Unless other members have the data, it needs a restore, an import or its seed."
  return `The cluster is awaiting data, and serves no client. ${advice}`
}

/** Returns what a superuser can do with a member. @param {Cluster} c @param {Member} m */
export function actionFor(c, m) {
  if (!c.may_administer) return ""
  if (!m.reachable) return "repair"
  return c.leader && m.voter && !m.leader && m.ready && !m.unhealthy ? "transfer" : ""
}

/** @param {Member} m */
function addressCell({ url, raft_addr: raftAddress }) {
  const link = /^https?:/.test(url) && h("a", { href: url.replace(/\/*$/, "/ui/#/cluster") }, visible(url))
  return cell(link && [link, h("br")], h("small", null, `Raft ${visible(raftAddress)}`))
}

/** Creates the cells for the figures that only a reachable member reports. @param {Member} m */
function reportedCells(m) {
  const reported = [[size(m.disk_free_bytes), m.disk_full && h("strong", { class: "bad" }, " full")],
    m.snapshot_time ? age(m.snapshot_time) : "none yet", visible(m.version), duration(m.uptime_ms)]
  return reported.map((value) => cell(m.reachable && value))
}

/** Creates the card of the members. It refreshes itself.
 * @param {App} app @param {() => void} onChange called after the user has changed the cluster */
export function membersCard(app, onChange) {
  const summary = h("p"), table = h("table", { class: "wide members", "aria-label": "Members" }), footer = h("div", { class: "title quiet" })
  let warning = ""
  let known = /** @type {Member[]} */ ([])
  const backup = button("Download a backup…", () => backupDialog(app, warning))
  backup.hidden = true

  /** @param {Cluster} c @param {Member} m @param {string[]} names the columns */
  function makeRow(c, m, names) {
    const name = visible(m.id), action = actionFor(c, m)
    const control = action === "repair" ? writeButton("Repair…", `Repair ${name}`, () => repairDialog(app, m.id, onChange))
      : action === "transfer" && writeButton("Make leader…", `Make leader: ${name}`, () => transferDialog(app, m.id, onChange))
    return labelled(names, h("tr", { "data-key": m.id },
      h("th", { scope: "row" }, h("bdi", null, name), m.id === c.name && h("small", null, " (this member)")),
      cell(state(m), m.reachable && m.lag > 0 && h("small", null, ` ${count(m.lag)} behind`)),
      cell(role(m)),
      addressCell(m),
      reportedCells(m),
      c.may_administer && cell(control)))
  }
  /** Withdraws all that the card says about the present. */
  function showUnknown() {
    summary.className = "verdict"
    fill(summary, "The state of the members is unknown, because it could not be read again.")
    const rows = known.map((m) => h("tr", { "data-key": m.id },
      h("th", { scope: "row" }, h("bdi", null, visible(m.id))), cell("unknown"), addressCell(m)))
    patch(table, tableHead(unknownColumns), h("tbody", null, rows.map((row) => labelled(unknownColumns, row))))
    fill(footer)
    backup.hidden = true
  }
  const { element, now } = poll(POLL_MS, () => fetchCluster(app), (/** @type {Cluster} */ c, body) => {
    known = c.members
    fill(body, summary, table, footer)
    const names = c.may_administer ? [...columns, "Actions"] : columns
    patch(table, tableHead(names), h("tbody", null, c.members.map((m) => makeRow(c, m, names))))
    backup.hidden = !c.may_administer
    warning = backupWarning(c)
    const problem = [degradation(c.members, true), awaitedData(c)].filter(Boolean).join(" ")
    summary.className = `verdict ${!c.leader ? "critical" : problem ? "warning" : "healthy"}`
    fill(summary, c.leader ? problem || `All members are healthy. ${faultTolerance(c.members)}`
      : lineageProblem(c.members) || NO_LEADER)
    fill(footer, c.leader && h("p", null, "Member ", h("bdi", null, visible(c.leader)), ` is the leader in term ${count(c.term)}, with ${plural(c.members.filter((m) => m.voter).length, "voter")}.`), stateSize(c))
  }, showUnknown)
  return { element: card("Members", { actions: backup }, element), now }
}
