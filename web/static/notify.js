// Telling the reader when a znode changes, whatever the page shows then. It lasts as long as the page.

import { visit } from "./act.js"
import { visible } from "./path.js"
import { at } from "./time.js"

const NOTIFY_MAX = 20 // znodes
const APART = 2000 // ms between two messages about one znode; the last change in between is told
const STAYS = 864e5 // ms that a message waits for who is away

const what = { data: "changed", children: "gained or lost a child", created: "was created", deleted: "was deleted", reset: "may have changed" }

/** The znodes that are told of, each with what ends that. @type {Map<string, () => void>} */
export const notified = new Map()

/** toggleNotify begins to tell of a znode, or stops. @type {OnPath} */
export function toggleNotify(app, path) {
  notified.get(path)?.()
  if (notified.delete(path)) return
  if (notified.size >= NOTIFY_MAX) return void app.shell.toast(`Notifications are limited to ${NOTIFY_MAX} znodes. Search (Ctrl+K) lists them.`, { kind: "bad" })
  if (globalThis.Notification?.permission === "default") Notification.requestPermission()
  const since = app.api.zxid
  let toast = app.shell.toast("You will be notified until you close or reload this tab."), text = "", timer = 0
  function tell() {
    timer = text ? window.setTimeout(tell, APART) : 0
    if (!text) return
    toast.close()
    toast = app.shell.toast(text, { ms: STAYS, action: { label: "Show", run: () => visit(app, path) } })
    if (!document.hasFocus()) call(app, path, text)
    text = ""
  }
  const stop = app.store.follow(path, ({ type, zxid }) => {
    if (zxid <= since) return
    text = `${visible(path)} ${what[type]}, ${at(Date.now())}.`
    if (!timer) tell()
  })
  notified.set(path, () => { stop(); clearTimeout(timer) })
}

/** call reaches who looks elsewhere: by the title of the tab, and on the desktop where the browser allows it.
 * @param {App} app @param {string} path @param {string} body */
function call(app, path, body) {
  seen()
  document.title = "● " + document.title
  addEventListener("focus", seen, { once: true })
  try {
    if (Notification.permission === "granted") new Notification("holt", { body, tag: path }).onclick = () => { focus(); visit(app, path) }
  } catch {
    // Phones have none for pages.
  }
}

function seen() {
  document.title = document.title.replace(/^● /, "")
}
