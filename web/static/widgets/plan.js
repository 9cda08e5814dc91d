// Ties every write to the gesture that asked for it. A Plan is the description of a write that the page shows, and an
// Action is the permission to send it, which lasts from a click or a key press until Cancel.

import { Problem, problemBox, retryMessage } from "../connection/problems.js"
import { localError } from "../connection/subtree.js"
import { currentGesture } from "./clicks.js"
import { fill, h } from "./dom.js"

const TYPING_MS = 200 // the pause in typing after which a preview is made again
const NOTICE_MS = 600000 // the longest timeout of a write

const NOT_SHOWN = "Nothing was written, because the preview was not ready. Check it, and try again."
const NOTHING_TO_APPLY = "There is nothing to apply. See the message above."
const MAY_BE_APPLIED = "Cancelled. An attempt was already sent, and may still be applied."

/** A plan belongs to the inputs from which it was made, and is withdrawn while one of them differs.
 * @template T */
export class Plan {
  /** @param {() => unknown[]} [inputs] returns the current inputs, which are compared by identity */
  constructor(inputs = () => []) {
    this.inputs = inputs
    this.madeFrom = inputs()
    this.shown = /** @type {T | undefined} */ (undefined)
    this.shownAt = Infinity
    /** Called after the plan was shown or discarded. */
    this.onChange = () => {}
  }

  /** Discards the plan, and records the inputs from which the next one is made. */
  begin() {
    this.madeFrom = this.inputs()
    this.shown = undefined
    this.shownAt = Infinity
    this.onChange()
  }

  /** Records that the page shows a plan.
   * @param {T | undefined} value undefined if there is nothing to apply
   * @param {number} [since] on the clock of performance.now */
  show(value, since = performance.now()) {
    this.shown = value
    this.shownAt = since
    this.onChange()
  }

  matchesInputs() {
    return this.inputs().every((input, i) => input === this.madeFrom[i])
  }

  /** The plan that can be applied now, if any. */
  get value() {
    return this.matchesInputs() ? this.shown : undefined
  }

  /** Reports whether the plan for the current inputs was already shown when the current gesture began. */
  wasShown() {
    return this.matchesInputs() && this.shownAt < Infinity && this.shownAt <= currentGesture().beganAt
  }

  /** Returns the plan that was shown when the current gesture began, or throws if there was none. */
  take() {
    if (!this.wasShown()) throw localError(NOT_SHOWN)
    if (this.shown === undefined) throw localError(NOTHING_TO_APPLY)
    return this.shown
  }
}

/** The content of a preview, the plan that it describes if that can be applied, and a function to call once it is
 * shown.
 * @template T
 * @typedef {{content: any, value?: T, onShown?: () => void}} PreviewResult */

/** A plan that is read from the server and shown in an element of its own.
 * @template T
 * @extends {Plan<T>} */
export class Preview extends Plan {
  /** @param {(signal: AbortSignal) => Promise<PreviewResult<T>>} make its result is ignored once the signal is aborted
   * @param {() => unknown[]} [inputs] */
  constructor(make, inputs) {
    super(inputs)
    this.make = make
    this.element = h("div", { class: "plan-preview" })
    this.making = new AbortController()
    this.timer = 0
    this.closed = false
  }

  begin() {
    clearTimeout(this.timer)
    this.making.abort()
    this.making = new AbortController()
    this.element.ariaBusy = "true"
    super.begin()
  }

  /** Replaces the preview with a new one. */
  async refresh() {
    if (this.closed) return
    this.begin()
    fill(this.element, h("p", { role: "status" }, "Loading…"))
    await this.load()
  }

  /** Withdraws the plan if an input has changed, and makes a new one after a pause in typing. */
  followInputs() {
    if (this.closed || this.matchesInputs()) return
    this.begin()
    this.timer = window.setTimeout(() => this.load(), TYPING_MS)
  }

  /** Awaits the reads of a preview that needs a leader, and says so in its place if there is none.
   * @param {App["api"]} api @param {Promise<PreviewResult<T>>} result */
  explainWait(api, result) {
    /** @param {Problem} problem */
    const onRetry = (problem) => fill(this.element, h("p", { role: "status" }, retryMessage(problem)))
    return api.explainWait({ signal: this.making.signal, onRetry }, result)
  }

  async load() {
    const { signal } = this.making
    /** @type {PreviewResult<T> | false} */
    const result = await this.make(signal)
      .catch((err) => !signal.aborted && { content: problemBox(err, () => this.refresh()) })
    if (!result || signal.aborted) return
    fill(this.element, result.content)
    this.element.ariaBusy = null
    this.show(result.value)
    result.onShown?.()
  }

  close() {
    this.closed = true
    this.begin()
  }
}

/** @type {Shell["toast"]} */
let toast = () => ({ close() {} })

/** Sets the function that shows the messages about cancelled writes. @param {Shell["toast"]} show */
export function reportCancellations(show) {
  toast = show
}

/** Runs the action of the current gesture, unless that is a repetition, such as the second click of a double click.
 * Once the action is cancelled, its errors are thrown only if they add to the message about the cancellation.
 * @param {Pick<Action, "signal" | "onRetry" | "unresolved">} control
 * @param {(action: Action) => unknown} run */
export async function act(control, run) {
  if (currentGesture().isRepeated) return
  const action = { ...control, mayBeApplied: false, hasWritten: false }
  let notice = /** @type {Toast | null} */ (null)
  function onCancel() {
    if (action.mayBeApplied) notice = toast(MAY_BE_APPLIED, { kind: "warn", ms: NOTICE_MS })
  }
  action.signal.addEventListener("abort", onCancel)
  try {
    await run(action)
  } catch (err) {
    const code = err instanceof Problem ? err.code : ""
    const hadNoEffect = action.signal.aborted && !notice && !action.hasWritten
    const isReported = code === "cancelled" || (code === "outcome_unknown" && notice !== null)
    if (!hadNoEffect && !isReported) throw err
    if (notice && !action.mayBeApplied && !action.hasWritten) toast("The cancelled write was not applied.")
  } finally {
    action.signal.removeEventListener("abort", onCancel)
    if (!action.mayBeApplied) notice?.close()
  }
}

/** Runs an action that has no Cancel button of its own. A toast offers one during retries, and shows any error.
 * @param {App} app
 * @param {(action: Action) => unknown} run
 * @param {AbortSignal} [signal] also cancels the action */
export async function actWithToast(app, run, signal = new AbortController().signal) {
  const stop = new AbortController()
  let retrying = /** @type {Toast | null} */ (null)
  /** @param {Problem} problem */
  function onRetry(problem) {
    const cancel = { label: "Cancel", run: () => stop.abort() }
    retrying ||= app.shell.toast(retryMessage(problem), { kind: "warn", ms: NOTICE_MS, action: cancel })
  }
  await act({ signal: AbortSignal.any([stop.signal, signal, app.api.turn.signal]), onRetry }, run)
    .catch(app.shell.showError)
  retrying?.close()
}
