// Follows clicks and key presses. It records when each began, and completes the clicks that a browser drops because a
// live update has moved the control away from the mouse pointer.

const CONTROLS = "a, button, summary, label, [role=treeitem], .inline-value > .preview"
const MAX_DRIFT = 5 // px that the pointer may move during a click

/** A click or a key press. beganAt is on the clock of performance.now. isRepeated is true for the second click of a
 * double click, and for the repetitions of a key that is held.
 * @typedef {{beganAt: number, isRepeated: boolean}} Gesture */

/** Stands for a click without a press, as from a screen reader. @type {Gesture} */
const INSTANT = { beganAt: Infinity, isRepeated: false }
let gesture = INSTANT

/** Returns the gesture whose event is being handled. Call it before the first await. */
export const currentGesture = () => gesture

/** Keeps currentGesture up to date. It uses the timestamps of the events, because a busy page handles them late. */
export function trackGestures() {
  let pointerDownAt = Infinity
  let spaceDownAt = Infinity
  /** @param {number} beganAt @param {boolean} isRepeated */
  function setGesture(beganAt, isRepeated) {
    const latest = { beganAt, isRepeated }
    gesture = latest
    setTimeout(() => {
      if (gesture === latest) gesture = INSTANT
    })
  }
  /** @param {KeyboardEvent} e */
  function onKey(e) {
    if (e.key === " " && !e.repeat) spaceDownAt = e.timeStamp
    setGesture(e.timeStamp, e.repeat)
  }
  function endPress() {
    const ended = pointerDownAt
    setTimeout(() => {
      if (pointerDownAt === ended) pointerDownAt = Infinity
    })
  }
  addEventListener("keydown", onKey, true)
  addEventListener("keypress", onKey, true)
  // The space bar activates a button when it is released.
  addEventListener("keyup", (e) => {
    if (e.key === " ") setGesture(spaceDownAt, false)
  }, true)
  addEventListener("pointerdown", (e) => {
    pointerDownAt = e.timeStamp
  }, true)
  addEventListener("click", (e) => {
    if (e.detail > 0) setGesture(pointerDownAt, e.detail > 1)
  }, true)
  addEventListener("pointercancel", endPress, true)
  addEventListener("mouseup", endPress) // This phase follows that of completeClicks, whose click belongs to the press.
}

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
