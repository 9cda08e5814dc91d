// The Data tab, which shows the version of a znode and its data.

import { Viewer } from "../../widgets/data/viewers.js"
import { fill, h } from "../../widgets/dom.js"
import { count, localTime, size } from "../../widgets/format.js"
import { lastAuthor } from "./author.js"

/** Shows the successive versions of one znode in the same elements. */
export class DataPanel {
  /** @param {App} app @param {import("../editor/inline-value.js").InlineValue} value shows the data if it is short
   * @param {() => void} loadLarge loads the data regardless of its size */
  constructor(app, value, loadLarge) {
    this.app = app
    this.value = value
    this.viewer = new Viewer(app)
    this.summary = h("p", { class: "quiet" })
    this.largeNotice = h("p", { class: "notice" })
    this.loadButton = h("button", { type: "button", onclick: loadLarge }, "Load it anyway")
    this.element = h("div")
    // The inputs from which the panel was last rendered.
    this.renderKey = ""
    this.bytes = /** @type {Bytes | null} */ (null)
  }

  /** Shows a version, unless the user is typing a value. @param {ZnodeSnapshot} snapshot @param {boolean} editsInPlace */
  show({ znode, bytes, etag, epoch }, editsInPlace) {
    const { value } = this
    const { version, mtime, data_length, num_children } = znode.stat
    const key = [epoch, etag, editsInPlace, num_children > 0].join()
    if (value.editing || (key === this.renderKey && bytes === this.bytes)) return
    this.renderKey = key
    this.bytes = bytes
    const showsType = !!znode.type && (data_length > 0 || znode.type !== "string")
    fill(this.summary,
      `Version ${count(version)}`,
      mtime > 0 && [version ? ", modified " : ", created ", localTime(mtime)],
      lastAuthor(this.app, znode),
      znode.declared ? `. Type: ${znode.type}.` : showsType ? `. No type, and read as: ${znode.type}.` : !data_length && !num_children && ". No data.")
    const focused = value.element.contains(document.activeElement)
    value.render()
    fill(this.element, this.summary, this.content(data_length, editsInPlace))
    if (focused && !value.element.contains(document.activeElement)) value.focus()
  }

  /** @param {number} length of the data in bytes @param {boolean} editsInPlace */
  content(length, editsInPlace) {
    const { value, bytes } = this
    // A value that the user has just cleared stays on the page, which keeps the focus and Ctrl+Z.
    if (!length) return editsInPlace && value.lastSave && value.element
    if (bytes) return this.viewer.show(bytes, editsInPlace ? value.element : undefined)
    fill(this.largeNotice, `The data is large: ${size(length)}. `, this.loadButton)
    return this.largeNotice
  }
}
