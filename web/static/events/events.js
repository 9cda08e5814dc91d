// The Events view: a log of the changes in a subtree since the user started following it.

import { field, h } from "../widgets/dom.js"
import { isBelow, visible } from "../connection/path.js"
import { saveBlob } from "../widgets/download.js"
import { button } from "../widgets/helpers.js"
import { curl } from "../connection/curl.js"
import { localTime, count, plural } from "../widgets/format.js"
import { card, filterBar, page, searchInput } from "../widgets/layout.js"
import { reconcile } from "../widgets/poll.js"
import { pathForm, cell, labelled, tableHead, PAGE, quiet, shortZnodeLink } from "../widgets/listing.js"

// The maximum number of lines. The oldest are dropped in batches, because shifting the array for each line is slow.
export const LOG_MAX = 5000
const DROP_BATCH = 250
// The minimum interval between two redraws, in ms.
const SHOW_EVERY = 200

const columns = ["Seen at", "zxid", "Event", "Znode"]
const types = ["NodeCreated", "NodeDeleted", "NodeDataChanged", "NodeChildrenChanged"]
const resetReasons = /** @type {Record<string, string>} */ ({
  access: "your permissions changed",
  history: "the server's history does not go back that far",
  lagged: "too many events at once",
  paused: "too many events while paused",
  restored: "the cluster was restored from a backup or wiped",
})

/** Records the events in a subtree, in order. */
export class EventLog {
  /** @param {App["live"]} live */
  constructor(live) {
    this.live = live
    this.lines = /** @type {EventLine[]} */ ([])
    // The followed path, or "" if there is none.
    this.path = ""
    this.since = 0
    // The number of the last line.
    this.n = 0
    // The number of dropped lines.
    this.dropped = 0
    this.changed = () => {}
    live.listen((m) => this.onMessage(m))
  }

  /** Starts following a path, replacing the previous one. @param {string} path "" stops following */
  follow(path) {
    if (path === this.path) return
    if (path && this.lines.length > 0) this.add({ zxid: this.live.state.zxid, note: `Now following ${visible(path)} and below.` })
    this.path = path
    this.since = Date.now()
    this.live.subscribe("events", path ? { paths: [path], recursive: true } : null)
    this.changed()
  }

  clear() {
    this.lines = []
    this.dropped = 0
    this.changed()
  }

  /** @param {LiveMessage} m */
  onMessage(m) {
    if (this.path && m.kind === "events") for (const e of m.events) if (isBelow(e.path, this.path)) this.add({ zxid: m.zxid, ...e })
    if (this.path && m.kind === "reset") this.add({ zxid: m.zxid, note: `Events may be missing here: ${resetReasons[m.reason] || visible(m.reason)}.` })
    this.changed()
  }

  /** @param {Omit<EventLine, "n" | "seen">} line */
  add(line) {
    this.lines.push({ n: ++this.n, seen: Date.now(), ...line })
    if (this.lines.length > LOG_MAX) this.dropped += this.lines.splice(0, DROP_BATCH).length
  }

  /** Returns all notes, and the events of a type whose path contains the text.
   * @param {string} type "" for all types
   * @param {string} text */
  select(type, text) {
    return this.lines.filter((l) => l.note || ((!type || l.type === type) && l.path?.includes(text)))
  }
}

/** Encodes lines for export. @param {EventLine[]} lines */
export const ndjson = (lines) => lines.map(({ n, seen, ...l }) => JSON.stringify({ seen: new Date(seen).toISOString(), ...l }) + "\n").join("")

/** @param {EventLine} l */
const row = (l) => labelled(l.note ? columns.slice(0, 2) : columns, h("tr", null, cell(localTime(l.seen)), cell(count(l.zxid)),
  l.note ? h("td", { colspan: 2, class: "bad" }, h("span", { class: "wraps" }, l.note))
    : [cell(h("code", null, l.type), l.cause && ` ${visible(l.cause)}`), cell(shortZnodeLink(l.path || ""))]))

/** @type {WeakMap<App, EventLog>} */
const logs = new WeakMap()

/** @param {App} app @param {ViewAddress} address @returns {View} */
export function eventsView(app, address) {
  const { live } = app
  const log = logs.get(app) || new EventLog(live)
  const requested = address.query.get("path") || (logs.has(app) ? "" : "/")
  logs.set(app, log)
  if (requested) log.follow(requested)
  let timer = 0
  let limit = PAGE

  const stop = h("button", { type: "button", onclick: () => log.follow("") }, "Stop")
  const form = pathForm("Path to follow", "Follow", (path) => {
    app.route.updateQuery({ path: path || "/" })
    log.follow(path || "/")
  }, stop)
  form.field.value = log.path
  const type = h("select", { onchange: show }, h("option", { value: "" }, "All types"), types.map((t) => h("option", null, t)))
  const text = searchInput("part of a path", show, 0)
  const order = h("select", { onchange: show }, ["Newest first", "Newest last"].map((t) => h("option", null, t)))
  const state = quiet()
  const rows = h("tbody")
  const table = h("table", { class: "wide", "aria-label": "Events" }, tableHead(columns), rows)
  const more = button(`Show ${PAGE} more`, () => { limit += PAGE; show() })

  const filtered = () => log.select(type.value, text.value)
  const save = () => saveBlob(new Blob([ndjson(filtered())], { type: "application/x-ndjson" }), "events.ndjson")
  function show() {
    timer = 0
    const all = filtered()
    const shown = all.slice(-limit)
    if (order.selectedIndex === 0) shown.reverse()
    reconcile(rows, shown, (l) => String(l.n), row)
    table.hidden = shown.length === 0
    more.hidden = all.length <= limit
    stop.hidden = !log.path
    state.textContent = [
      log.path ? `Following ${visible(log.path)} and below since ${localTime(log.since)}. Recording continues while you use other views.` : "Not following any path.",
      log.path && /^(conn|resu|off)/.test(live.state.name) && "Disconnected. Events will appear after reconnecting.",
      live.paused && `Paused; ${plural(live.waiting, "change")} waiting.`,
      `${plural(log.lines.length, "line")} of at most ${count(LOG_MAX)}${all.length < log.lines.length ? `, ${count(all.length)} matching` : ""}.`,
      log.dropped > 0 && `${plural(log.dropped, "older line")} dropped.`].filter(Boolean).join(" ")
    app.shell.curl([curl("GET", app.api.url("/v1/watch", log.path || "/", { recursive: true }), { flags: ["-N"] })])
  }
  log.changed = () => { timer ||= window.setTimeout(show, SHOW_EVERY) }
  show()
  return {
    element: page("Events", { intro: "This tab records the changes in a subtree as they happen." }, form.element,
      card("Recorded events", { actions: [button("Export", save), button("Clear", () => { limit = PAGE; log.clear() })] },
        filterBar(field("Filter by path", text), field("Event type", type), field("Order", order)), state, h("div", { class: "scroll" }, table), more)),
    update(to) {
      log.follow(form.field.value = to.query.get("path") || log.path)
    },
    close() {
      log.changed = () => {}
      clearTimeout(timer)
    },
  }
}
