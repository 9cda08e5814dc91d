// The list of differences between two trees, with the actions for each difference.

import { button, input, shown } from "./act.js"
import { copyOver, hindrance, other } from "./copyover.js"
import { openDialog } from "./dialog.js"
import { differenceView } from "./difference.js"
import { fill, h } from "./dom.js"
import { visible } from "./path.js"
import { asProblem } from "./problems.js"
import { count, many } from "./time.js"
import { place } from "./treediff.js"

const PAGE = 200 // rows added at a time

/** @typedef {import("./comparison.js").Comparison} Comparison */
/** @typedef {import("./comparison.js").Which} Which */
/** @typedef {import("./treediff.js").Difference} Difference */

const signs = { added: "+", removed: "−", changed: "~" }
const names = { added: "only in B", removed: "only in A", changed: "changed" }
const kinds = /** @type {Difference["change"][]} */ (["added", "removed", "changed"])
const words = /** @type {Record<string, string>} */ ({ ttl: "TTL", acl: "ACL" })

/** Returns the label of a difference: its path relative to the compared roots. @param {Difference} d */
const nameOf = (d) => d.at.slice(1) || "the znode itself"

/** Creates the list of differences.
 * @param {App} app @param {Comparison} c
 * @param {() => void} told called when the differences change
 * @param {() => void} anew repeats the whole comparison */
export function differenceList(app, c, told, anew) {
  const stop = new AbortController(), { signal } = stop
  const part = input("", { "aria-label": "Part of a path", placeholder: "Part of a path", type: "search" }), body = h("div")
  const chips = kinds.map((k) => button("", () => { kind = kind === k ? "" : k; draw() })), same = h("span", { class: "quiet" }), whole = h("span", { class: "row push" })
  const element = h("div", { hidden: true, onkeydown: move }, h("div", { class: "row", role: "group", "aria-label": "Show" }, chips, same, part, whole), body)
  let kind = /** @type {Difference["change"] | ""} */ (""), busy = false, all = rowsOf(null)
  part.addEventListener("input", draw)

  /** Creates a paginated list of all differences, or of those below top. @param {Difference | null} top */
  function rowsOf(top) {
    const list = h("ul", { class: "differences", "aria-label": top ? `Below ${visible(nameOf(top))}` : "Differences" }), more = button(`Show ${PAGE} more`, () => { most += PAGE; grow() })
    let most = PAGE, last = /** @type {{at: string, deep: boolean} | null} */ (null)
    /** Returns the index of the first difference without a row, even if earlier differences have changed. */
    function next() {
      if (!last) return top ? c.index(top.at) + 1 : 0
      const i = c.index(last.at)
      return i + (last.deep ? c.size(i, last.at) : Number(c.found[i]?.at === last.at))
    }
    function grow() {
      const text = top ? "" : part.value.toLowerCase(), end = top ? c.index(top.at) + size(top) : c.found.length
      let i = next()
      while (i < end && list.childElementCount < most) {
        const d = c.found[i], hit = (!kind || d.change === kind) && d.at.toLowerCase().includes(text), deep = hit && d.change !== "changed", n = deep ? c.size(i, d.at, d.change) : 1
        if (c.running && deep && i + n === end) break // the subtree may still grow
        if (hit) list.append(row(d, deep))
        last = { at: d.at, deep }
        i += n
      }
      more.hidden = i >= end || c.running
    }
    return { element: h("div", null, list, more), grow }
  }

  /** Counts a difference together with its descendants that exist on the same side only. @param {Difference} d */
  const size = (d) => d.change === "changed" ? 1 : c.size(c.index(d.at), d.at, d.change)

  /** @param {Difference} d @param {boolean} deep whether the row includes the descendants */
  function row(d, deep) {
    const inside = h("div", { class: "inside", hidden: true }), below = h("small"), tools = h("span", { class: "row push" })
    const fold = h("button", { type: "button", class: "fold", "aria-expanded": "false", onclick: toggle },
      h("span", { class: `sign ${d.change}`, "aria-hidden": "true" }, signs[d.change]), h("span", { class: "spoken" }, names[d.change]), " ", shown(nameOf(d)))
    const e = h("li", { onrecount: recount }, h("div", { class: "row" }, fold, d.what.length > 0 && h("small", null, d.what.map((w) => words[w] || w).join(", ")),
      (d.a || d.b)?.mode === "ephemeral" && h("span", { class: "badge ephemeral" }, "ephemeral"), below, tools), inside)
    function toggle() {
      const open = inside.hidden
      fold.setAttribute("aria-expanded", String(open))
      inside.hidden = !open
      const rest = open && deep && size(d) > 1 && rowsOf(d)
      if (rest) rest.grow()
      fill(inside, open && differenceView(c, d, signal, () => renew(d, e)), rest && rest.element)
    }
    function recount() {
      const n = deep ? size(d) - 1 : 0
      below.textContent = n ? `and ${count(n)} below` : ""
      fill(tools, actions(d, (to) => copy(d, to, e)))
    }
    recount()
    return e
  }

  /** Returns the buttons for a difference, or the reason why it cannot be copied.
   * @param {Difference} d @param {(to: Which) => void} run */
  function actions(d, run) {
    if (app.readOnly() || c.running) return []
    const to = targets(), why = to.map((w) => hindrance(c, d, w))
    const buttons = to.filter((_, i) => !why[i]).map((w) => {
      const b = button(`${d[other(w)] ? "Copy to" : "Delete in"} ${w.toUpperCase()}`, () => run(w))
      b.title = visible(place(c.sides[w].root, d.at))
      b.setAttribute("aria-label", `${b.textContent}: ${visible(nameOf(d))}`)
      return b
    })
    return buttons.length ? buttons : h("small", null, why[0])
  }
  const targets = () => /** @type {Which[]} */ (["a", "b"]).filter((w) => c.sides[w].live)

  /** Returns the differences that pass the filters, without their descendants. */
  function listed() {
    const all = [], text = part.value.toLowerCase()
    for (let i = 0; i < c.found.length;) {
      const d = c.found[i], hit = (!kind || d.change === kind) && d.at.toLowerCase().includes(text)
      if (hit) all.push(d)
      i += hit ? size(d) : 1
    }
    return all
  }

  /** Copies all listed differences after showing a summary for confirmation. @param {Which} to */
  function copyAll(to) {
    const all = listed(), why = all.map((d) => hindrance(c, d, to)), ds = all.filter((_, i) => !why[i]), stay = all.length - ds.length
    const n = (/** @type {(d: Difference) => boolean} */ are) => ds.flatMap((d) => c.branch(d)).filter(are).length, gone = n((d) => !d[other(to)])
    const does = /** @type {[number, string][]} */ ([[n((d) => !d[to] && d[other(to)]?.mode !== "ephemeral"), "created"], [n((d) => d.change === "changed"), "changed"], [gone, "deleted"]])
    const out = n((d) => !d[to] && d[other(to)]?.mode === "ephemeral")
    openDialog({ title: `Copy all listed differences to ${to.toUpperCase()}`, buttons: ds.length ? [{ label: gone ? "Copy and delete" : "Copy", kind: gone ? "danger" : "main", run }] : [],
      body: [h("p", null, "In ", shown(c.sides[to].root), ds.length ? ":" : " nothing would change."), h("ul", null, does.map(([k, what]) => k > 0 && h("li", null, `${many(k, "znode")} ${what}`))),
        out > 0 && h("p", { class: "notice" }, `${many(out, "ephemeral")} left out: they belong to their sessions.`), stay > 0 && h("p", { class: "notice" }, `${many(stay, "difference")} left as ${stay > 1 ? "they are" : "it is"}. ${[...new Set(why.filter(Boolean))].join(" ")}`)] })
    async function run() {
      try {
        if (!(await copyOver({ app, c, to, signal, undone: anew }, ds))) app.shell.toast("Some of them changed since they were compared, so nothing was done. The list shows how they differ now.", { kind: "bad" })
      } catch (err) {
        if (asProblem(err).code === "not_here") throw err
        app.shell.problem(err)
      }
      anew()
    }
  }

  /** Copies one difference. Asks for confirmation if that deletes a subtree.
   * @param {Difference} d @param {Which} to
   * @param {HTMLElement} e the row */
  function copy(d, to, e) {
    const n = size(d), path = place(c.sides[to].root, d.at)
    if (d[other(to)] || n === 1) return void run()
    openDialog({ title: "Delete a branch", body: [h("p", null, shown(path), ` and ${many(n - 1, "znode")} below.`)], buttons: [{ label: "Delete", kind: "danger", run }] })
    async function run() {
      if (busy) return
      busy = true
      e.ariaBusy = "true"
      try {
        const undone = () => c.again(d, signal).then(draw, app.shell.problem)
        if (!(await copyOver({ app, c, to, signal, undone }, [d]))) app.shell.toast(`${visible(path)} changed since it was compared, so nothing was done. The list shows how it differs now.`, { kind: "bad" })
      } catch (err) {
        if (!signal.aborted) app.shell.problem(err)
      }
      await c.again(d, signal).catch(() => {}) // if the refresh fails, the row stays as it was
      busy = false
      e.ariaBusy = null
      replace(d, e)
    }
  }

  /** Refreshes one difference. @param {Difference} d @param {HTMLElement} e */
  const renew = (d, e) => c.again(d, signal).then(() => replace(d, e), app.shell.problem)

  /** Replaces a row with the current differences at its path. @param {Difference} d @param {HTMLElement} e */
  function replace(d, e) {
    if (!e.isConnected) return
    const rows = /** @type {HTMLElement[]} */ ([]), above = e.parentElement?.closest("li"), i = c.index(d.at), end = i + (d.change === "changed" ? Number(c.found[i]?.at === d.at) : c.size(i, d.at))
    for (let k = i; k < end && rows.length <= PAGE; k += size(c.found[k])) rows.push(row(c.found[k], c.found[k].change !== "changed"))
    if (rows.length > PAGE) return draw()
    const near = rows[0] || e.nextElementSibling || e.previousElementSibling || above, held = e.contains(document.activeElement) || document.activeElement === document.body
    e.replaceWith(...rows)
    if (held) /** @type {HTMLElement} */ (near?.querySelector(".fold") || part).focus()
    for (let p = above; p; p = p.parentElement?.closest("li")) p.dispatchEvent(new Event("recount"))
    heads()
    told()
  }

  /** Moves the focus between rows with the arrow keys. @param {KeyboardEvent} e */
  function move(e) {
    const folds = /** @type {HTMLElement[]} */ ([...element.querySelectorAll(".fold")]), at = folds.indexOf(/** @type {any} */ (e.target))
    const to = at < 0 ? undefined : { ArrowDown: at + 1, ArrowUp: at - 1, Home: 0, End: folds.length - 1 }[e.key]
    if (to === undefined || !folds[to]) return
    e.preventDefault()
    folds[to].focus()
  }

  /** Updates the counts above the list. */
  function heads() {
    kinds.forEach((k, i) => {
      fill(chips[i], h("span", { class: `sign ${k}`, "aria-hidden": "true" }, signs[k]), ` ${count(c.counts[k])} ${names[k]}`)
      chips[i].setAttribute("aria-pressed", String(kind === k))
    })
    same.textContent = `${count(c.counts.same)} the same`
    element.hidden = !c.found.length && !c.settled.size
    if (!whole.contains(document.activeElement)) fill(whole, !app.readOnly() && !c.running && c.found.length > 1 && targets().map((w) => button(`Copy all to ${w.toUpperCase()}…`, () => copyAll(w))))
  }
  function grow() {
    all.grow()
    heads()
  }
  /** Updates the buttons of all rows. */
  function offer() {
    for (const e of body.querySelectorAll("li")) e.dispatchEvent(new Event("recount"))
    grow()
  }
  function draw() {
    all = rowsOf(null)
    grow()
    fill(body, all.element)
  }
  draw()
  return { element, grow, offer, busy: () => busy, close: () => stop.abort() }
}
