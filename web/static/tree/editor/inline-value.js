// A value on one line, which is edited where it is shown if it is short.

import { etagOf } from "../../connection/api.js"
import { visible, visiblePath } from "../../connection/path.js"
import { asProblem, errorMessage, retryMessage } from "../../connection/problems.js"
import { describeTypeChange, hasType, planEdit, typeOf, typeToRecord, withType, writeValue } from "../../connection/types.js"
import { isLiteral, preview } from "../../widgets/data/preview.js"
import { check, detect, kinds } from "../../widgets/data/viewers.js"
import { openDialog } from "../../widgets/dialog.js"
import { fill, h, patch } from "../../widgets/dom.js"
import { button, input, pathText } from "../../widgets/helpers.js"
import { iconButton } from "../../widgets/icons.js"
import { act, actWithToast, Plan } from "../../widgets/plan.js"
import { offerUndo, undo } from "../actions/undo.js"

const MAX_LENGTH = 200 // characters of a short value

/** Splits a short value into the text to edit and its final line ending, which an edit keeps. Returns null for a value
 * that a text field would hide or alter.
 * @param {Znode} z */
export function shortValue({ data = "", encoding, stat }) {
  if (stat.data_length > 0 && encoding !== "utf8") return null
  if (data.length > MAX_LENGTH) return null
  const text = data.replace(/\r?\n$/, "")
  return visible(text) === text ? { text, ending: data.slice(text.length) } : null
}

/** Describes how an edit seems to break the type of a value by accident, or returns "".
 * @param {string} before @param {string} after */
function likelyMistake(before, after) {
  const intended = after.trim().toLowerCase()
  if (isLiteral(before) && isLiteral(intended) && after !== intended) return `applications may read this as text. Did you mean ${intended}?`
  const { kind } = detect(new TextEncoder().encode(before))
  const errorIn = (/** @type {string} */ text) => check(kind, text).found.find((m) => !m.warning)
  const error = !errorIn(before) && errorIn(after)
  return error ? `this is not valid ${kinds[kind]}. ${visible(error.message)}` : ""
}

/** A znode, and the epoch of the API in which it was read. @typedef {Znode & {epoch: number}} Version */

/** An open text field. Saving replaces only the version that its plan has. warned identifies the last warning and its
 * text, and closing is aborted when the field closes.
 * @typedef {{field: HTMLInputElement, note: HTMLElement, plan: Plan<Version>, original: string, ending: string,
 *   busy: boolean, warned?: string, closing: AbortController}} Edit */

/** @param {Version} a @param {Version | undefined} b */
const sameVersion = (a, b) => a.epoch === b?.epoch && a.stat.mzxid === b.stat.mzxid

export class InlineValue {
  /** @param {App} app @param {string} path @param {() => void} onClose called after the text field has closed */
  constructor(app, path, onClose) {
    this.app = app
    this.path = path
    this.onClose = onClose
    this.element = h("div", { class: "inline-value" })
    /** The latest known version, or null if the znode does not exist. @type {Version | null} */
    this.current = null
    this.editing = /** @type {Edit | null} */ (null)
    this.lastSave = /** @type {UndoEntry | null} */ (null)
    // The inputs from which the value was last rendered.
    this.renderKey = ""
    this.guard = () => (this.dirty() ? `The change to ${visiblePath(path)} is not saved.` : "")
  }

  /** Shows the result of a read. An open text field keeps its text.
   * @param {Znode | null} znode null if it was deleted @param {number} epoch */
  show(znode, epoch) {
    const { current, editing } = this
    // A read that began before a save may finish after it.
    const stale = znode && current?.epoch === epoch && znode.stat.mzxid < current.stat.mzxid
    if (!stale) this.current = znode && { ...znode, epoch }
    if (!editing) this.render()
    else if (editing.busy) return
    else if (!this.current) fill(editing.note, "This znode was deleted or is no longer listed.")
    else if (!sameVersion(this.current, editing.plan.value)) {
      // The change may be an earlier save whose response was lost.
      const isMine = this.current.data === editing.field.value + editing.ending
      fill(editing.note, isMine ? "It is now " : "Someone else changed it to ", preview(this.current), ".")
    }
  }

  render() {
    const { current, element } = this
    const editable = !!current && !this.app.readOnly() && !!shortValue(current)
    const key = [current?.epoch, current?.stat.mzxid, current?.encoding, current?.type, editable].join()
    if (key === this.renderKey) return
    this.renderKey = key
    if (!editable) return patch(element, current && h("div", { class: "preview" }, preview(current)))
    const content = preview(current)
    patch(element, h("button", {
      type: "button",
      class: "preview",
      "data-key": "value",
      "aria-label": `Value of ${visiblePath(this.path)}: ${content.textContent}`,
      onclick: () => this.open(),
      onkeydown: (/** @type {KeyboardEvent} */ e) => this.onButtonKey(e),
    }, content))
  }

  focus() {
    (this.editing?.field || this.element.querySelector("button"))?.focus()
  }

  dirty() {
    return !!this.editing && this.editing.field.value !== this.editing.original
  }

  /** @param {KeyboardEvent} e */
  async onButtonKey(e) {
    const { app, lastSave } = this
    if (!lastSave || !(e.ctrlKey || e.metaKey) || e.key !== "z" || e.repeat) return
    e.preventDefault()
    await actWithToast(app, async (action) => {
      if (await this.confirm("Undo", "to its previous value")) await undo(app, action, lastSave)
    })
  }

  /** Replaces the value with a text field. */
  open() {
    const { app, current } = this
    const value = current && shortValue(current)
    if (!value) return
    const note = h("p", { class: "error", role: "alert" })
    const field = input(value.text, { "aria-label": `Value of ${visiblePath(this.path)}`, autocapitalize: "off", enterkeyhint: "done" })
    field.addEventListener("input", () => {
      const { value: base } = plan
      if (base && hasType(base) && sameVersion(base, this.current ?? undefined)) fill(note, planEdit(base, field.value + (this.editing?.ending ?? "")).mistake)
    })
    field.addEventListener("paste", (e) => {
      if (!/[\r\n]/.test(e.clipboardData?.getData("text").trimEnd() || "")) return
      e.preventDefault()
      fill(note, "Use the znode's editor for a value with several lines.")
    })
    const row = h("div", { class: "row" },
      field,
      h("small", null, hasType(current) ? "" : "read as ", typeOf(current)),
      iconButton("check", "Save", () => this.save()),
      iconButton("close", "Cancel", () => this.close()))
    row.addEventListener("keydown", (e) => {
      if (e.isComposing) return
      const saves = (e.key === "Enter" && e.target === field) || (e.key === "s" && (e.ctrlKey || e.metaKey))
      if (saves) e.preventDefault()
      if (saves && !e.repeat) void this.save()
      else if (e.key === "Escape") this.close()
    })
    // The timeout lets the focus arrive at its destination.
    row.addEventListener("focusout", () => setTimeout(() => {
      if (this.editing?.field === field && !this.dirty() && !row.contains(document.activeElement)) this.close()
    }))
    const plan = /** @type {Plan<Version>} */ (new Plan())
    plan.show(current, 0) // The button has shown this version already.
    const closing = new AbortController()
    this.editing = { field, note, plan, original: value.text, ending: value.ending, busy: false, closing }
    this.renderKey = ""
    app.guards.add(this.guard)
    app.unsaved = () => (this.dirty() ? this.editing?.field.value : undefined)
    fill(this.element, row, note)
    field.focus()
    field.select()
  }

  /** Discards the text field without rendering. The owner calls it before it removes the element. */
  stop() {
    this.editing?.closing.abort()
    this.editing = null
    this.app.guards.delete(this.guard)
  }

  close() {
    const focused = this.element.contains(document.activeElement)
    this.stop()
    this.render()
    this.onClose()
    if (focused) this.focus()
  }

  /** Asks before a write to a cluster with a banner. @param {string} label @param {any} change @returns {Promise<boolean>} */
  async confirm(label, change) {
    const { banner } = this.app.config
    if (!banner) return true
    let confirmed = false
    return new Promise((resolve) => openDialog({
      title: `${label} this change?`, closed: () => resolve(confirmed),
      body: [h("p", { class: "notice" }, banner), h("p", { class: "wraps" }, pathText(this.path), " changes ", change, ".")],
      buttons: [{ label, kind: "main", focused: true, run() { confirmed = true } }],
    }))
  }

  /** @param {boolean} [override] see planEdit */
  async save(override) {
    const edit = this.editing
    if (!edit || edit.busy) return
    if (!this.dirty()) return this.close()
    const { note, closing, plan } = edit
    if (!plan.wasShown()) return // The note has only just shown the version that would be replaced.
    try {
      await act({ signal: closing.signal, onRetry: (problem) => fill(note, retryMessage(problem)) },
        (action) => this.saveEdit(action, edit, override))
    } catch (err) {
      if (this.editing === edit) fill(note, errorMessage(err))
      else this.app.shell.showError(err)
    }
  }

  /** @param {Action} action @param {Edit} edit @param {boolean} [override] */
  async saveEdit(action, edit, override) {
    const base = edit.plan.take()
    const data = edit.field.value + edit.ending
    const change = planEdit(base, data, override)
    if (change.mistake) return void fill(edit.note, `Not saved. ${change.mistake} `, button("Remove the type and save", () => this.save(true)))
    const warnings = [describeTypeChange(change), likelyMistake(edit.original, edit.field.value)].filter(Boolean)
    const warned = JSON.stringify([data, warnings])
    if (warnings.length && edit.warned !== warned && !override) {
      edit.warned = warned
      return void fill(edit.note,
        `Not saved: ${warnings.join(" Also, ")} Save again to store it as it is. `,
        change.from === "string" && change.to !== "string" && button("Save as a string", () => this.save(true)))
    }
    const stat = { ...base.stat, data_length: new Blob([data]).size }
    /** @type {Znode} */
    const next = { ...base, data, encoding: "utf8", type: change.to, declared: hasType(base) && !change.record, stat }
    edit.busy = edit.field.readOnly = true
    try {
      if (!(await this.confirm("Save", ["from ", preview(base), " to ", preview(next)]))) return
      const saved = await this.write(action, base, next, change.record) || await this.rebase(edit, data)
      if (this.editing === edit && saved) this.close()
      else if (this.editing !== edit && !saved) this.app.shell.toast(`${visiblePath(this.path)} was not saved, because someone else changed it.`, { kind: "bad" })
    } finally {
      edit.busy = edit.field.readOnly = false
    }
  }

  /** Replaces the version base. Returns false if that is no longer the current one.
   * @param {Action} action @param {Version} base @param {Znode} next @param {string} [record] the type to record */
  async write(action, base, next, record) {
    const { app, path } = this
    if (base.epoch !== app.api.epoch) return false
    try {
      const stat = await writeValue(app.api, action, path, etagOf(base), next.data || "", record)
      this.show({ ...next, stat }, base.epoch)
      const type = hasType(base) ? { type: typeOf(base), declared: true } : { type: record && typeToRecord(base) }
      const ops = [{ op: "set", path, data: base.data || "", encoding: base.encoding, ...type, version: stat.version, czxid: stat.czxid }]
      this.lastSave?.toast?.close() // its undo can no longer succeed
      this.lastSave = { trees: [], ops, zxid: stat.mzxid, at: Date.now(), undone: () => { this.lastSave = null } }
      offerUndo(app, this.lastSave, `${visiblePath(path)} saved.`)
      return true
    } catch (err) {
      if (asProblem(err).code === "bad_version") return false
      throw err
    }
  }

  /** Shows the version that won a conflict, so that the next save may replace it. Returns true if it already has the data.
   * @param {Edit} edit @param {string} data */
  async rebase(edit, data) {
    const { api } = this.app
    const { epoch } = api
    const theirs = await withType(api, await api.get("/v1/znodes", this.path, { query: { format: "json" } }))
    const value = shortValue(theirs)
    this.show(theirs, epoch)
    if (theirs.encoding === "utf8" && theirs.data === data) return true
    // A long value cannot be seen here, so it is not replaced from here.
    if (value) {
      edit.plan.show({ ...theirs, epoch })
      edit.original = value.text
      edit.ending = value.ending
    }
    fill(edit.note, "Not saved: someone else changed it to ", preview(theirs), value ? ". Save again to replace that." : ". Use the znode's editor to replace that.")
    return false
  }
}
