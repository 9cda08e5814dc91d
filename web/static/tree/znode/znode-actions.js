// The actions above a znode: one primary button, an icon for each common action, and a menu with the rest.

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
import { icon, iconButton } from "../../widgets/icons.js"

/** Loads the module for exports, and starts one. @param {App} app @param {string[]} paths */
export const exportSelection = (app, paths) => import("../actions/import-export.js").then((m) => m.exportSelection(app, paths), app.shell.showError)

/** Loads and opens the import dialog. @param {App} app @param {string} path */
export const importDialog = (app, path) => import("../actions/import-export.js").then((m) => m.importDialog(app, path), app.shell.showError)

/** Loads and opens the dialog for the type. @param {App} app @param {string} path */
const typeDialog = (app, path) => import("../actions/type.js").then((m) => m.typeDialog(app, path)).catch(app.shell.showError)

/** Describes the action that each permission allows. */
const permissionActions = Object.entries({ w: "edit its data", c: "create children", d: "delete children", a: "edit its ACL" })

/** Names the actions that the permissions forbid, or returns "". @param {string} permissions */
function describeForbidden(permissions) {
  const forbidden = permissionActions.filter(([letter]) => !permissions.includes(letter)).map(([, text]) => text)
  const list = new Intl.ListFormat("en", { type: "disjunction" }).format(forbidden)
  return list && `You have no permission to ${list}.`
}

/** Downloads the data of a znode. @type {OnPath} */
function downloadRaw(app, path) {
  download(app, app.api.url("/v1/znodes", path), base(path).replace("/", "root")).catch(app.shell.showError)
}

/** Returns the controls for a znode. The primary action of a directory is to edit its subtree, and that of any other
 * znode is to edit its data. A lock, a service or a queue has none, because its children belong to running programs.
 * edit is null while an editor is open.
 *
 * Without the write permission, "Edit as YAML" and Delete move into the menu. They may still succeed, because a
 * descendant can be writable, and deleting depends on the parent.
 * @param {App} app @param {string} path
 * @param {{exists: boolean, ephemeral: boolean, directory: boolean, coordinates: boolean, permissions: string,
 *   edit: ((subtree: boolean) => void) | null, showQueue: () => void}} znode */
export function znodeActions(app, path, { exists, ephemeral, directory, coordinates, permissions, edit, showQueue }) {
  const writable = exists && !app.readOnly()
  const movable = writable && path !== "/"
  const mayWrite = permissions.includes("w")
  const mayCreate = writable && !ephemeral && permissions.includes("c")
  const editData = writable && edit && mayWrite && { label: directory ? "Edit data" : "Edit", run: () => edit(false) }
  const editSubtree = writable && edit && !ephemeral && { label: "Edit as YAML", run: () => edit(true) }
  const primary = directory ? mayWrite && !coordinates && editSubtree : editData
  const remove = () => deleteDialog(app, [path])
  const items = () => [
    ...[editData, editSubtree].filter((action) => action !== primary),
    editData && { label: "Change the type…", run: () => typeDialog(app, path) },
    movable && { label: "Move", run: () => moveDialog(app, path) },
    movable && { label: "Duplicate", run: () => duplicateDialog(app, path) },
    movable && !mayWrite && { label: "Delete", run: remove },
    exists && { label: "Compare with…", startsGroup: movable, run: () => app.route.go(link("compare", "", { a: path })) },
    exists && { label: "Show lock queue", run: showQueue },
    exists && { label: "Export", run: () => exportSelection(app, [path]) },
    exists && { label: "Download raw", run: () => downloadRaw(app, path) },
    {
      label: "Bookmark",
      startsGroup: exists,
      checked: bookmarks(app).includes(path),
      run: () => toggleBookmark(app, path),
    },
    { label: "Notify me", checked: notified.has(path), run: () => toggleNotify(app, path) },
  ].filter((item) => !!item)
  const note = app.readOnly() ? "This page is read-only." : exists && describeForbidden(permissions)
  return [
    note && h("span", { class: "quiet" }, note),
    primary && h("button", { type: "button", class: "main", onclick: primary.run }, icon("edit"), primary.label),
    mayCreate && iconButton("plus", "Create child", () => createDialog(app, path)),
    movable && mayWrite && iconButton("trash", "Delete", remove),
    iconButton("copy", "Copy path", () => app.shell.copy(path)),
    menuButton("more", "More actions", items),
  ]
}
