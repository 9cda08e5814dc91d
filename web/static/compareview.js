// The Compare view, which compares a subtree with another subtree or with an export file.

import { button, check, input, must } from "./act.js"
import { Comparison, Exported, HELD_MAX, Live } from "./comparison.js"
import { curl, quote } from "./curl.js"
import { differenceList } from "./differences.js"
import { field, fill, freshId, h } from "./dom.js"
import { join, meant, mistake, parent } from "./path.js"
import { problemBox, sentence } from "./problems.js"
import { link } from "./route.js"
import { count, many } from "./time.js"

const OFFERED = 20 // the maximum number of path suggestions
const TELL_MS = 200 // between two progress updates

await styled()

/** Loads the style sheet of this view, which the initial view does not need. */
function styled() {
  const sheet = h("link", { rel: "stylesheet", href: String(new URL("./compare.css", import.meta.url)) })
  document.head.append(sheet)
  return new Promise((done) => { for (const end of ["load", "error"]) sheet.addEventListener(end, done) })
}

/** Creates a path input with autocompletion. @param {App} app @param {() => void} typed */
function pathInput(app, typed) {
  const list = h("datalist", { id: freshId("paths") }), e = input("", { list: list.id, placeholder: "/path/of/a/znode" })
  let asked = ""
  e.addEventListener("input", async () => {
    typed()
    const dir = parent(e.value), text = e.value
    if (mistake(text.replace(/(.)\/$/, "$1"))) return
    asked = text
    const { children } = await app.api.get("/v1/children", dir, { query: { prefix: text === "/" ? "" : text.slice(text.lastIndexOf("/") + 1), limit: OFFERED } }).catch(() => ({ children: [] }))
    if (asked === text) fill(list, children.map((/** @type {string} */ name) => h("option", { value: join(dir, name) })))
  })
  return { e, list }
}

/** @param {App} app @param {Place} place @returns {View} */
export function compareView(app, place) {
  const { route, shell, live } = app
  const a = pathInput(app, () => {}), b = pathInput(app, () => { file.value = "" })
  const file = h("input", { type: "file", onchange: () => { if (file.files?.length) b.e.value = "" } })
  const ephemerals = check("Skip ephemerals"), counters = check("Compare sequence counters")
  const trouble = h("p", { class: "trouble", role: "alert" }), status = h("p", { role: "status" }), body = h("div"), news = h("div")
  const stop = button("Stop", () => running.abort())
  let running = new AbortController(), shownFor = ""
  let c = /** @type {Comparison | null} */ (null), list = /** @type {ReturnType<typeof differenceList> | null} */ (null)

  /** Returns the query parameters of a link to this comparison. */
  const query = () => ({ a: a.e.value, b: b.e.value, without: ephemerals.box.checked ? "ephemerals" : "", with: counters.box.checked ? "counters" : "" })

  /** @param {Event} event */
  function submit(event) {
    event.preventDefault()
    fill(trouble)
    for (const { e } of [a, b]) e.value = meant(e.value) || e.value
    try {
      must(a.e, mistake(a.e.value))
      must(b.e, !file.files?.length && (b.e.value ? mistake(b.e.value) : "Enter a second path, or choose a file."))
    } catch (err) {
      return fill(trouble, sentence(err))
    }
    const to = link("compare", "", query())
    if (file.files?.length || to === route.hash) {
      route.note(query())
      shownFor = String(route.place.query)
      void compare()
    } else route.go(to)
  }

  async function compare() {
    running.abort()
    const { signal } = (running = new AbortController()), chosen = file.files?.[0]
    const mine = (c = new Comparison(new Live(app, a.e.value), chosen ? new Exported(chosen) : new Live(app, b.e.value), { ephemerals: !ephemerals.box.checked, counters: counters.box.checked }))
    list?.close()
    list = differenceList(app, mine, told, () => { if (c === mine) void compare() })
    fill(news)
    fill(body, list.element)
    stop.hidden = false
    follow(mine)
    let last = 0
    try {
      status.textContent = "Comparing…"
      await mine.run(signal, () => {
        if (performance.now() - last < TELL_MS) return
        last = performance.now()
        status.textContent = `Comparing… ${many(total(mine), "znode")} so far.`
        list?.grow()
      })
    } catch (err) {
      if (c !== mine) return
      if (!signal.aborted) return void (fill(body, problemBox(err, compare)), status.textContent = "", stop.hidden = true)
    }
    if (c !== mine) return
    stop.hidden = true
    told()
    list.offer()
  }

  /** Shows the result of the comparison. */
  function told() {
    if (!c) return
    const n = c.counts, differ = n.added + n.removed + n.changed
    status.textContent = !c.whole ? `Stopped. Only ${many(total(c), "znode")} were compared.` : differ ? "" : `They are equal: ${many(n.same, "znode")}.`
    fill(news, differ > 0 && app.readOnly() && h("p", { class: "notice" }, "This page is read-only, so nothing can be copied."), c.unread > 0 && h("p", { class: "notice" }, `You may not read ${many(c.unread, "znode")}, or anything below. Znodes listed on one side only may exist on both.`),
      differ > HELD_MAX && h("p", { class: "notice" }, `The first ${count(HELD_MAX)} differences are listed. Compare a part of the trees to see the others.`),
      c.whole && c.old() && h("p", { class: "notice row" }, "The znodes changed since they were compared.", button("Compare again", compare)))
  }

  /** Subscribes to changes in the compared subtrees. @param {Comparison} c */
  function follow(c) {
    const paths = Object.values(c.sides).filter((s) => s.live).map((s) => s.root)
    live.want("compare", { paths, recursive: true })
    shell.curl([...paths.map((p) => curl("GET", app.api.url("/v1/tree", p, { include: "data,acl" }))), `holt diff ${[c.sides.a, c.sides.b].map((s) => quote(s.live ? s.name : "@" + s.name)).join(" ")}`])
  }

  /** @param {Place} to */
  function update({ query: q }) {
    const key = String(q)
    if (key === shownFor) return
    shownFor = key
    a.e.value = q.get("a") || ""
    b.e.value = q.get("b") || ""
    ephemerals.box.checked = q.get("without") === "ephemerals"
    counters.box.checked = q.get("with") === "counters"
    file.value = ""
    if (a.e.value && b.e.value) void compare()
    else (a.e.value ? b.e : a.e).focus()
  }
  const element = h("section", { class: "page compare" }, h("h2", null, "Compare"),
    h("form", { class: "card", onsubmit: submit }, h("div", { class: "two" }, h("div", null, field("A: path", a.e), a.list), h("div", null, field("B: path", b.e), b.list, field("Or an export file", file, "Choose a file, or drop it here."))),
      h("div", { class: "row" }, h("button", { class: "main" }, "Compare"), button("Swap A and B", () => { [a.e.value, b.e.value] = [b.e.value, a.e.value]; file.value = "" }), ephemerals.element, counters.element), trouble),
    h("div", { class: "row" }, stop, status), news, body)
  stop.hidden = true
  const quiet = live.listen((m) => {
    if (!c || m.kind === "state") return
    if (m.kind === "events") c.hear(m.zxid, m.events)
    else c.lost = true
    if (c.whole && !list?.busy()) told()
  })
  const again = () => { list?.offer(); told() }
  addEventListener("holt-readonly", again)
  queueMicrotask(() => update(place))
  return {
    element, update,
    close() {
      running.abort()
      list?.close()
      quiet()
      removeEventListener("holt-readonly", again)
      live.want("compare", null)
    },
  }
}

/** @param {Comparison} c */
const total = (c) => c.counts.added + c.counts.removed + c.counts.changed + c.counts.same
