// Recently shown paths and bookmarks, stored in the browser for each user.

import { currentUser } from "../connection/login.js"
import { pathError } from "../connection/path.js"
import { VALUE_LIMIT } from "./settings.js"

const RECENT = 20 // paths
const UNOWNED_BOOKMARKS = "bookmarks" // the setting in which earlier releases kept one list for all users

/** Returns the owner of the lists. A certificate is not a sign-in: the browser presents it by itself, and uses its anonymous lists.
 * @param {App} app */
const owner = (app) => (app.live?.usesCertificate ? "" : currentUser(app))

/** Returns the name of a setting of the current user. @param {App} app @param {string} name */
const ownSetting = (app, name) => `${name}:${owner(app)}`

/** @param {App} app
 * @param {string} name the name of the setting
 * @returns {string[]} */
function storedPaths(app, name) {
  try {
    return JSON.parse(app.settings.get(name, "[]")).map(String).filter((/** @type {string} */ p) => !pathError(p))
  } catch {
    return []
  }
}

/** Returns the recently shown paths, latest first. @param {App} app */
export const recent = (app) => storedPaths(app, ownSetting(app, "recent"))

/** Records that the user has read a znode. @param {App} app @param {string} path */
export async function remember(app, path) {
  const { login } = app.api
  await app.identified
  if (path === "/" || login !== app.api.login) return
  const list = [path, ...recent(app).filter((p) => p !== path)].slice(0, RECENT)
  while (JSON.stringify(list).length > VALUE_LIMIT) list.pop()
  app.settings.set(ownSetting(app, "recent"), JSON.stringify(list))
}

/** Returns the user's bookmarks. Those without an owner pass to the first signed-in user. @param {App} app */
export function bookmarks(app) {
  const name = ownSetting(app, "bookmarks")
  const unowned = app.settings.get(UNOWNED_BOOKMARKS)
  if (!unowned || app.settings.get(name)) return storedPaths(app, name)
  if (!owner(app)) return storedPaths(app, UNOWNED_BOOKMARKS)
  app.settings.set(name, unowned)
  app.settings.set(UNOWNED_BOOKMARKS, "")
  return storedPaths(app, name)
}

/** Adds or removes a bookmark. @type {OnPath} */
export function toggleBookmark(app, path) {
  const all = new Set(bookmarks(app))
  const added = !all.delete(path) && all.add(path)
  const text = JSON.stringify([...all].sort())
  if (text.length > VALUE_LIMIT) return void app.shell.toast("Too many bookmarks. Remove one first.", { kind: "bad" })
  app.settings.set(ownSetting(app, "bookmarks"), text)
  if (added) app.shell.toast("Bookmarked. Search (Ctrl+K) lists your bookmarks.")
}
