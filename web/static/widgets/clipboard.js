// Copies text to the clipboard exactly, even without HTTPS, where browsers provide no Clipboard API.

import { h } from "./dom.js"

/** Copies a text and reports whether the browser allowed it. @param {string} text */
export async function copyText(text) {
  try {
    await navigator.clipboard.writeText(text)
    return true
  } catch {
    return copyWithCommand(text)
  }
}

/** Copies with execCommand, which works without HTTPS. It needs a selection, and the copy event supplies the text.
 * @param {string} text */
function copyWithCommand(text) {
  const focus = /** @type {HTMLElement | null} */ (document.activeElement)
  const selected = h("textarea", { class: "sr-only", tabindex: -1, "aria-hidden": "true", value: "x" })
  let copied = false
  const onCopy = (/** @type {ClipboardEvent} */ e) => {
    setClipboard(e, text)
    copied = true
  }
  document.addEventListener("copy", onCopy, true)
  ;(document.querySelector("dialog[open]") || document.body).append(selected) // nothing behind a modal dialog can be selected
  selected.select()
  const done = document.execCommand("copy")
  document.removeEventListener("copy", onCopy, true)
  selected.remove()
  focus?.focus({ preventScroll: true })
  return done && copied
}

/** Supplies the text for a copy event. @param {ClipboardEvent} e @param {string} text */
export function setClipboard(e, text) {
  e.clipboardData?.setData("text/plain", text)
  e.preventDefault()
}

/** Clamps a selection to an element. A drag or a triple click often ends outside of it.
 * @param {Range} range @param {Element} e */
export function clampRange(range, e) {
  const within = document.createRange()
  within.selectNodeContents(e)
  if (e.contains(range.startContainer)) within.setStart(range.startContainer, range.startOffset)
  if (e.contains(range.endContainer)) within.setEnd(range.endContainer, range.endOffset)
  return within
}
