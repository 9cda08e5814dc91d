// The Ctrl+K dialog. It completes a path and goes to it, or searches for any other text.

import { nearest } from "./act.js"
import { createDialog } from "./doing.js"
import { field, fill, freshId, h } from "./dom.js"
import { openDialog } from "./dialog.js"
import { base, join, meant, mistake, parent, unescaped, visible } from "./path.js"
import { notified } from "./notify.js"
import { asProblem, sentence } from "./problems.js"
import { bookmarks, recent } from "./recent.js"
import { link } from "./route.js"
import { find, marked } from "./search.js"
import { count, many } from "./time.js"

const OFFERED = 20
const PAUSE = 50 // ms after a keystroke

/** A suggested path. next is the text that Tab completes it to.
 * @typedef {{path: string, text: any, note?: any, next?: string, create?: boolean}} Offer */

/** Returns the bookmarked, notifying and recent paths, without duplicates. @param {App} app @returns {Offer[]} */
function known(app) {
  const lists = Object.entries({ bookmark: bookmarks(app), notifying: [...notified.keys()] })
  return [...new Set([...lists.flatMap(([, paths]) => paths), ...recent(app)])].map((path) =>
    ({ path, text: visible(path), note: lists.filter(([, paths]) => paths.includes(path)).map(([name]) => name).join(", ") || "recent" }))
}

/** Opens the dialog. A search covers the subtree at below. @param {App} app @param {string} [below] */
export function openPalette(app, below = "/") {
  if (document.querySelector("dialog[open]")) return
  /** @type {Offer[]} */
  let offers = []
  let at = -1 // the index of the selected suggestion
  let absent = "" // the path that is known not to exist
  let timer = 0
  let asking = new AbortController()
  const list = h("ul", { role: "listbox", id: freshId("paths"), class: "offers", "aria-label": "Paths" })
  const said = h("span", { role: "status" })
  const stop = h("button", { type: "button", class: "small", hidden: true, onclick: () => { asking.abort("stop"); input.focus() } }, "Stop")
  const input = h("input", { class: "path", role: "combobox", autofocus: true, autocomplete: "off", spellcheck: "false", placeholder: "/path/of/a/znode, or words to find",
    "aria-autocomplete": "list", "aria-controls": list.id, oninput: () => ask(PAUSE), onkeydown: pressed })
  const places = [...new Set(["/", below, app.route.place.section === "tree" ? app.route.place.path : "/"])]
  const where = h("select", { "aria-label": "Search below", onchange: () => ask(0) }, places.map((p) => h("option", { value: p }, p === "/" ? "everywhere" : "below " + visible(p))))
  where.value = below
  const dialog = openDialog({ title: "Go to a path, or search", body: [field("Path or words", input), places.length > 1 && h("p", { class: "row quiet" }, "Search", where),
    h("p", { class: "row quiet progress" }, stop, said), list], buttons: [{ label: "Go", kind: "main", run: enter }], closed: () => ask(-1) })
  ask(0)

  /** Returns the path that was typed, or "" if the input is a search term. */
  function typed() {
    return input.value.trim() ? meant(input.value) : "/"
  }
  /** Looks up the input after a pause in ms. A pause of -1 only cancels the current lookup. @param {number} pause */
  function ask(pause) {
    clearTimeout(timer)
    asking.abort()
    stop.hidden = true
    choose(-1) // the typed text takes precedence over the selection
    const { signal } = (asking = new AbortController())
    if (pause >= 0) timer = window.setTimeout(() => (typed() ? complete(typed(), signal) : search(input.value.trim(), signal)), pause)
  }
  /** @param {string} text @param {AbortSignal} signal */
  async function complete(text, signal) {
    const dir = parent(text)
    const prefix = text === "/" ? "" : base(text)
    let trouble = "", missing = ""
    const found = text === "/" ? known(app) : []
    try {
      const { children, next } = await app.api.get("/v1/children", dir, { query: { prefix, limit: OFFERED, include: "stat" }, signal })
      for (const { name, stat: { num_children: n } } of children) {
        const path = join(dir, name)
        found.push({ path, text: visible(name), note: n ? `${count(n)} below` : "", next: n ? path + "/" : path })
      }
      if (prefix && children[0]?.name !== prefix) missing = text
      trouble = next ? `Showing the first ${OFFERED}.` : missing && !children.length ? `There is nothing at ${text}.` : ""
    } catch (err) {
      if (asProblem(err).code === "no_node") missing = text
      trouble = missing ? `There is nothing at ${dir}.` : sentence(err)
    }
    const near = missing && !found.length ? await nearest(app, missing) : ""
    if (signal.aborted) return
    clear(missing)
    if (!absent) dialog.trouble("")
    found.forEach(offer)
    const decoded = near !== "" && near === unescaped(missing)
    if (near) offer({ path: near, text: visible(near), note: decoded ? "decoded" : "nearest parent" })
    if (decoded) choose(0)
    if (absent && !app.readOnly() && !mistake(absent)) offer({ path: absent, text: `Create ${visible(absent)}`, create: true, note: near && near !== dir && !decoded && "with its missing parents" })
    fill(said, visible(trouble))
  }
  /** Searches on the server and shows the matches as they arrive. @param {string} text @param {AbortSignal} signal */
  async function search(text, signal) {
    let begun = false
    const begin = () => { if (!begun) clear(""), begun = true }
    const so = () => many(offers.length, "znode")
    dialog.trouble("")
    fill(said, "Searching…")
    stop.hidden = false
    try {
      const more = await find(app, where.value, text, signal, ({ path, excerpt }) => {
        if (signal.aborted) return
        begin()
        offer({ path, text: marked(path, text), note: excerpt !== undefined && marked(excerpt.replace(/\s+/g, " ").trim(), text) })
      })
      begin()
      fill(said, offers.length ? `${so()} found.${more ? " There may be more: narrow the search." : ""}` : "No matches.")
    } catch (err) {
      if (signal.aborted && signal.reason !== "stop") return
      begin()
      fill(said, signal.aborted ? `Stopped: ${so()} found so far.` : sentence(err))
    }
    stop.hidden = true
  }
  /** Removes the suggestions. Until then, the previous suggestions remain selectable. @param {string} missing */
  function clear(missing) {
    offers = []
    absent = missing
    fill(list)
    input.ariaExpanded = "false"
    choose(-1)
  }
  /** @param {Offer} o */
  function offer(o) {
    const i = offers.push(o) - 1
    list.append(h("li", { role: "option", id: `${list.id}-${i}`, "aria-selected": "false", onclick: () => { choose(i); if (enter()) dialog.close() } },
      h("bdi", null, o.text), " ", h("small", null, o.note || "")))
    input.ariaExpanded = "true"
  }
  /** @param {number} i */
  function choose(i) {
    list.children[at]?.setAttribute("aria-selected", "false")
    at = i
    list.children[i]?.setAttribute("aria-selected", "true")
    list.children[i]?.scrollIntoView({ block: "nearest" })
    input.setAttribute("aria-activedescendant", list.children[i]?.id || "")
  }
  /** @param {KeyboardEvent} e */
  function pressed(e) {
    const n = offers.length
    const next = (offers[at] || offers.find((o) => o.next))?.next
    if (e.key === "ArrowDown" && n) choose((at + 1) % n)
    else if (e.key === "ArrowUp" && n) choose((at <= 0 ? n : at) - 1)
    else if (e.key === "Tab" && !e.shiftKey && typed() && next?.startsWith(typed()) && next !== input.value) {
      input.value = next
      ask(0)
    } else return
    e.preventDefault()
  }
  function enter() {
    const offer = offers[at] || (typed() ? undefined : offers[0])
    const path = offer?.path || typed().replace(/(.)\/+$/, "$1")
    const wrong = !path ? "No matches yet." : mistake(path) || (path === absent && !offer ? "There is nothing there." : "")
    dialog.trouble(wrong)
    if (path === absent) ask(0) // it may have been created since
    if (offer?.create) setTimeout(createDialog, 0, app, parent(path), { name: base(path), parents: true })
    else if (!wrong) {
      app.route.go(link("tree", path))
      dispatchEvent(new Event("holt-show"))
    }
    return !wrong
  }
}
