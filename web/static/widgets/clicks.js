// Completes the clicks that a browser drops because a live update has moved the control away from the mouse pointer.

const CONTROLS = "a, button, summary, label, [role=treeitem], .inline-value > .preview"
const MAX_DRIFT = 5 // px that the pointer may move during a click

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
    if (pending && e.composedPath().includes(pending.control)) pending = null
  }, true)
  for (const type of ["contextmenu", "dragstart", "wheel"]) addEventListener(type, () => { pending = null }, true)
  // The timeout lets the browser deliver its own click first.
  addEventListener("mouseup", (e) => setTimeout(complete, 0, pending, e), true)

  /** @param {typeof pending} press @param {MouseEvent} release */
  function complete(press, release) {
    if (!press || press !== pending) return
    pending = null
    const { control, target, x, y } = press
    const hasMoved = Math.hypot(release.clientX - x, release.clientY - y) > MAX_DRIFT
    const isUsable = control.getClientRects().length > 0 && !control.matches(":disabled")
    if (hasMoved || !isUsable) return
    const receiver = control.contains(target) ? target : control
    receiver.dispatchEvent(new MouseEvent("click", release))
  }
}
