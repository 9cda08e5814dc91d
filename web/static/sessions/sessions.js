// The Sessions view: the live sessions, and the details of the selected one.

import { field, fill, h, patch } from "../widgets/dom.js"
import { link } from "../shell/route.js"
import { curl } from "../connection/curl.js"
import { openDialog } from "../widgets/dialog.js"
import { count, plural, duration } from "../widgets/format.js"
import { curlBox, pathList, pathText, wrappedName } from "../widgets/helpers.js"
import { card, filterBar, page, searchInput } from "../widgets/layout.js"
import { age, moment } from "../tree/znode/stat.js"
import { reconcile, poll } from "../widgets/poll.js"
import { cell, POLL_MS, listing, lockLink, PAGE, shortZnodeLink, znodeLink } from "../widgets/listing.js"
import { lockRoles } from "../locks/lock-roles.js"
import { parent, sortNaturally } from "../connection/path.js"
import { asProblem } from "../connection/problems.js"
import { pageSession } from "../connection/page-session.js"
import { connectionDetails, connectionSummary, isElsewhere, publicName } from "./zookeeper-session.js"

/** The sort orders, keyed by the server's parameter values. */
const sorts = { "": "Oldest first", "-opened": "Newest first", name: "Name", user: "User", from: "Address", "-ephemerals": "Most ephemerals", timeout: "Shortest timeout" }

const endReasons = /** @type {Record<string, string>} */ ({
  expired: "It was not renewed in time.",
  closed: "Its client closed it.",
  killed: "An operator killed it.",
  unknown: "It ended long ago, or never existed.",
})

/** Shows a session's remaining time, which counts down until the next refresh.
 * @param {HTMLElement} e @param {number | null} ms */
function countdown(e, ms) {
  e.dataset.until = ms === null ? "" : String(performance.now() + ms)
  tick(e)
}

/** @param {HTMLElement} e an element set up by countdown */
function tick(e) {
  const left = Number(e.dataset.until) - performance.now()
  e.textContent = !e.dataset.until ? "unknown: no leader" : left > 0 ? duration(Math.ceil(left / 1000) * 1000) : "any moment"
}

/** @param {HTMLElement} within @returns {NodeListOf<HTMLElement>} */
const countdowns = (within) => within.querySelectorAll("[data-until]")

/** Stops the countdowns after a failed refresh. @param {HTMLElement} within */
function stopCountdowns(within) {
  for (const e of countdowns(within)) {
    delete e.dataset.until
    e.textContent = "unknown"
  }
}

/** Creates a list that shows the first page of a session's znodes or watches.
 * @param {string} one @param {string} more @param {string} [qualifier] follows the count */
function pathSection(one, more, qualifier = "") {
  const title = h("h4")
  const ul = h("ul", { "aria-label": more })
  return { element: h("div", null, title, ul), show: (/** @type {{path: string, mode?: string}[]} */ list) => {
    fill(title, plural(list.length, one, more), qualifier, list.length > PAGE && `, the first ${PAGE}`)
    reconcile(ul, list.slice(0, PAGE), (w) => `${w.mode} ${w.path}`, (w) => h("li", null, znodeLink(w.path), " ", w.mode))
  } }
}

/** Returns a badge if the session is the UI's own. @param {App} app @param {string} owner */
const ownBadge = (app, owner) => pageSession(app).owner === owner && h("span", { class: "badge" }, "this page")

/** @param {App} app @param {string} owner */
const urlOf = (app, owner) => app.api.url("/v1/sessions/" + encodeURIComponent(owner))

/** Asks for confirmation, and then kills a session.
 * @param {App} app @param {string} owner @param {SessionDetail} session @param {() => void} onEnded */
function killDialog(app, owner, session, onEnded) {
  const url = urlOf(app, owner)
  /** @param {Action} action */
  async function run(action) {
    try {
      await app.api.write("DELETE", url, { action })
      app.shell.toast(`Session ${owner} was killed.`, { kind: "good" })
    } catch (err) {
      if (asProblem(err).code !== "session_expired") throw err
      app.shell.toast(`Session ${owner} has already ended.`)
    }
    onEnded()
  }
  const { ephemerals } = session
  const watches = isElsewhere(session) ? "its watches" : plural(session.watches.length, "watch", "watches")
  const warning = `${plural(ephemerals.length, "ephemeral znode")} and ${watches} will be deleted, ` +
    "as well as any that you may not see. This cannot be undone."
  openDialog({
    title: `Kill session ${owner}?`,
    body: [h("p", null, warning), pathList(ephemerals), curlBox(curl("DELETE", url)).element],
    buttons: [{ label: `Kill ${owner}`, kind: "danger", run }],
  })
}

/** Shows the details of one session.
 * @param {App} app @param {string} owner @param {() => void} ended @param {() => void} close */
function detail(app, owner, ended, close) {
  const url = urlOf(app, owner)
  const facts = h("p"), connection = h("p")
  const held = pathSection("held lock", "held locks")
  const awaited = pathSection("awaited lock", "awaited locks")
  // The server omits the paths that the user may not read, and does not count them.
  const ephemerals = pathSection("ephemeral znode", "ephemeral znodes", " that you may see")
  const watches = pathSection("watch", "watches", " that you may see")
  let last = /** @type {SessionDetail | null} */ (null)
  const onclick = () => last && !app.readOnly() && killDialog(app, owner, last, now)
  const button = h("button", { type: "button", class: "danger small", hidden: true, onclick }, "Kill…")
  async function read() {
    const s = await (await app.api.request("GET", url)).json()
    if (app.live.mayAdminister === null) await app.live.checkHealth().catch(() => {}) // The header reports a failure.
    return { ...s, roleOf: await lockRoles(app.api, s.ephemerals) }
  }
  const { element, now } = poll(POLL_MS, read, (/** @type {SessionDetail & SessionRow} */ s, body) => {
    if (!last) fill(body, facts, connection, h("div", { class: "pair" }, held.element, awaited.element, ephemerals.element, watches.element))
    last = s
    button.hidden = app.readOnly() || app.live.mayAdminister === false
    const left = h("strong")
    countdown(left, s.expires_in_ms)
    patch(facts, s.name && [h("strong", null, pathText(s.name)), h("br")], s.user && ["User ", pathText(s.user), ". "], "Opened ", moment(s.opened), s.from && ` from ${s.from}`, ". Its timeout is ", duration(s.timeout_ms), "; without a renewal it expires in ", left, ".")
    patch(connection, connectionDetails(app, s))
    connection.hidden = !connection.textContent
    for (const [section, role] of /** @type {const} */ ([[held, "held"], [awaited, "waiting"]])) {
      const locks = new Set(s.ephemerals.filter((path) => s.roleOf(path) === role).map(parent))
      section.show([...locks].map((path) => ({ path })))
      section.element.hidden = !locks.size
    }
    ephemerals.show(sortNaturally(s.ephemerals, String).map((path) => ({ path })))
    watches.show(s.watches)
    watches.element.hidden = isElsewhere(s) && !s.watches.length
  }, (err, body) => {
    button.hidden = true
    stopCountdowns(body)
    if (err.code !== "session_expired") return
    if (last) ended()
    last = null
    fill(body)
    return h("p", { class: "notice", role: "status" }, "This session has ended. ", endReasons[err.body.reason], " Its ephemeral znodes and watches are gone.")
  })
  const actions = [ownBadge(app, owner), button, h("button", { type: "button", class: "small", onclick: close }, "Hide")]
  return card(["Session ", pathText(owner)], { label: "Selected session", actions }, element)
}

/** A session with the lock role of each of its first ephemerals.
 * @typedef {Session & {roleOf: Awaited<ReturnType<typeof lockRoles>>}} SessionRow */

/** Adds roleOf to each session of a listing. @param {App} app @param {SessionRow[]} sessions */
async function addLockRoles(app, sessions) {
  const roleOf = await lockRoles(app.api, sessions.flatMap((s) => s.holds?.first || []))
  for (const s of sessions) s.roleOf = roleOf
}

/** @param {App} app @param {SessionRow} s @param {string} href the link to the session's details */
function sessionRow(app, s, href) {
  const { holds: { ephemerals, first } = { ephemerals: 0, first: [] }, roleOf } = s
  const more = ephemerals > first.length && h("div", { class: "quiet" }, `${count(ephemerals - first.length)} more held or awaited`)
  const line = (/** @type {string} */ path) => h("div", { "data-key": roleOf(path) ? parent(path) : path },
    roleOf(path) ? lockLink(parent(path)) : shortZnodeLink(path),
    roleOf(path) === "unknown" && h("small", null, " may be waiting"))
  const connection = connectionSummary(s)
  const expires = cell()
  countdown(expires, s.expires_in_ms)
  return h("tr", null,
    h("th", { scope: "row" }, h("a", { href }, s.owner), " ", ownBadge(app, s.owner)),
    cell(s.name && wrappedName(s.name), s.user && h("div", null, "user ", wrappedName(s.user)), connection && h("div", { class: "quiet" }, connection)),
    cell(s.from),
    cell(first.filter((path) => roleOf(path) !== "waiting").map(line), more),
    cell(first.filter((path) => roleOf(path) === "waiting").map(line)),
    cell(age(s.opened)),
    cell(duration(s.timeout_ms)),
    expires)
}

/** @param {App} app @param {ViewAddress} address @returns {View} */
export function sessionsView(app, address) {
  const query = () => Object.fromEntries(["text", "sort", "after"].map((name) => [name, address.query.get(name) || undefined]))
  const url = () => app.api.url("/v1/sessions", undefined, { limit: PAGE, include: "holds", ...query() })
  const filter = searchInput("ID, name, user, address or path", applyFilter)
  filter.value = query().text || ""
  const sort = h("select", { onchange: applyFilter }, Object.entries(sorts).map(([value, text]) => h("option", { value }, text)))
  const make = () => listing(app, {
    label: "Sessions", noun: ["session", "sessions"], columns: ["Session", "Name", "From", "Holds", "Waits for", "Opened", "Timeout", "Expires in"], wide: true, url, stale: stopCountdowns,
    complete: (body) => addLockRoles(app, body.sessions),
    after: () => query().after, rows: (body) => body.sessions, key: (s) => s.owner, link: (after) => link("sessions", address.path, { ...query(), after }),
    make: (s) => sessionRow(app, s, link("sessions", s.owner, query())),
  })
  let list = make()
  const chosen = h("div"), rows = h("div", null, list.element)
  const element = page("Sessions", { intro: "A session holds a client's locks, ephemeral znodes and watches." },
    chosen, h("div", { class: "card" }, filterBar(field("Filter", filter), field("Sort by", sort)), rows))
  function applyFilter() {
    app.route.updateQuery({ text: filter.value.trim(), sort: sort.value, after: "" })
    update(app.route.address)
  }
  /** @param {ViewAddress} to */
  function update(to) {
    const was = url(), other = to.path !== address.path || !chosen.firstElementChild
    address = to
    const { text = "", sort: by = "" } = query()
    if (was !== url()) { // the visible rows belong to a different query
      fill(rows, (list = make()).element)
      if (text !== filter.value.trim()) filter.value = text
    }
    sort.value = by
    if (other) fill(chosen, address.path && detail(app, publicName(address.path), () => list.now(), () => app.route.go(link("sessions", "", query()))))
    if (other && address.path) chosen.scrollIntoView({ block: "nearest" })
    app.shell.curl([url(), ...(address.path ? [urlOf(app, publicName(address.path))] : [])].map((u) => curl("GET", u)))
  }
  const timer = setInterval(() => countdowns(element).forEach(tick), 1000)
  update(address)
  return { element, update, close: () => clearInterval(timer) }
}
