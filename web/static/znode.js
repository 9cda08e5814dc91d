// The pane that shows one znode: its data, stat, lock queue, watches, ACL and actions. It follows changes while it is
// shown.

import { fill, h, tabs } from "./dom.js"
import { ancestors, base, inQueue, parent, visible } from "./path.js"
import { bytesOf } from "./api.js"
import { asProblem, notLoaded, Problem, problemBox, sentence } from "./problems.js"
import { askLogin } from "./login.js"
import { curl } from "./curl.js"
import { link } from "./route.js"
import { at, count, size, span } from "./time.js"
import { viewer } from "./viewers.js"
import { Editor } from "./editor.js"
import { statTable } from "./stat.js"
import { createAgain, instead } from "./missing.js"
import { notified, toggleNotify } from "./notify.js"
import { bookmarks, toggleBookmark } from "./recent.js"
import { createDialog, duplicateDialog, exportLink, moveDialog, removeDialog } from "./doing.js"

// Data larger than this many bytes is loaded only on request.
const ASK_ABOVE = 256 << 10
// The minimum interval in ms between two reads of a znode that keeps changing.
const PAUSE = 200

// The delay in ms before a failed read is retried.
const AGAIN = 3000

// How long a change is highlighted, in ms.
const FLASH = 1600

const tabList = [{ id: "data", text: "Data" }, { id: "stat", text: "Stat" }, { id: "lock", text: "Lock" }, { id: "watches", text: "Watches" }, { id: "access", text: "ACL" }]

/** Describes the action that each permission allows. */
const denied = /** @type {[string, string][]} */ ([["w", "edit its data"], ["c", "create children"], ["d", "delete children"], ["a", "edit its ACL"]])

/** Creates the pane. @param {App} app */
export function znodePane(app) {
  return new Pane(app)
}

class Pane {
  /** @param {App} app */
  constructor(app) {
    this.app = app
    this.path = ""
    this.tab = "data"
    /** @type {Reading | null} */
    this.seen = null
    /** @type {"loading" | "ready" | "missing" | "deleted" | "failed"} */
    this.status = "loading"
    // The error of the last read.
    this.problem = /** @type {unknown} */ (null)
    // The zxid of the last event for the znode.
    this.told = 0
    // Whether the user chose to load the data regardless of its size.
    this.agreed = false
    this.reading = /** @type {AbortController | null} */ (null)
    // When the last read failed, and the timer of the next attempt.
    this.failedAt = 0
    this.timer = 0
    // Whether the znode changed during the current read.
    this.again = false
    // Whether to start editing once the data is loaded.
    this.wanted = false
    // The caller's permissions, and the ACL version and login that they apply to.
    this.may = "cdrwa"
    this.mayOf = ""
    // The inputs from which the header was last rendered.
    this.headOf = ""
    this.editing = /** @type {Editor | null} */ (null)
    /** The rendered content of each tab. @type {Record<string, HTMLElement>} */
    this.made = {}
    this.queue = /** @type {ReturnType<Poll> | null} */ (null)
    this.crumbs = h("ol")
    this.heading = h("h2", { tabindex: -1 })
    this.badges = h("p", { class: "badges" })
    this.actions = h("div", { class: "row", role: "group", "aria-label": "Actions" })
    this.note = h("div", { role: "status" })
    this.asOf = h("p", { class: "quiet" })
    this.tabs = tabs("The znode", tabList, "data", (id) => this.pick(id))
    this.content = h("div", null, this.tabs.bar, this.tabs.panel)
    this.element = h("section", { class: "znode", "aria-label": "Znode" }, h("nav", { "aria-label": "Path", class: "crumbs" }, this.crumbs),
      this.heading, this.badges, this.actions, this.note, this.content, this.asOf)
    this.stops = /** @type {(() => void)[]} */ ([])
  }

  /** @param {string} path @param {string} tab */
  show(path, tab) {
    if (path !== this.path) this.begin(path)
    this.turn(tabList.some((t) => t.id === tab) ? tab : "data")
  }

  /** @param {string} path */
  begin(path) {
    // The focused element in this pane is about to be removed, or already was.
    const focused = this.path && (document.activeElement === document.body || this.element.contains(document.activeElement))
    this.close()
    this.tabs.panel.classList.remove("flash")
    Object.assign(this, { path, seen: null, status: "loading", told: 0, problem: null, agreed: false, again: false, wanted: false, made: {}, may: "cdrwa", mayOf: "" })
    fill(this.crumbs, [...ancestors(path), path].map((p) => h("li", null, h("a", {
      href: link("tree", p), "aria-current": p === path ? "page" : null,
      onclick: (/** @type {MouseEvent} */ e) => {
        if (e.ctrlKey || e.metaKey || e.shiftKey) return
        // Keep the expanded directories expanded.
        e.preventDefault()
        this.app.route.go(link("tree", p, this.app.route.place.query))
      } }, h("bdi", null, visible(base(p)))))))
    fill(this.heading, h("bdi", null, visible(base(path))))
    if (focused) this.heading.focus()
    this.stops = [this.app.store.follow(path, (c) => {
      this.told = c.zxid
      if (c.type !== "deleted" || !this.seen) this.read()
      // A delete that is older than the last read means that the znode was recreated.
      else if (c.zxid > this.seen.zxid) {
        this.stopReading()
        this.gone()
      }
    }), this.app.live.listen((m) => {
      if (m.kind === "state" && m.state.name === "live" && Date.now() - this.failedAt > PAUSE) this.retry()
      this.renderAsOf()
    })]
    this.read()
  }

  /** Stops following the znode. */
  close() {
    for (const stop of this.stops.splice(0)) stop()
    this.stopReading()
    this.stopEditing()
    this.path = ""
  }

  stopReading() {
    this.reading?.abort()
    this.reading = null
  }

  /** Called when the znode does not exist. */
  gone() {
    this.status = this.seen ? "deleted" : "missing"
    delete this.made.lock
    this.problem = null
    this.editing?.changed(null)
    this.app.shell.announce(`${visible(this.path)} ${this.seen ? "was deleted" : "does not exist"}`)
    this.render()
  }

  /** Retries a failed read. */
  retry() {
    if (this.problem && this.path && !this.reading) this.read()
  }

  /** Reads the znode. If a read is in flight, reads it again afterwards. */
  async read() {
    this.again = this.reading !== null
    if (this.reading) return
    const reading = (this.reading = new AbortController())
    try {
      const now = await this.fetch(reading.signal)
      if (!reading.signal.aborted) this.arrived(now)
    } catch (err) {
      if (reading.signal.aborted) return
      const p = asProblem(err)
      const at = Number(p.told.zxid || this.app.api.zxid)
      // If a later event has arrived, the znode may have been created since, and it is read again.
      if (p.code === "no_node") return at < this.told && this.again ? undefined : this.gone()
      const known = /** @type {any} */ (this.problem)?.code === p.code
      this.problem = p
      this.failedAt = Date.now()
      clearTimeout(this.timer)
      this.timer = window.setTimeout(() => this.retry(), AGAIN)
      if (!this.seen) this.status = "failed"
      // Do not render the same error again, because that would lose the focus.
      if (!known) this.render()
    } finally {
      if (this.reading === reading) this.reading = null
      if (this.again) setTimeout(() => this.again && !reading.signal.aborted && this.read(), PAUSE)
    }
  }

  /** Reads the stat, and the data unless it is unchanged or large.
   * @param {AbortSignal} signal @returns {Promise<Reading>} */
  async fetch(signal) {
    const { api } = this.app
    const { seen } = this
    const body = new AbortController()
    const answer = await api.ask("GET", api.url("/v1/znodes", this.path, { format: "json" }), {
      signal: AbortSignal.any([signal, body.signal]), headers: seen?.bytes ? { "If-None-Match": seen.tag } : {} })
    const { etag: tag, zxid, headers } = answer
    if (seen && answer.status === 304) return { ...seen, znode: { ...seen.znode, stat: statOf(headers) }, zxid }
    if (Number(headers.get("Znode-Data-Length")) > ASK_ABOVE && !this.agreed) {
      // The headers contain everything except the mode.
      body.abort()
      const { children } = await api.get("/v1/children", parent(this.path), { signal, query: { prefix: base(this.path), limit: 1, include: "stat" } })
      return { znode: { path: this.path, mode: "persistent", ttl_ms: 0, ...children[0], stat: statOf(headers) }, bytes: null, tag, zxid }
    }
    const znode = await answer.json()
    return { znode, bytes: bytesOf(znode), tag, zxid }
  }

  /** @param {Reading} now */
  arrived(now) {
    const before = this.seen
    if (!this.editing && (this.status !== "ready" || before?.tag !== now.tag || before.bytes !== now.bytes)) delete this.made.data
    Object.assign(this, { seen: now, status: "ready", problem: null })
    delete this.made.stat
    if (this.made.lock) this.queue?.now()
    this.editing?.changed(now)
    this.render()
    this.ask(now)
    if (this.wanted) this.edit()
    if (!before || before.znode.stat.mzxid === now.znode.stat.mzxid) return
    this.tabs.panel.classList.add("flash")
    setTimeout(() => this.tabs.panel.classList.remove("flash"), FLASH)
    this.app.shell.announce(`${visible(this.path)} changed, version ${now.znode.stat.version}`)
  }

  /** Fetches the caller's permissions on the znode. @param {Reading} seen */
  async ask({ znode: { stat } }) {
    const { path } = this
    const of = [path, stat.czxid, stat.aversion, this.app.api.login].join()
    if (of === this.mayOf) return
    this.mayOf = of
    // On failure, offer everything and let the server reject it.
    const { may = "cdrwa" } = await this.app.api.get("/v1/acl", path).catch(() => { this.mayOf = ""; return {} })
    if (this.path !== path || this.may === may) return
    this.may = may
    this.render()
  }

  /** @param {string} id the ID of the tab */
  pick(id) {
    this.app.route.note({ tab: id === "data" ? undefined : id })
    this.turn(id)
  }

  /** Shows a tab. @param {string} id */
  turn(id) {
    // Hidden lists are not refreshed.
    if (id !== this.tab) for (const list of ["watches", "lock"]) delete this.made[list]
    this.tab = id
    this.tabs.mark(id)
    this.render()
  }

  /** Starts editing as soon as the data is loaded. */
  async edit() {
    const { path, app, seen } = this
    if (this.editing || app.readOnly()) return
    if (!this.may.includes("w")) return app.shell.toast("You may not edit this znode.")
    this.wanted = !seen?.bytes
    this.agreed = true
    if (!seen?.bytes) return this.read()
    if (this.status !== "ready") return
    const editing = (this.editing = new Editor(app, path, () => {
      this.stopEditing()
      this.render()
      // The timeout lets the save dialog close first.
      setTimeout(() => this.actions.querySelector("button")?.focus())
    }, () => {
      // A read in flight may predate the save.
      this.stopReading()
      this.read()
    }))
    await editing.start(seen)
    if (this.editing !== editing) return
    this.made.data = editing.element
    this.pick("data")
    editing.focus()
  }

  stopEditing() {
    this.editing?.stop()
    this.editing = null
    delete this.made.data
  }

  render() {
    this.renderNote()
    this.renderHead()
    this.renderAsOf()
    this.content.hidden = !this.seen
    this.content.classList.toggle("past", this.status === "deleted")
    this.app.shell.curl(this.curl())
    if (!this.seen) return
    const element = (this.made[this.tab] ||= this.make(this.seen))
    if (this.tabs.panel.firstChild !== element) fill(this.tabs.panel, element)
  }

  renderHead() {
    const { app, path } = this
    const z = this.seen?.znode
    const owner = z?.stat.ephemeral_owner
    const ready = this.status === "ready"
    const of = JSON.stringify([path, z?.mode, z?.ttl_ms, owner, ready, this.editing !== null, app.readOnly(), this.may])
    // Do not render the same header again, because that would lose the focus.
    if (of === this.headOf) return
    this.headOf = of
    fill(this.badges, z && [h("span", { class: "badge" }, z.mode.replaceAll("_", " ")), owner && h("a", { class: "badge", href: link("sessions", owner) }, `of session ${owner}`),
      inQueue(z) && h("a", { class: "badge", href: link("tree", parent(path), { tab: "lock" }) }, "lock queue"), z.ttl_ms > 0 && h("span", { class: "badge" }, `TTL ${span(z.ttl_ms)}`)])
    const writes = ready && !app.readOnly()
    /** @param {string} text @param {() => void} onclick @param {boolean} [is] */
    const button = (text, onclick, is = writes && path !== "/") => is && h("button", { type: "button", class: text === "Delete" ? "danger" : "plain", onclick }, text)
    const file = base(path).replace("/", "root")
    const focused = this.actions.contains(document.activeElement)
    const no = denied.filter(([p]) => !this.may.includes(p)).map(([, text]) => text)
    fill(this.actions, button("Edit", () => this.edit(), writes && !this.editing && this.may.includes("w")), button("Create child", () => createDialog(app, path), writes && !owner && this.may.includes("c")),
      button("Duplicate", () => duplicateDialog(app, path)), button("Move", () => moveDialog(app, path)), button("Delete", () => removeDialog(app, [path])),
      ready && [h("a", { class: "button", href: exportLink(app, path), download: file + ".ndjson" }, "Export"),
        h("a", { class: "button", href: app.api.url("/v1/znodes", path), download: file }, "Download raw")],
      button("Copy path", () => app.shell.copy(this.path), true), toggle("Bookmark", () => bookmarks(app).includes(path), () => toggleBookmark(app, path)),
      toggle("Notify me", () => notified.has(path), () => toggleNotify(app, path)), app.readOnly() ? h("span", { class: "quiet" }, "This page is read-only.") : ready && no.length > 0 && h("span", { class: "quiet" }, `You may not ${no.join(", ")}.`))
    if (focused) this.heading.focus()
  }

  renderNote() {
    /** @param {string} text @param {string} label @param {() => void} onclick */
    const say = (text, label, onclick) => fill(this.note, h("p", { class: "notice" }, text, " ", label && h("button", { type: "button", onclick }, label)))
    const again = () => this.read()
    const make = () => createAgain(this.app, this.path, this.seen, () => this.path && this.read())
    const create = this.app.readOnly() || this.editing ? "" : "Create it"
    if (this.status === "loading") fill(this.note, h("p", { class: "quiet" }, "Loading…"))
    else if (this.status === "missing") say("There is no znode at this path.", create, make)
    else if (this.problem instanceof Problem && this.problem.code === "no_auth") say("You may not read this znode.", "Sign in", () => askLogin(this.app))
    else if (this.status === "failed") fill(this.note, problemBox(this.problem, again))
    else if (this.status === "deleted") say("This znode was deleted. Its last known value is shown.", create && create + " again", make)
    else if (this.problem) say(`It could not be refreshed, so this may be out of date. ${sentence(this.problem)}`, "Try again", again)
    else fill(this.note)
    if (this.status === "missing") this.note.append(instead(this.app, this.path))
  }

  renderAsOf() {
    const { live } = this.app
    const now = this.status === "ready" && !this.problem && live.state.name === "live" && !(Number(this.seen?.zxid) < this.told)
    this.asOf.textContent = !this.seen || this.status === "deleted" ? "" : !now ? "No live updates: this may be out of date." : live.paused ? "Paused: this may be out of date." : "Up to date."
  }

  /** Creates the content of the current tab. @param {Reading} seen */
  make({ znode, bytes }) {
    const { app, path } = this, { version, mtime, data_length } = znode.stat
    if (this.tab === "watches") return later(import("./watches.js"), (m) => m.watchersOf(app, path))
    if (this.tab === "access") return later(import("./access.js"), (m) => m.accessOf(app, path))
    if (this.tab === "lock") return later(import("./lock.js"), (m) => (this.queue = m.queueOf(app, path)).element)
    if (this.tab === "stat") return statTable(app, znode)
    return h("div", null, h("p", { class: "quiet" }, `Version ${count(version)}`, mtime > 0 && [version ? ", modified " : ", created ", at(mtime)]),
      bytes ? viewer(app, bytes) : h("p", { class: "notice" }, `The data is large: ${size(data_length)}. `,
        h("button", { type: "button", onclick: () => { this.agreed = true; this.read() } }, "Load it anyway")))
  }

  curl() {
    const { api } = this.app
    if (this.tab === "lock") return [curl("GET", api.url("/v1/locks", this.path))]
    if (this.tab === "access") return [curl("GET", api.url("/v1/acl", this.path))]
    if (this.tab === "watches") return [curl("GET", api.url("/v1/watches", undefined, { path: this.path }))]
    return this.editing && this.tab === "data" ? this.editing.curl() : [curl(this.tab === "stat" ? "HEAD" : "GET", api.url("/v1/znodes", this.path))]
  }
}

/** toggle is a button that stays pressed. @param {string} text @param {() => boolean} is @param {() => void} flip */
function toggle(text, is, flip) {
  const b = h("button", { type: "button", "aria-pressed": String(is()), onclick: () => { flip(); b.setAttribute("aria-pressed", String(is())) } }, text)
  return b
}

/** Returns an element that is filled once a module has loaded.
 * @template M @param {Promise<M>} module @param {(m: M) => HTMLElement} make */
function later(module, make) {
  const element = h("div")
  module.then((m) => fill(element, make(m)), () => fill(element, notLoaded()))
  return element
}

/** Parses a stat from response headers. @param {Headers} headers */
function statOf(headers) {
  const names = ["version", "cversion", "aversion", "czxid", "mzxid", "pzxid", "ctime", "mtime", "data_length", "num_children"]
  const stat = Object.fromEntries(names.map((n) => [n, Number(headers.get("Znode-" + n.replace("_", "-")))]))
  return /** @type {Stat} */ (/** @type {unknown} */ ({ ...stat, ephemeral_owner: headers.get("Znode-Ephemeral-Owner") || "" }))
}
