// Completes the clicks that a browser drops because a live update has moved the control away from the mouse pointer.

const CONTROLS = "a, button, summary, label, [role=treeitem], .inline-value > .preview"
const MAX_DRIFT = 5 // px that the pointer may move during a click

/** @param {{x: number, y: number}} press @param {MouseEvent} release */
const hasMoved = ({ x, y }, release) => Math.hypot(release.clientX - x, release.clientY - y) > MAX_DRIFT

/** Reports whether a control is shown, enabled and not behind a dialog. @param {Element} control */
function isUsable(control) {
  const topmost = [...document.querySelectorAll("dialog[open]")].at(-1) || document.body
  return topmost.contains(control) && control.getClientRects().length > 0 && !control.matches(":disabled")
}

/** Makes a click reach the control on which it began, as long as that is still shown. Dragging the pointer away or
 * scrolling cancels a click as usual. */
export function completeClicks() {
  /** The press that has not led to a click yet. @type {{control: Element, target: Element, x: number, y: number} | null} */
  let pending = null
  addEventListener("mousedown", (e) => {
    const target = e.target instanceof Element ? e.target : document.body
    const control = target.closest(CONTROLS)
    pending = control && e.button === 0 ? { control, target, x: e.clientX, y: e.clientY } : null
  }, true)
  addEventListener("click", (e) => {
    if (!pending) return
    if (e.composedPath().includes(pending.control)) pending = null
    else if (e.detail > 0 && !hasMoved(pending, e)) {
      // The browser has chosen an ancestor of the control, such as its row, which must not act too.
      e.stopPropagation()
      e.preventDefault()
    }
  }, true)
  for (const type of ["contextmenu", "dragstart", "wheel"]) addEventListener(type, () => { pending = null }, true)
  // The timeout lets the browser deliver its own click first.
  addEventListener("mouseup", (e) => setTimeout(complete, 0, pending, e), true)

  /** @param {typeof pending} press @param {MouseEvent} release */
  function complete(press, release) {
    if (!press || press !== pending) return
    pending = null
    const { control, target } = press
    if (hasMoved(press, release) || !isUsable(control)) return
    const receiver = control.contains(target) ? target : control
    receiver.dispatchEvent(new MouseEvent("click", release))
  }
}
