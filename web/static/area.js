// What the text of a znode is written in: with line numbers and colours, or plain until they are here.

import { h } from "./dom.js"
import { lineEnd } from "./text.js"

// How long one waits for the better of the two, in ms.
const LOAD_WITHIN = 15000

/** What both are to browsers and screen readers. @param {string} label */
export const manners = (label) => ({ spellcheck: "false", autocapitalize: "off", "aria-label": label })

/** plainArea is a text field of the browser. It knows one line end: mixed ones are made alike by a change. @param {string} label @param {() => void} typed @returns {Area} */
export function plainArea(label, typed) {
  const element = h("textarea", { class: "editor", rows: 12, ...manners(label), oninput: typed })
  // As it was given, and what the field made of it.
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
      // The focus scrolls there.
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
