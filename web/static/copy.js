// Copying text as it is: by a button, where a browser without HTTPS has no clipboard for pages, and what one selects by hand.

import { h } from "./dom.js"

/** copyText copies a text exactly, and says whether the browser let it. @param {string} text */
export async function copyText(text) {
  try {
    await navigator.clipboard.writeText(text)
    return true
  } catch {
    return byCommand(text)
  }
}

/** byCommand is the old way, which needs no HTTPS: the browser copies what is selected, and asks first what that is. @param {string} text */
function byCommand(text) {
  const focus = /** @type {HTMLElement | null} */ (document.activeElement)
  const selected = h("textarea", { class: "spoken", tabindex: -1, "aria-hidden": "true", value: "x" })
  let given = false
  const give = (/** @type {ClipboardEvent} */ e) => {
    hand(e, text)
    given = true
  }
  document.addEventListener("copy", give, true)
  ;(document.querySelector("dialog[open]") || document.body).append(selected) // behind a dialog nothing can be selected
  selected.select()
  const done = document.execCommand("copy")
  document.removeEventListener("copy", give, true)
  selected.remove()
  focus?.focus({ preventScroll: true })
  return done && given
}

/** hand gives a text to whoever copies. @param {ClipboardEvent} e @param {string} text */
export function hand(e, text) {
  e.clipboardData?.setData("text/plain", text)
  e.preventDefault()
}

/** part is what of an element is selected. A drag, or a triple click, often ends beyond it. @param {Range} range @param {Element} e */
export function part(range, e) {
  const within = document.createRange()
  within.selectNodeContents(e)
  if (e.contains(range.startContainer)) within.setStart(range.startContainer, range.startOffset)
  if (e.contains(range.endContainer)) within.setEnd(range.endContainer, range.endOffset)
  return within
}
