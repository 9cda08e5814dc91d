// A plain text area for editing data. It is the fallback for the code editor, which is loaded on demand.

import { h } from "./dom.js"
import { lineEnd } from "./text.js"

// How long one waits for the better of the two, in ms.
const LOAD_WITHIN = 15000

/** Returns the HTML attributes that the plain text area and the code editor share. @param {string} label */
export const manners = (label) => ({ spellcheck: "false", autocapitalize: "off", "aria-label": label })

/** Creates a plain text area. Browsers normalize line endings, so an edit makes mixed line endings uniform.
 * @param {string} label @param {() => void} typed @returns {Area} */
export function plainArea(label, typed) {
  const element = h("textarea", { class: "editor", rows: 12, ...manners(label), oninput: typed })
  // The text as it was set, and as the browser normalized it.
  let [text, shown] = ["", ""]
  return {
    element, exact: false,
    get value() {
      return element.value === shown ? text : element.value.replaceAll("\n", lineEnd(text) || "\n")
    },
    set value(to) {
      element.value = text = to
      shown = element.value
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
    mark() {}, paint() {}, find() {}, freeTab() {}, close() {},
  }
}

/** codeArea is the better one, or null where it does not come. @param {string} label @param {() => void} typed @returns {Promise<Area | null>} */
export async function codeArea(label, typed) {
  let timer
  const late = new Promise((_, fail) => { timer = setTimeout(fail, LOAD_WITHIN) })
  try {
    const { CodeArea } = await Promise.race([import("./code.js"), late])
    return new CodeArea(label, typed)
  } catch {
    return null // the member may have died
  } finally {
    clearTimeout(timer)
  }
}
