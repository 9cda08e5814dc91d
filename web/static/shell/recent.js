// Recently shown paths and bookmarks, stored in the browser.

import { pathError } from "../connection/path.js"
import { VALUE_LIMIT } from "./settings.js"

const RECENT = 20 // paths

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
export const recent = (app) => storedPaths(app, "recent")

/** Records that a path was shown. @param {App} app @param {string} path */
export function remember(app, path) {
  if (path === "/") return
  const list = [path, ...recent(app).filter((p) => p !== path)].slice(0, RECENT)
  while (JSON.stringify(list).length > VALUE_LIMIT) list.pop()
  app.settings.set("recent", JSON.stringify(list))
}

/** @param {App} app */
export const bookmarks = (app) => storedPaths(app, "bookmarks")

/** Adds or removes a bookmark. @type {OnPath} */
export function toggleBookmark(app, path) {
  const all = new Set(bookmarks(app))
  const added = !all.delete(path) && all.add(path)
  const text = JSON.stringify([...all].sort())
  if (text.length > VALUE_LIMIT) return void app.shell.toast("Too many bookmarks. Remove one first.", { kind: "bad" })
  app.settings.set("bookmarks", text)
  if (added) app.shell.toast("Bookmarked. Search (Ctrl+K) lists your bookmarks.")
}
