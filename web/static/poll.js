// Polls for data while it is visible.

import { h, fill } from "./dom.js"
import { problemBox, sentence } from "./problems.js"
import { at } from "./time.js"

/** Reads immediately, and then every ms milliseconds while the element is in the document and the tab is visible. A
 * failed refresh is reported above the old data.
 * @type {Poll} */
export function poll(ms, read, show, lost) {
  const trouble = h("div")
  const body = h("div", { class: "scroll" })
  const element = h("div", null, trouble, body)
  let seen = 0
  // The numbers of the latest request and of the latest completed request. Older responses are ignored.
  let turn = 0, answered = 0
  async function now() {
    const mine = ++turn
    try {
      const got = await read()
      if (mine < answered) return
      answered = mine
      seen = Date.now()
      fill(trouble)
      show(got, body)
    } catch (err) {
      if (mine !== turn) return
      answered = mine
      fill(trouble, lost?.(err, body) || (seen ? h("p", { class: "notice", role: "status" }, `Not refreshed since ${at(seen)}. ${sentence(err)}`) : problemBox(err, now)))
    }
    wait(mine)
  }
  /** @param {number} mine */
  function wait(mine) {
    setTimeout(() => {
      if (mine === turn && element.isConnected) document.hidden ? wait(mine) : now()
    }, ms)
  }
  now()
  return { element, now }
}

/** Makes the children of an element match a list. An item whose key is already present keeps its element, so that the
 * focus and clicks in progress are not disturbed.
 * @type {Keep} */
export function keep(parent, list, key, make, renew) {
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
