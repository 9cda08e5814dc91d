// Polls for data while it is visible.

import { fill, h, patch } from "./dom.js"
import { Problem, problemBox, errorMessage } from "../connection/problems.js"
import { localTime } from "./format.js"

/** The polled elements whose latest refresh failed. @type {Map<HTMLElement, {lastSuccess: number, message: string}>} */
const failures = new Map()
let notice = /** @type {HTMLElement | null} */ (null)

/** The functions that refresh each polled element, and that mark it as outdated.
 * @type {WeakMap<Element, {now(): void, outdate(): void}>} */
const controls = new WeakMap()

/** Refreshes all polled elements in a container at once. @param {Element} container */
export function refreshPolled(container) {
  for (const element of container.querySelectorAll("[data-polled]")) controls.get(element)?.now()
}

/** Marks all polled elements as outdated. A request to a frozen member takes much longer to fail. */
export function outdatePolled() {
  for (const element of document.querySelectorAll("[data-polled]")) controls.get(element)?.outdate()
}

/** Creates the one notice that reports the failed refreshes of all polled elements. */
export function refreshNotice() {
  // The elements of the previous view have left the document once the router has handled the event.
  addEventListener("hashchange", () => setTimeout(showFailures))
  return (notice = h("p", { class: "notice", role: "status", hidden: true }))
}

function showFailures() {
  for (const element of failures.keys()) if (!element.isConnected) failures.delete(element)
  if (!notice) return
  const all = [...failures.values()], messages = new Set(all.map((f) => f.message))
  const text = all.length ? `Not refreshed since ${localTime(Math.min(...all.map((f) => f.lastSuccess)))}. ${[...messages].join(" ")}` : ""
  if (notice.textContent !== text) notice.textContent = text // screen readers announce every assignment
  notice.hidden = !text
}

/** Reads immediately, and then every ms milliseconds while the element is in the document and the tab is visible. A
 * failed refresh leaves the old data in place, marks it, and is reported by refreshNotice.
 * @type {Poll} */
export function poll(ms, read, show, onError) {
  const error = h("div")
  const body = h("div", { class: "scroll" })
  const element = h("div", { "data-polled": true }, error, body)
  controls.set(element, { now, outdate })
  let lastSuccess = 0
  // The numbers of the latest request and of the latest completed request. Older responses are ignored.
  let latest = 0, completed = 0
  async function now() {
    const id = ++latest
    try {
      const result = await read()
      if (id < completed) return
      completed = id
      lastSuccess = Date.now()
      fill(error)
      setFailure("")
      show(result, body)
    } catch (err) {
      if (id !== latest) return
      completed = id
      fail(err)
    }
    wait(id)
  }
  /** @param {unknown} err */
  function fail(err) {
    const replacement = onError?.(err, body) || (!lastSuccess && problemBox(err, now))
    patch(error, replacement)
    setFailure(replacement ? "" : errorMessage(err))
  }
  function outdate() {
    if (lastSuccess && !failures.has(element) && !error.firstChild) fail(new Problem({ code: "unreachable" }))
  }
  /** @param {string} message "" if the element does not show old data */
  function setFailure(message) {
    if (message) failures.set(element, { lastSuccess, message })
    else failures.delete(element)
    body.classList.toggle("outdated", Boolean(message))
    showFailures()
  }
  /** @param {number} id */
  function wait(id) {
    setTimeout(() => {
      if (!element.isConnected) showFailures()
      else if (id === latest && document.hidden) wait(id)
      else if (id === latest) void now()
    }, ms)
  }
  now()
  return { element, now }
}

/** Makes the children of an element match a list. An item whose key is already present keeps its element, so that the
 * focus and clicks in progress are not disturbed.
 * @type {Reconcile} */
export function reconcile(parent, list, key, make, renew) {
  const before = new Map(/** @type {HTMLElement[]} */ ([...parent.children]).map((e) => [e.dataset.key, e]))
  fill(parent, list.map((item) => {
    const k = key(item)
    const e = before.get(k) || make(item)
    if (before.has(k)) renew?.(e, item)
    e.dataset.key = k
    return e
  }))
}
