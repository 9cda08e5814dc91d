// A plain text area for editing data. It is the fallback for the code editor, which is loaded on demand.

import { h } from "../../widgets/dom.js"
import { lineEnd } from "../../widgets/data/text.js"

/** Returns the HTML attributes that the plain text area and the code editor share. @param {string} label */
export const editorAttributes = (label) => ({ spellcheck: "false", autocapitalize: "off", "aria-label": label })

/** Creates a plain text area. Browsers normalize line endings, so an edit makes mixed line endings uniform.
 * @param {string} label @param {() => void} onInput @returns {TextArea} */
export function plainTextArea(label, onInput) {
  const element = h("textarea", { class: "editor", rows: 12, ...editorAttributes(label), oninput: onInput })
  // The text as it was set, and as the browser normalized it.
  let [text, normalized] = ["", ""]
  return {
    element, keepsLineEndings: false,
    get value() {
      return element.value === normalized ? text : element.value.replaceAll("\n", lineEnd(text) || "\n")
    },
    set value(to) {
      element.value = text = to
      normalized = element.value
      element.setSelectionRange(0, 0)
    },
    focus: () => element.focus(),
    goTo({ line, column }) {
      const at = element.value.split("\n", line - 1).reduce((sum, l) => sum + l.length + 1, column - 1)
      element.setSelectionRange(at, at + 1)
      element.blur()
      // Focusing scrolls the selection into view.
      element.focus()
    },
    mark() {}, highlight() {}, find() {}, releaseTab() {}, close() {},
  }
}
