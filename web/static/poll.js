// Polls for data while it is visible.

import { h, fill } from "./dom.js"
import { problemBox, errorMessage } from "./problems.js"
import { localTime } from "./format.js"

/** Reads immediately, and then every ms milliseconds while the element is in the document and the tab is visible. A
 * failed refresh is reported above the old data.
 * @type {Poll} */
export function poll(ms, read, show, onError) {
  const error = h("div")
  const body = h("div", { class: "scroll" })
  const element = h("div", null, error, body)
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
      show(result, body)
    } catch (err) {
      if (id !== latest) return
      completed = id
      fill(error, onError?.(err, body) || (lastSuccess ? h("p", { class: "notice", role: "status" }, `Not refreshed since ${localTime(lastSuccess)}. ${errorMessage(err)}`) : problemBox(err, now)))
    }
    wait(id)
  }
  /** @param {number} id */
  function wait(id) {
    setTimeout(() => {
      if (id === latest && element.isConnected) document.hidden ? wait(id) : now()
    }, ms)
  }
  now()
  return { element, now }
}

/** Makes the children of an element match a list. An item whose key is already present keeps its element, so that the
 * focus and clicks in progress are not disturbed.
 * @type {Reconcile} */
export function reconcile(parent, list, key, make, renew) {
  const keys = new Set(list.map(key))
  const before = new Map()
  for (const e of /** @type {HTMLElement[]} */ ([...parent.children])) {
    if (keys.has(e.dataset.key || "")) before.set(e.dataset.key, e)
    else e.remove()
  }
  let next = parent.firstElementChild
  for (const item of list) {
    const k = key(item)
    const e = before.get(k) || make(item)
    if (before.has(k)) renew?.(e, item)
    e.dataset.key = k
    if (e === next) next = e.nextElementSibling
    else parent.insertBefore(e, next)
  }
}
