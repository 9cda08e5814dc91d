// The editor for the data of a znode. It shows a diff before saving, and only overwrites the version that it read.

import { fill, h } from "./dom.js"
import { mayWrite } from "./act.js"
import { bytesOf } from "./api.js"
import { curl } from "./curl.js"
import { openDialog } from "./dialog.js"
import { withParents } from "./missing.js"
import { visible } from "./path.js"
import { asProblem } from "./problems.js"
import { count, size } from "./time.js"
import { check, detect, kinds, mistakeList } from "./viewers.js"
import { diffView } from "./diff.js"
import { conflictDialog } from "./conflict.js"
import { opened, pack } from "./gzip.js"
import { hexLines, hexView } from "./hex.js"
import { lineEnd } from "./text.js"
import { codeArea, plainArea } from "./area.js"

// The delay in ms between the last keystroke and the syntax check.
const CHECK_AFTER = 300
// How long the hint about Escape is shown, in ms.
const HINT_MS = 4000
// The maximum size in bytes of a file that replaces the data.
const FILE_LIMIT = 16 << 20

export class Editor {
  /** @param {App} app @param {string} path @param {() => void} close
   * @param {() => void} saved called when a read in flight may be out of date and must be repeated */
  constructor(app, path, close, saved) {
    this.app = app
    this.close = close
    this.saved = saved
    this.path = path
    this.url = app.api.url("/v1/znodes", path)
    /** The znode as it was last read. @type {Znode | null} */
    this.was = null
    /** The version that the edits are based on. @type {Draft & {tag: string, version: number}} */
    this.base = { bytes: new Uint8Array(), text: "", packed: false, tag: "", version: 0 }
    /** Binary data to save instead of the text. @type {Bytes | null} */
    this.file = null
    this.kind = ""
    // Whether Escape was pressed in the text. If so, Tab moves the focus and a second Escape stops editing.
    this.escaped = false
    // True while a dialog is open.
    this.busy = false
    this.stopped = false
    /** The latest read that has yet to be handled, or null if the znode was deleted.
     * @type {Reading | null | undefined} */
    this.heard = undefined
    this.timer = 0
    this.title = h("p")
    this.notice = h("div", { role: "alert" })
    this.area = plainArea(`Data of ${visible(path)}`, () => this.typed())
    this.place = h("div", { class: "area" }, this.area.element)
    this.hex = h("div")
    this.mistakes = h("div", { "aria-live": "polite" })
    this.kinds = h("select", { "aria-label": "Syntax", onchange: () => { this.kind = this.kinds.value; this.check() } },
      /** @type {const} */ (["text", "json", "yaml", "xml", "properties"]).map((k) => h("option", { value: k }, kinds[k])))
    this.formatter = h("button", { type: "button", onclick: () => {
      this.area.value = this.check().format?.(this.area.value) ?? this.area.value
    } }, "Format")
    this.finder = h("button", { type: "button", hidden: true, title: "Ctrl+F", onclick: () => this.area.find() }, "Find")
    this.chosen = h("input", { type: "file", onchange: () => this.replace() })
    this.element = h("div", { onkeydown: (/** @type {KeyboardEvent} */ e) => this.key(e), ondrop: (/** @type {DragEvent} */ e) => this.drop(e) }, this.title, this.notice,
      h("div", { class: "row" }, h("button", { type: "button", class: "main", onclick: () => this.review() }, "Save…"),
        h("button", { type: "button", onclick: () => this.leave() }, "Stop editing"), this.kinds, this.formatter, this.finder, h("label", null, "Replace with a file ", this.chosen)),
      this.place, this.hex, this.mistakes)
    this.guard = () => (this.dirty() ? `The changes to ${visible(path)} are not saved.` : "")
    app.guards.add(this.guard)
    app.unsaved = () => (!this.stopped && this.dirty() ? this.mine().text : undefined)
    /** Handles Ctrl+S regardless of the focus. @param {KeyboardEvent} e */
    this.saves = (e) => {
      if (!(e.ctrlKey || e.metaKey) || e.key.toLowerCase() !== "s" || /** @type {Element} */ (e.target).closest("dialog")) return
      e.preventDefault()
      this.review()
    }
    addEventListener("keydown", this.saves)
  }

  /** Starts editing the given version. @param {Reading} now */
  async start(now) {
    this.busy = true
    const [draft, area] = await Promise.all([opened(now.bytes || new Uint8Array()), codeArea(`Data of ${visible(this.path)}`, () => this.typed())])
    if (area) fill(this.place, (this.area = area).element)
    this.rebase(now, draft, draft)
    this.busy = false
    this.hear()
  }

  /** Continues editing mine with theirs as the new base.
   * @param {Reading} now @param {Draft} theirs @param {Draft} mine */
  rebase(now, theirs, mine) {
    this.base = { ...theirs, tag: now.tag, version: now.znode.stat.version }
    this.was = now.znode
    // A later read still has to be reported.
    if (this.heard === now) this.heard = undefined
    this.put(mine)
  }

  /** Shows a draft in the editor. @param {Draft} draft */
  put({ text, bytes }) {
    const { base } = this
    this.file = text === undefined ? bytes : null
    this.place.hidden = this.kinds.hidden = this.file !== null
    this.finder.hidden = this.file !== null || !this.area.exact
    this.area.value = text || ""
    fill(this.hex, this.file?.length ? hexView(this.file) : null)
    fill(this.notice)
    this.kinds.value = detect(bytes).kind
    this.kind = this.kinds.value ||= "text"
    const end = lineEnd(text || "")
    this.title.textContent = `Editing version ${count(base.version)}${base.packed ? ", unpacked; saving packs it with gzip again" : ""}. ` +
      (end === "\n" ? "" : end ? "CR LF line endings are kept." : `Mixed line endings ${this.area.exact ? "are kept." : "become uniform if you edit."}`)
    this.check()
  }

  /** Returns the data that would be saved, before compression. @returns {Draft} */
  mine() {
    const { packed } = this.base
    if (this.file) return { bytes: this.file, packed }
    const text = this.area.value
    return { bytes: new TextEncoder().encode(text), text, packed }
  }

  dirty() {
    return this.file ? this.file !== this.base.bytes : this.area.value !== this.base.text
  }

  focus() {
    (this.file ? this.chosen : this.area).focus()
  }

  stop() {
    this.stopped = true
    clearTimeout(this.timer)
    this.app.guards.delete(this.guard)
    removeEventListener("keydown", this.saves)
    this.area.close()
  }

  /** Debounces the syntax check, which scans the whole text. */
  typed() {
    clearTimeout(this.timer)
    this.timer = setTimeout(() => this.check(), CHECK_AFTER)
  }

  /** @param {KeyboardEvent} e */
  key(e) {
    if (e.key === "Escape" && !e.defaultPrevented) this.escape(e)
    else this.escaped = false
  }

  /** Handles Escape. If Tab indents, the first press makes Tab move the focus. The next press stops editing.
   * @param {KeyboardEvent} e */
  escape(e) {
    this.escaped = !this.escaped && this.area.exact && this.place.contains(/** @type {Node} */ (e.target))
    if (!this.escaped) return this.leave()
    this.area.freeTab()
    this.app.shell.toast("Tab leaves the text now. Escape again stops editing.", { ms: HINT_MS })
  }

  leave() {
    const lost = this.guard()
    if (!lost || confirm(`${lost}\n\nDiscard your changes?`)) this.close()
  }

  check() {
    const all = check(this.file ? "" : this.kind, this.area.value)
    this.formatter.hidden = !all.format
    this.area.paint(this.kind)
    this.area.mark(all.found)
    fill(this.mistakes, mistakeList(all.found, (m) => this.area.goTo(m)) || (all.checks && h("p", { class: "quiet" }, `${all.checks}`)))
    return all
  }

  /** Accepts a file that was dropped anywhere on the editor. @param {DragEvent} e */
  drop({ target, dataTransfer }) {
    if (!dataTransfer?.files.length || target === this.chosen) return
    this.chosen.files = dataTransfer.files
    this.replace()
  }

  async replace() {
    const file = this.chosen.files?.[0]
    if (file && file.size > FILE_LIMIT) this.app.shell.toast(`${visible(file.name)} has ${size(file.size)}: too large for a znode.`, { kind: "bad" })
    else if (file) {
      try {
        const bytes = new Uint8Array(await file.arrayBuffer())
        if (file !== this.chosen.files?.[0]) return
        this.put({ bytes, text: detect(bytes).text, packed: this.base.packed })
        if (!this.busy) this.hear()
      } catch (err) {
        this.app.shell.toast(`${visible(file.name)} cannot be read: ${err instanceof Error && err.message}`, { kind: "bad" })
      }
    }
  }

  curl() {
    return [curl("PUT", this.url, { headers: { "If-Match": this.base.tag }, file: "FILE" })]
  }

  /** Shows the diff and offers to save. */
  review() {
    const { base, app, heard } = this
    if (this.busy || !mayWrite(app)) return
    if (heard === null || !this.dirty()) return void app.shell.toast(heard === null ? "This znode was deleted. Create it again, or stop editing." : "No changes to save.")
    if (heard) return void this.conflict()
    const wrong = this.check().found
    const mine = this.mine()
    this.busy = true
    openDialog({
      title: "Save changes?", wide: true, closed: () => this.free(),
      body: [wrong.length > 0 && h("div", { class: "notice" }, "The data has errors. Save it anyway?", mistakeList(wrong)),
        h("p", { class: "quiet" }, `Replaces version ${count(base.version)}: ${size(base.bytes.length)} before, ${size(mine.bytes.length)} after.`), diffView(look(base), look(mine))],
      buttons: [{ label: wrong.length ? "Save anyway" : "Save", kind: wrong.length ? "danger" : "main", run: () => this.save(false) }, { label: "Save and keep editing", run: () => this.save(true) }],
    })
  }

  /** Called when a dialog closes. */
  free() {
    this.busy = false
    this.hear()
    this.focus()
  }

  /** Writes the data.
   * @param {boolean} keeps whether to continue editing
   * @param {boolean} [again] whether to recreate the deleted znode
   * @param {boolean} [parents] whether to create missing parents too */
  async save(keeps, again, parents) {
    const mine = this.mine()
    try {
      const body = mine.packed ? await pack(mine.bytes) : mine.bytes
      const { mode = "persistent", ttl_ms = 0 } = (again && this.was) || {}
      const url = this.app.api.url("/v1/znodes", this.path, again ? { mode: mode.replace(/ephemeral.*|_sequential/, "") || "persistent", ttl: ttl_ms ? `${ttl_ms}ms` : "", parents } : {})
      const answer = await this.app.api.write("PUT", url, { body, headers: again ? { "If-None-Match": "*" } : { "If-Match": this.base.tag } })
      const { stat } = await answer.json()
      this.base = { ...mine, tag: answer.etag, version: stat.version }
      if (again) this.heard = undefined
      this.app.shell.toast(`Saved: version ${count(stat.version)}.`, { kind: "good" })
      if (this.stopped) return
      // Keep any edits that were made during the write.
      if (this.dirty()) this.title.textContent = `Editing version ${count(stat.version)}.`
      else if (keeps) this.put(mine)
      else this.close()
      this.saved()
    } catch (err) {
      const { code } = asProblem(err)
      if (this.stopped) throw err
      if (code === "no_node" && !again) {
        this.changed(null)
        this.saved() // it may have been recreated since
      }
      // The timeout lets the current dialog close first.
      else if (code === "bad_version" || code === "node_exists") setTimeout(() => this.conflict())
      else throw err
    }
  }

  /** Recreates the deleted znode with the edited data. */
  remake() {
    if (this.busy) return
    this.busy = true
    withParents(this.path, (parents) => this.save(false, true, parents)).catch(this.app.shell.problem).finally(() => this.free())
  }

  /** Called with each read of the znode, and with null when it is deleted. @param {Reading | null} now */
  changed(now) {
    this.heard = now
    if (!this.busy) this.hear()
  }

  /** Reports the latest read to the user, unless it is the version that this editor saved. */
  async hear() {
    const { heard } = this
    /** @param {string} text @param {string} [label] @param {() => void} [onclick] */
    const say = (text, label, onclick) => fill(this.notice, h("p", { class: "notice" }, text, " ", label && h("button", { type: "button", onclick }, label)))
    if (heard === null) return say(`This znode was deleted while you were editing.${this.was?.stat.ephemeral_owner ? " It was ephemeral; the new one will be persistent." : ""}`, "Create it again", () => this.remake())
    if (!heard) return
    const { version } = heard.znode.stat
    if (heard.tag === this.base.tag) {
      this.heard = undefined
      return fill(this.notice)
    }
    const theirs = heard.bytes && await opened(heard.bytes)
    if (this.busy || this.heard !== heard) return
    if (theirs && alike(theirs, this.mine())) {
      this.rebase(heard, theirs, theirs)
      say(`Your text is saved as version ${count(version)}.`)
    } else if (this.dirty() || !theirs) say(`Someone else saved version ${count(version)} while you were editing.`, "Compare", () => this.conflict())
    else {
      this.rebase(heard, theirs, theirs)
      say(`Someone else saved version ${count(version)}. You had no changes, so it is shown here.`)
    }
  }

  /** Reads the current version and asks how to resolve the conflict. */
  async conflict() {
    if (this.busy) return
    this.busy = true
    const { base, app } = this
    try {
      const answer = await app.api.ask("GET", this.url + "?format=json")
      const znode = await answer.json()
      if (this.stopped) return
      const now = (this.heard = { znode, bytes: bytesOf(znode), tag: answer.etag, zxid: answer.zxid })
      this.saved() // there may have been further changes
      const theirs = await opened(now.bytes)
      const mine = this.mine()
      // The write was applied, although its response was lost.
      if (alike(theirs, mine)) return this.free()
      const whole = [base, mine, theirs].some((d) => d.text === undefined)
      conflictDialog({ base: look(base), mine: look(mine), theirs: look(theirs), whole, take: () => this.rebase(now, theirs, theirs), closed: () => this.free(),
        about: `You started from version ${count(base.version)}; the current one is ${count(znode.stat.version)}. Your changes are not saved yet.`,
        merge: (text) => this.rebase(now, theirs, !whole ? { ...theirs, text, bytes: new TextEncoder().encode(text) } : text === look(mine) ? mine : theirs) })
    } catch (err) {
      if (this.stopped) return
      if (asProblem(err).code === "no_node") {
        this.heard = null
        this.saved()
      } else app.shell.problem(err)
      this.free()
    }
  }
}

/** Reports whether two drafts have the same content. @param {Draft} a @param {Draft} b */
const alike = (a, b) => a.text === b.text && (a.text !== undefined || look(a) === look(b))

/** Returns a draft as text, with binary data in hexadecimal. @param {Draft} d */
function look(d) {
  return d.text ?? hexLines(d.bytes, 0, d.bytes.length)
}
