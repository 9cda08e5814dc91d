// The status indicator in the header, with the Pause and Read-only buttons, and the notice that every view shows while
// the cluster is degraded.

import { h, fill } from "./dom.js"
import { link } from "./route.js"
import { count, plural } from "./format.js"

const clock = new Intl.DateTimeFormat(undefined, { timeStyle: "medium" })

/** @param {LiveState} s */
const healthWord = (s) => (s.severity === "critical" ? "Critical" : "Degraded")

/** Describes the state of the live updates. @param {LiveState} s @param {boolean} paused @param {number} waiting */
export function statusText(s, paused, waiting) {
  const word = {
    connecting: "Connecting", live: `${s.degraded ? `${healthWord(s)} · ` : ""}Live${s.partial ? " (partial)" : ""} · zxid ${count(s.zxid)}`, resuming: "Reconnecting",
    reset: "Reloading the tree", no_leader: "No leader: read-only", offline: `Offline: as of ${clock.format(s.lastResponseAt)}`, signed_out: "Signed out",
  }[s.name]
  return paused ? `Paused: ${plural(waiting, "change")} waiting${s.name !== "live" ? `. ${word}` : s.degraded ? `. ${healthWord(s)}` : ""}` : word
}

/** @param {App} app @param {HTMLElement} container */
export function statusIndicator(app, container) {
  const { live, settings, shell } = app
  const text = h("span", null)
  const indicator = h("span", { class: "light" }, h("span", { class: "dot", "aria-hidden": "true" }), text)
  const pause = h("button", { type: "button", class: "small", onclick: () => (live.paused ? live.resume() : live.pause()) })
  const readOnlyButton = h("button", { type: "button", class: "small switch", title: app.config.read_only ? "This server's page is read-only." : "Hides all controls that make changes",
    "aria-disabled": app.config.read_only, onclick: toggle }, "Read-only")
  function toggle() {
    if (app.config.read_only) return
    settings.set("read_only", app.readOnly() ? "" : "yes")
    readOnlyButton.setAttribute("aria-pressed", String(app.readOnly()))
    dispatchEvent(new Event("holt-readonly"))
  }
  const health = h("span"), severity = h("strong")
  const notice = h("p", { class: "notice degraded", hidden: true }, severity, health, " ", h("a", { href: link("cluster") }, "Show the overview"))
  let frame = 0
  let announced = ""
  function draw() {
    frame = 0
    const s = live.state
    const name = live.paused ? "paused" : s.name === "live" && s.degraded ? "degraded" : s.name
    notice.hidden = !s.degraded || !["live", "reset", "no_leader"].includes(s.name) // otherwise the report is out of date
    document.body.dataset.severity = notice.hidden ? "" : s.severity
    severity.textContent = `${healthWord(s)}: `
    health.textContent = s.degraded
    fill(text, statusText(s, live.paused, live.waiting))
    indicator.dataset.state = name
    indicator.title = `${text.textContent}. Member ${app.config.member}, ${s.leader === "?" ? "leader not known yet" : s.leader ? `leader ${s.leader}` : "no leader"}.` +
      (s.partial ? " Too many znodes are expanded to keep all of them up to date. Collapse some of them." : "")
    if (s.name === "live" && !live.paused) delete document.body.dataset.stale
    else document.body.dataset.stale = "yes"
    fill(pause, live.paused ? "Resume" : "Pause")
    const news = name === "degraded" ? s.severity : name
    if (announced && announced !== news) shell.announce(name === "degraded" ? `${healthWord(s)}: ${s.degraded}` : text.textContent || "")
    announced = news
  }
  live.listen(() => { frame ||= requestAnimationFrame(draw) })
  readOnlyButton.setAttribute("aria-pressed", String(app.readOnly()))
  shell.notices.prepend(notice)
  container.append(indicator, pause, readOnlyButton)
  draw()
}
