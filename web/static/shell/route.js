// Keeps the current view in the URL fragment, so that every view has a link: #/tree/app/config?tab=stat&open=/other

import { escape } from "../connection/path.js"
import { openDialogs } from "../widgets/dialog.js"

/** @typedef {import("../widgets/dialog.js").OpenDialog} OpenDialog */

const sections = ["tree", "sessions", "locks", "watches", "events", "cluster", "access", "compare"]
const HASH_LIMIT = 32000 // characters
const URL_LIMIT = 8000 // characters; expanded directories that do not fit are left out of the link

/** @param {string} hash @returns {ViewAddress} */
export function parse(hash) {
  const [where, tail = ""] = hash.replace(/^#/, "").split(/\?(.*)/s)
  const [, section = "tree", ...names] = where.split("/")
  let path = ""
  try {
    path = names.map(decodeURIComponent).join("/")
  } catch {
    path = ""
  }
  // A browser would resolve . and .. to a different path.
  if (!sections.includes(section) || hash.length > HASH_LIMIT || /(^|\/)\.\.?(\/|$)/.test(path)) return { section: "tree", path: "/", query: new URLSearchParams() }
  return { section: /** @type {ViewAddress["section"]} */ (section), path: section === "tree" ? "/" + path.replace(/\/+$/, "") : path, query: new URLSearchParams(tail) }
}

/** Builds the link to a view, as in link("tree", "/app", {tab: "stat", open: ["/a", "/b"]}).
 * @param {ViewAddress["section"]} section @param {string} [path]
 * @param {Record<string, string | string[] | undefined> | URLSearchParams} [query] */
export function link(section, path = "", query) {
  const where = `#/${section}${section === "tree" ? escape(path || "/") : path && "/" + encodeURIComponent(path)}`
  if (!query) return where
  const q = query instanceof URLSearchParams ? new URLSearchParams(query) : new URLSearchParams()
  if (!(query instanceof URLSearchParams)) {
    for (const [k, v] of Object.entries(query)) for (const one of [v].flat()) if (one) q.append(k, one)
  }
  let tail = q.toString().replaceAll("%2F", "/")
  while (tail.length > URL_LIMIT && q.has("open")) {
    const open = q.getAll("open")
    q.delete("open")
    for (const p of open.slice(0, Math.floor(open.length / 2))) q.append("open", p)
    tail = q.toString().replaceAll("%2F", "/")
  }
  return where + (tail ? "?" + tail : "")
}

export class Router {
  constructor() {
    this.address = parse(location.hash)
    this.hash = location.hash
    /** @type {(place: ViewAddress) => void} */
    this.onChange = () => {}
    /** Describes the work that leaving the view would lose, or returns "". @type {() => string} */
    this.unsavedWork = () => ""
    /** The dialogs that the pending call of go closes. Any other navigation closes all. @type {OpenDialog[] | null} */
    this.dialogsToClose = null
    addEventListener("hashchange", () => this.onHashChange())
    addEventListener("beforeunload", (event) => {
      if (this.describeLoss([...openDialogs])) event.preventDefault()
    })
  }

  /** Describes the work that would be lost with the view and the dialogs, or returns "".
   * @param {OpenDialog[]} dialogs */
  describeLoss(dialogs) {
    return [this, ...dialogs].map((part) => part.unsavedWork()).filter(Boolean).join("\n")
  }

  onHashChange() {
    const dialogs = [...openDialogs].filter((dialog) => this.dialogsToClose?.includes(dialog) ?? true)
    this.dialogsToClose = null
    if (location.hash === this.hash) return
    const lost = this.describeLoss(dialogs)
    if (lost && !confirm(`${lost}\n\nLeave anyway?`)) {
      history.pushState(null, "", this.hash || "#")
      this.onChange(this.address) // tells the view that the navigation was cancelled
      return
    }
    for (const dialog of dialogs.reverse()) dialog.close()
    this.arrive(location.hash)
  }

  /** @param {string} hash */
  arrive(hash) {
    this.hash = hash
    this.address = parse(hash)
    this.onChange(this.address)
  }

  /** Navigates to a view. A dialog whose action is running stays open, because it may still have an error to show.
   * @param {string} to a result of link() */
  go(to) {
    if (to === this.hash) return
    location.hash = to
    if (location.hash !== this.hash) this.dialogsToClose = [...openDialogs].filter((dialog) => !dialog.isBusy())
  }

  /** Records the view's current state in the URL without adding a history entry.
   * @param {Record<string, string | string[] | undefined>} query the parameters to change; undefined and "" remove a
   *   parameter */
  updateQuery(query) {
    if (location.hash !== this.hash) return // a navigation is pending
    const q = new URLSearchParams(this.address.query)
    for (const [k, v] of Object.entries(query)) {
      q.delete(k)
      for (const one of [v].flat()) if (one) q.append(k, one)
    }
    this.address = { ...this.address, query: q }
    this.hash = link(this.address.section, this.address.path, q)
    history.replaceState(null, "", this.hash)
  }
}
