// Modal dialogs. Escape closes a dialog, and the focus returns to the element that had it before.

import { h, fill, uniqueId } from "./dom.js"
import { visible } from "../connection/path.js"
import { asProblem, Problem, problemBox, errorMessage } from "../connection/problems.js"

/** @typedef {object} DialogButton
 * @property {string} label
 * @property {"main" | "danger" | "plain"} [kind]
 * @property {boolean} [focused] whether the button has the focus when the dialog opens
 * @property {() => boolean} [possible] the button looks disabled if this returns false after an action or a hold
 * @property {() => void | boolean | Promise<void | boolean>} run the dialog closes afterwards, unless run returns
 *   false or throws an error, which is then shown */

/** A dialog as the router sees it. isBusy reports whether one of its actions is running.
 * @typedef {{unsavedWork: () => string, isBusy: () => boolean, close: () => void}} OpenDialog */

/** The open dialogs, from the bottom to the top. @type {Set<OpenDialog>} */
export const openDialogs = new Set()

/** Makes the open dialogs refuse to act, because the data that they describe was replaced. */
export function outdateDialogs() {
  for (const e of document.querySelectorAll("dialog")) e.dataset.outdated = "true"
}

/** Opens a dialog. Enter activates the first button of kind main or danger. guard describes the work that closing the
 * dialog would lose, or returns "". A dialog that depends on no data that was read sets neverOutdated.
 * @param {{title: string, body: any[], buttons: DialogButton[], wide?: boolean, guard?: () => string, closed?: () => void,
 *   closeLabel?: string, neverOutdated?: boolean}} d */
export function openDialog(d) {
  const error = h("p", { class: "error", role: "alert" })
  const heading = h("h2", { id: uniqueId("dialog") }, d.title)
  /** @type {HTMLButtonElement[]} */
  const buttons = []
  let busy = false
  /** @type {OpenDialog} */
  const handle = { unsavedWork: () => d.guard?.() || "", isBusy: () => busy, close }
  /** @param {boolean} value */
  function setBusy(value) {
    busy = value
    for (const [i, e] of buttons.entries()) e.ariaDisabled = busy || d.buttons[i].possible?.() === false ? "true" : null
  }
  /** @param {DialogButton} b */
  async function press(b) {
    if (busy) return
    setBusy(true)
    fill(error)
    try {
      if (element.dataset.outdated && !d.neverOutdated) throw new Problem({ code: "replaced" })
      if ((await b.run()) !== false) close()
    } catch (err) {
      if (element.isConnected) fill(error, errorMessage(err))
      // The dialog was closed while the action was running, so report the error in a new one.
      else if (asProblem(err).code !== "cancelled") openDialog({ title: d.title, body: [problemBox(err)], buttons: [] })
    } finally {
      setBusy(false)
    }
  }
  const first = d.buttons.find((b) => b.kind === "main" || b.kind === "danger")
  for (const b of d.buttons) {
    buttons.push(h("button", { type: b === first ? "submit" : "button", class: b.kind || "plain", autofocus: b.focused, onclick: b === first ? null : () => press(b) }, b.label))
  }
  const form = h("form", { method: "dialog", onsubmit: (/** @type {Event} */ e) => { e.preventDefault(); if (first) press(first) } },
    heading, h("div", { class: "dialog-body" }, d.body), error,
    h("div", { class: "dialog-buttons" }, buttons,
      h("button", { type: "button", class: "plain", onclick: cancel }, d.closeLabel || (d.buttons.length ? "Cancel" : "Close"))))
  const element = h("dialog", { class: d.wide ? "wide" : null, "aria-labelledby": heading.id, oncancel: (/** @type {Event} */ e) => { e.preventDefault(); cancel() }, onclose: close,
    onkeydown: onKey }, form)
  /** @param {KeyboardEvent} e */
  function onKey(e) {
    // Holding the key that opened the dialog must not confirm it.
    if (e.key === "Enter" && e.repeat && buttons.some((b) => b === e.target)) e.preventDefault()
    // Browsers fire the cancel event only for the first of two consecutive Escape presses.
    if (e.key === "Escape" && !e.isComposing) {
      e.preventDefault()
      cancel()
    }
  }
  function cancel() {
    const lost = handle.unsavedWork()
    if (!lost || confirm(`${lost}\n\nClose anyway?`)) close()
  }
  function close() {
    openDialogs.delete(handle)
    if (!element.isConnected) return
    element.close()
    element.remove()
    d.closed?.()
  }
  document.body.append(element)
  openDialogs.add(handle)
  element.showModal()
  const focus = /** @type {HTMLElement | null} */ (element.querySelector("[autofocus]") || element.querySelector(".dialog-body :is(input, select, textarea, button)"))
  focus?.focus()
  /** Disables the buttons until the promise settles. @param {Promise<void>} work */
  function hold(work) {
    setBusy(true)
    work.finally(() => setBusy(false))
  }
  return { element, close, hold, showError: (/** @type {string} */ text) => fill(error, visible(text)) }
}
