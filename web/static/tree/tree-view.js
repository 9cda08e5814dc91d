// The Tree view: the tree on the left, and the selected znode on the right.

import { curl } from "../connection/curl.js"
import { currentUser } from "../connection/login.js"
import { SORT_MAX } from "../connection/directory.js"
import { readableSubtrees } from "../connection/readable.js"
import { createDialog } from "./actions/create.js"
import { duplicateDialog, moveDialog } from "./actions/move.js"
import { deleteDialog } from "./actions/delete.js"
import { exportSelection, importDialog } from "./znode/znode-actions.js"
import { h, patch, uniqueId } from "../widgets/dom.js"
import { createTour } from "./tour.js"
import { menuButton, openMenu } from "../widgets/menu.js"
import { openPalette } from "../shell/palette.js"
import { ancestors, isLockEntry, parent, visiblePath } from "../connection/path.js"
import { link } from "../shell/route.js"
import { count, plural } from "../widgets/format.js"
import { chordOf, Tree, viewCommands } from "./tree.js"
import { znodePane } from "./znode/znode.js"
import { icon, iconButton } from "../widgets/icons.js"

const WIDTH_MIN = 180 // px
const STEP = 16 // px per arrow key press
const sorts = /** @type {Sort["by"][]} */ (["name", "created", "modified", "version", "children", "size", "sequence"])

/** The directories that were expanded when this view was last left, and the user who expanded them. */
let lastExpanded = { user: "", paths: /** @type {string[]} */ ([]) }

/** @param {App} app @param {ViewAddress} address @returns {View} */
export function treeView(app, address) {
  const { route, selection, settings, shell, store } = app
  const path = () => route.address.path
  const tree = new Tree(app, { show, command, expansionChanged: saveState, cursorMoved: showPosition })
  // Show the curl commands of the znode together with those of the tree.
  const curlOf = shell.curl
  /** @type {string[]} */
  let paneLines = []
  shell.curl = (l) => { paneLines = l; lines() }
  const pane = znodePane(app)
  /** @type {Sort} */
  let sort = { by: "name", descending: false }
  let requested = "" // the path that the tree itself navigated to, which need not be revealed
  let pendingEdit = "" // the path to start editing once it is shown
  /** The directories that cannot be sorted in the selected order. @type {Set<string>} */
  const unsortable = new Set()
  /** The directories that are locks. They are sorted in queue order instead of by name. @type {WeakSet<Directory>} */
  const locks = new WeakSet()
  /** The tour while it is running, or null if it is not needed.
   * @type {ReturnType<typeof createTour> | null | undefined} */
  let tour

  const status = h("p", { class: "status" })
  const marks = h("div", { class: "bar marks", role: "group", "aria-label": "Marked znodes" })
  const sortButton = menuButton("sort", "Sort and refresh", () => [
    ...sorts.map((by) => ({ label: `Sort by ${by}`, checked: sort.by === by, run: () => resort({ ...sort, by }) })),
    { label: "Descending", startsGroup: true, checked: sort.descending, run: () => resort({ ...sort, descending: !sort.descending }) },
    { label: "Refresh", startsGroup: true, run: refresh },
  ])
  const goTo = h("button", { type: "button", class: "search", title: "Go to a path, or search: Ctrl+K or ⌘K", onclick: () => openPalette(app) }, icon("search"), "Search")
  const createButton = h("button", { type: "button", class: "writes", "aria-label": "Create a znode", onclick: async () => createDialog(app, await targetPath()) }, icon("plus"), "Create")
  const importButton = iconButton("import", "Import", async () => importDialog(app, await targetPath()), "writes")
  const left = h("section", { class: "treepane", id: uniqueId("tree"), "aria-label": "Tree" }, h("h2", { class: "sr-only" }, "Tree"),
    h("div", { class: "bar" }, goTo, createButton, importButton, sortButton), marks, tree.element, status)
  const back = button("Back to the tree", () => { element.dataset.pane = "tree"; tree.element.focus() })
  const right = h("div", { class: "znodepane" }, h("div", { class: "back" }, back), pane.element)
  const splitter = separator(settings, left)
  const element = h("section", { class: "treeview", "data-pane": address.path === "/" ? "tree" : "znode" },
    left, splitter.element, right)

  /** Returns the path at which to create or import. An unreadable znode or a read-only root gives way to the first subtree
   * below it in which the user may create. */
  async function targetPath() {
    const isClosed = pane.denial() || (path() === "/" && !pane.permissions.includes("c"))
    const below = isClosed ? await readableSubtrees(app.api, path()).catch(() => null) : null
    return below?.policies.find((p) => p.may.includes("c"))?.path || path()
  }
  function refresh() {
    for (const p of tree.flat.paths()) store.refresh(p)
    pane.refresh()
  }
  /** @param {string} p */
  function show(p) {
    element.dataset.pane = "znode"
    const query = new URLSearchParams(route.address.query)
    query.delete("open")
    if (p !== path() && query.get("tab") === "lock") query.delete("tab") // most znodes have no such tab
    for (const o of opened(p)) query.append("open", o)
    const to = link("tree", p, query)
    requested = to === route.hash ? "" : p
    route.go(to)
  }
  /** Returns the expanded directories that a link to p must list. @param {string} p */
  function opened(p) {
    return tree.flat.paths().filter((o) => o !== "/" && !ancestors(p).includes(o))
  }
  /** Records the expanded directories and the sort order in the URL. */
  function saveState() {
    lastExpanded = { user: currentUser(app), paths: tree.flat.paths() }
    route.updateQuery({ open: opened(path()), sort: sort.by === "name" ? "" : sort.by, desc: sort.descending ? "1" : "" })
    order()
  }
  /** @param {number} at @param {number} n @param {Row} [row] the znode at the cursor */
  function showPosition(at, n, row) {
    const children = row?.stat.num_children
    const text = `${app.live.paused ? "Paused. " : app.live.state.name !== "live" ? "No live updates. " : ""}Row ${count(at + 1)} of ${count(n)}. ` +
      (row && !row.unreadable ? `${visiblePath(row.path)} has ${children ? plural(children, "child", "children") : "no children"}.` : "")
    if (status.textContent !== text) status.textContent = text
    showTour()
  }
  /** @param {Sort} to */
  function resort(to) {
    sort = to
    unsortable.clear()
    saveState()
    tree.resort()
  }
  /** Sorts the loaded directories. */
  function order() {
    for (const p of tree.flat.paths()) {
      const d = store.directory(p)
      if (d?.status !== "ready" || unsortable.has(p)) continue
      const [first] = d.loadedRows()
      if (first && isLockEntry(first)) locks.add(d)
      const key = sort.by === "name" && locks.has(d) && d.count <= SORT_MAX ? "sequence" : sort.by
      if (d.sort.by === key && d.sort.descending === sort.descending) continue
      const reason = store.sortBy(p, { ...sort, by: key })
      if (!reason) continue
      unsortable.add(p)
      shell.toast(`${visiblePath(p)} is sorted by name. ${reason}`)
    }
  }
  function closeTour() {
    tour?.close()
    tour = null
    showTour()
  }
  /** Starts the tour if the tree is empty. */
  function showTour() {
    const d = store.directory("/")
    if (tour === undefined && d?.status === "ready") {
      tour = d.count || d.denied || app.readOnly() ? null : createTour(app, closeTour)
      // A narrow screen shows only one of the two panes.
      if (tour && path() === "/") element.dataset.pane = "znode"
    }
    const now = tour && path() === "/" ? tour.element : pane.element
    if (right.lastChild !== now) right.lastChild?.replaceWith(now)
  }
  function lines() {
    const dir = tree.flat.isOpen(path()) ? path() : parent(path())
    curlOf([...paneLines, curl("GET", app.api.url("/v1/children", dir, { limit: 200, include: "stat" })), curl("GET", app.api.url("/v1/watch", dir), { flags: ["-N"] })])
  }
  /** Updates the buttons for the current selection and read-only mode. */
  function updateActions() {
    const list = selection.list()
    marks.hidden = !list.length
    patch(marks, `${count(list.length)} marked`, !app.readOnly() && button("Delete", () => deleteDialog(app, list)), button("Export", () => exportSelection(app, list)),
      list.length === 2 && button("Compare", () => route.go(link("compare", "", { a: list[0], b: list[1] }))),
      button("Clear", () => { selection.clear(); tree.element.focus() }))
  }
  /** Runs the command for a key, or opens the menu of all commands for a znode.
   * @param {string} key @param {string} p */
  function command(key, p) {
    const all = /** @type {[string, string, () => void][]} */ ([
      ["n", "Create child", () => createDialog(app, p)], ["e", "Edit", () => { pendingEdit = p; show(p); if (p === path()) update(route.address) }], ["", "Duplicate", () => duplicateDialog(app, p)],
      ["m", "Move", () => moveDialog(app, p)], ["Delete", "Delete", () => deleteDialog(app, key === "Delete" && selection.list().length ? selection.list() : [p])],
      ["/", "Search below", () => openPalette(app, p)], ["x", "Compare with…", () => route.go(link("compare", "", { a: p }))], ["x", "Export", () => exportSelection(app, [p])], ["x", selection.has(p) ? "Unmark" : "Mark", () => tree.mark(p)], ["x", "Copy path", () => shell.copy(p)], ["x", "Copy curl", () => shell.copy(curl("GET", app.api.url("/v1/znodes", p)))],
    ]).filter(([k], i) => k === "x" || k === "/" || (!app.readOnly() && (i < 2 || p !== "/")))
    if (key === "menu") openMenu("Actions for " + visiblePath(p), all.map(([, label, run]) => ({ label, run })), tree.element, tree.active() || tree.element)
    else all.find(([k]) => k === key)?.[2]()
  }
  /** @param {ViewAddress} to */
  function update({ path, query }) {
    const moved = tree.shown !== path
    tree.shown = path
    if (requested === path) {
      // The tree's current state is more recent than the link.
      saveState()
      tree.draw()
    } else {
      sort = { by: sorts.find((s) => s === query.get("sort")) || "name", descending: query.get("desc") === "1" }
      tree.open([...ancestors(path), ...query.getAll("open").filter((p) => p[0] === "/").flatMap((p) => [...ancestors(p), p])])
      if (moved) tree.reveal(path)
      if (moved && path !== "/") element.dataset.pane = "znode" // a narrow screen shows only one of the two panes
    }
    requested = ""
    pane.show(path, query.get("tab") || "")
    if (pendingEdit === path) pane.edit()
    pendingEdit = ""
  }
  function onReadOnly() {
    if (app.readOnly() && tour) closeTour()
    updateActions()
    update(route.address)
  }
  const cleanups = [selection.listen(updateActions), store.listen(({ kind, path: p }) => {
    if (kind === "rows") return
    if (kind === "status" && p !== "/" && store.directory(p)?.status === "gone") {
      tree.collapse(p)
      shell.announce(`${visiblePath(p)} was deleted`)
    }
    order()
  }), app.live.listen((m) => {
    if (m.kind === "state") tree.draw()
    else if (m.kind === "events") for (const e of m.events) if (e.type === "NodeDeleted" && selection.has(e.path)) selection.toggle(e.path)
  })]
  /** Reloads the znode for the new login, unless it is being edited. */
  function onLogin() {
    if (pane.editing || pane.typing()) return
    pane.begin(path())
    update(route.address)
  }
  /** Shows the result of a search, which may be the znode that is already selected. */
  function showZnodePane() {
    element.dataset.pane = "znode"
    if (location.hash === route.hash) tree.reveal(path())
  }
  /** Applies a shortcut to the shown znode, unless the focused element has a use for the key.
   * @param {KeyboardEvent} e */
  function onKey(e) {
    const key = viewCommands[chordOf(e)]
    const target = /** @type {Element} */ (e.target)
    if (!key || e.defaultPrevented || document.querySelector("dialog[open]")) return
    if (target.closest("input, textarea, select, [contenteditable]") || (e.key === "Enter" && target.closest("a"))) return
    e.preventDefault()
    command(key, path())
  }
  addEventListener("keydown", onKey)
  addEventListener("resize", splitter.fit)
  addEventListener("holt-show", showZnodePane)
  addEventListener("holt-readonly", onReadOnly)
  addEventListener("holt-login", onLogin)
  updateActions()
  if (address.path === "/" && !address.query.has("open") && lastExpanded.user === currentUser(app)) {
    tree.open(lastExpanded.paths)
  }
  update(address)
  return {
    element, update,
    close() {
      removeEventListener("keydown", onKey)
      removeEventListener("resize", splitter.fit)
      removeEventListener("holt-show", showZnodePane)
      removeEventListener("holt-readonly", onReadOnly)
      removeEventListener("holt-login", onLogin)
      cleanups.forEach((stop) => stop())
      tour?.close()
      tree.close()
      pane.close()
      shell.curl = curlOf
    },
  }
}

/** @param {string} text @param {() => void} run */
function button(text, run) {
  return h("button", { type: "button", class: "small", onclick: run }, text)
}

/** Creates the splitter between the panes, which moves with the mouse or the arrow keys. Only a width that the user
 * chooses is stored, and fit adapts it to the window.
 * @param {Settings} settings @param {HTMLElement} pane */
function separator(settings, pane) {
  const element = h("div", {
    role: "separator",
    class: "separator",
    tabindex: 0,
    "aria-orientation": "vertical",
    "aria-label": "Width of the tree",
    "aria-controls": pane.id,
    "aria-valuemin": WIDTH_MIN,
    onkeydown: (/** @type {KeyboardEvent} */ e) => {
      const step = { ArrowLeft: -STEP, ArrowRight: STEP }[e.key]
      if (step) choose(width + step)
    },
    onpointerdown: (/** @type {PointerEvent} */ e) => {
      e.preventDefault()
      element.setPointerCapture(e.pointerId)
    },
    onpointermove: (/** @type {PointerEvent} */ e) => {
      if (element.hasPointerCapture(e.pointerId)) choose(e.clientX - pane.getBoundingClientRect().left)
    },
  })
  let width = 0
  /** @param {number} px */
  function resize(px) {
    const max = Math.max(WIDTH_MIN, Math.round(innerWidth * 0.7))
    width = Math.round(Math.max(WIDTH_MIN, Math.min(px, max)))
    pane.style.setProperty("--width", width + "px")
    element.ariaValueMax = String(max)
    element.ariaValueNow = String(width)
  }
  /** @param {number} px */
  function choose(px) {
    resize(px)
    settings.set("tree_width", String(width))
  }
  const fit = () => resize(Number(settings.get("tree_width")) || Math.min(400, innerWidth * 0.4))
  fit()
  return { element, fit }
}
