// Notifies the user when a znode changes, in any view, until the tab is closed or reloaded.

import { showZnode } from "../widgets/helpers.js"
import { visiblePath } from "../connection/path.js"
import { localTime } from "../widgets/format.js"

const NOTIFY_MAX = 20 // znodes
const MIN_INTERVAL = 2000 // minimum ms between two notifications about one znode; only the last change in between is reported
const TOAST_MS = 864e5 // ms for which a notification stays visible

const descriptions = { data: "changed", children: "gained or lost a child", created: "was created", deleted: "was deleted", reset: "may have changed" }

/** The znodes with notifications, each with the function that turns them off. @type {Map<string, () => void>} */
export const notified = new Map()

/** Turns all notifications off. */
export function stopNotifications() {
  for (const stop of notified.values()) stop()
  notified.clear()
}

/** Turns the notifications for a znode on or off. @type {OnPath} */
export function toggleNotify(app, path) {
  notified.get(path)?.()
  if (notified.delete(path)) return
  if (notified.size >= NOTIFY_MAX) return void app.shell.toast(`Notifications are limited to ${NOTIFY_MAX} znodes. Search (Ctrl+K) lists them.`, { kind: "bad" })
  if (globalThis.Notification?.permission === "default") Notification.requestPermission()
  const since = app.api.zxid
  let toast = app.shell.toast("You will be notified until you close or reload this tab."), text = "", timer = 0
  function flush() {
    timer = text ? window.setTimeout(flush, MIN_INTERVAL) : 0
    if (!text) return
    toast.close()
    toast = app.shell.toast(text, { ms: TOAST_MS, action: { label: "Show", run: () => showZnode(app, path) } })
    if (!document.hasFocus()) alertUser(app, path, text)
    text = ""
  }
  const stop = app.store.follow(path, ({ type, zxid }) => {
    if (zxid <= since) return
    text = `${visiblePath(path)} ${descriptions[type]}, ${localTime(Date.now())}.`
    if (!timer) flush()
  })
  notified.set(path, () => { stop(); clearTimeout(timer) })
}

/** Alerts a user who is not looking at the tab, through its title and, if permitted, a desktop notification.
 * @param {App} app @param {string} path @param {string} body */
function alertUser(app, path, body) {
  clearTitleMark()
  document.title = "● " + document.title
  addEventListener("focus", clearTitleMark, { once: true })
  try {
    if (Notification.permission === "granted") new Notification("holt", { body, tag: path }).onclick = () => { focus(); showZnode(app, path) }
  } catch {
    // Mobile browsers do not support the Notification constructor.
  }
}

function clearTitleMark() {
  document.title = document.title.replace(/^● /, "")
}
