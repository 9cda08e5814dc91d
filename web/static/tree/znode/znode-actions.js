// The actions above a znode: a button for each common one, and a menu with the rest.

import { createDialog } from "../actions/create.js"
import { deleteDialog } from "../actions/delete.js"
import { h } from "../../widgets/dom.js"
import { download } from "../../widgets/download.js"
import { menuButton } from "../../widgets/menu.js"
import { duplicateDialog, moveDialog } from "../actions/move.js"
import { notified, toggleNotify } from "../../shell/notify.js"
import { base } from "../../connection/path.js"
import { bookmarks, toggleBookmark } from "../../shell/recent.js"
import { link } from "../../shell/route.js"

/** Loads the module for exports, and starts one. @param {App} app @param {string[]} paths */
export const exportSelection = (app, paths) => import("../actions/import-export.js").then((m) => m.exportSelection(app, paths), app.shell.showError)

/** Loads and opens the import dialog. @param {App} app @param {string} path */
export const importDialog = (app, path) => import("../actions/import-export.js").then((m) => m.importDialog(app, path), app.shell.showError)

/** Describes the action that each permission allows. */
const permissionActions = Object.entries({ w: "edit its data", c: "create children", d: "delete children", a: "edit its ACL" })

/** Returns the controls for a znode. edit is null while the znode is being edited.
 * @param {App} app @param {string} path
 * @param {{exists: boolean, ephemeral: boolean, permissions: string, edit: (() => void) | null, showQueue: () => void}} znode */
export function znodeActions(app, path, { exists, ephemeral, permissions, edit, showQueue }) {
  const writable = exists && !app.readOnly(), movable = writable && path !== "/"
  const button = (/** @type {string} */ text, /** @type {() => void} */ onclick, kind = "plain") => h("button", { type: "button", class: kind, onclick }, text)
  const items = () => [
    ...(movable ? [{ label: "Move", run: () => moveDialog(app, path) }, { label: "Duplicate", run: () => duplicateDialog(app, path) }] : []),
    ...(exists ? [
      { label: "Compare with…", run: () => app.route.go(link("compare", "", { a: path })) },
      { label: "Show lock queue", run: showQueue },
      { label: "Export", run: () => exportSelection(app, [path]) },
      { label: "Download raw", run: () => download(app, app.api.url("/v1/znodes", path), base(path).replace("/", "root")).catch(app.shell.showError) },
    ] : []),
    { label: "Bookmark", checked: bookmarks(app).includes(path), run: () => toggleBookmark(app, path) },
    { label: "Notify me", checked: notified.has(path), run: () => toggleNotify(app, path) },
  ]
  const forbidden = permissionActions.filter(([p]) => !permissions.includes(p)).map(([, text]) => text)
  const note = app.readOnly() ? "This page is read-only." : exists && forbidden.length > 0 && `You have no permission to ${new Intl.ListFormat("en", { type: "disjunction" }).format(forbidden)}.`
  return [
    writable && edit && permissions.includes("w") && button("Edit", edit),
    writable && !ephemeral && permissions.includes("c") && button("Create child", () => createDialog(app, path)),
    movable && button("Delete", () => deleteDialog(app, [path]), "danger"),
    button("Copy path", () => app.shell.copy(path)),
    menuButton("More", "More actions", items),
    note && h("span", { class: "quiet" }, note),
  ]
}
