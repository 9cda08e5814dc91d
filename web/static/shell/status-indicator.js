// The status indicator in the header, and the notice that every view shows while the cluster has a problem.

import { h, fill } from "../widgets/dom.js"
import { link } from "./route.js"
import { plural, timeOfDay } from "../widgets/format.js"
import { outdatePolled } from "../widgets/poll.js"

/** @param {LiveState} s */
const healthWord = (s) => ({ "": "", risk: "Warning", warning: "Degraded", critical: "Critical" })[s.severity]

/** @param {LiveState} s */
const isFailing = (s) => s.severity === "warning" || s.severity === "critical"

/** @param {LiveState} s */
function leaderText({ name, leader }) {
  if (leader === "?" || name === "offline" || name === "resuming") return "leader not known"
  return leader ? `leader ${leader}` : "no leader"
}

/** Describes the state of the live updates. @param {LiveState} s @param {boolean} paused @param {number} waiting */
export function statusText(s, paused, waiting) {
  const word = {
    connecting: s.awaitsData ? "Awaiting data" : "Connecting",
    live: `${isFailing(s) ? `${healthWord(s)} · ` : ""}Live${s.partial ? " (partial)" : ""}`, resuming: "Reconnecting",
    reset: "Reloading the tree", no_leader: "No leader: read-only", offline: `Offline: as of ${timeOfDay(s.lastResponseAt)}`, signed_out: "Signed out",
    proxy_login: "Signed out at the proxy",
  }[s.name]
  return paused ? `Paused: ${plural(waiting, "change")} waiting${s.name !== "live" ? `. ${word}` : isFailing(s) ? `. ${healthWord(s)}` : ""}` : word
}

/** @param {App} app @param {HTMLElement} container */
export function statusIndicator(app, container) {
  const { live, shell } = app
  const text = h("span", null)
  const indicator = h("span", { class: "light" }, h("span", { class: "dot", "aria-hidden": "true" }), text)
  // This button is visible only while the updates are paused.
  const resume = h("button", { type: "button", class: "small resume", onclick: () => live.resume() }, "Resume")
  const health = h("span"), severity = h("strong")
  const notice = h("p", { class: "notice degraded", hidden: true }, severity, health, " ", h("a", { href: link("cluster") }, "Show the overview"))
  // A new tab passes through the proxy's login, and this one keeps its unsaved text.
  const proxyNotice = h("p", { class: "notice", hidden: true }, "A proxy redirects or rejects this page's requests, so your login there has probably expired. ",
    h("a", { href: location.pathname, target: "_blank" }, "Sign in again in a new tab"), ", and this page will continue.")
  let frame = 0
  let announced = ""
  function draw() {
    frame = 0
    const s = live.state
    const name = live.paused ? "paused" : s.name === "live" && isFailing(s) ? "degraded" : s.name
    notice.hidden = !s.degraded || !["live", "reset", "no_leader"].includes(s.name) // otherwise the report is out of date
    proxyNotice.hidden = s.name !== "proxy_login"
    document.body.dataset.severity = notice.hidden ? "" : s.severity
    severity.textContent = `${healthWord(s)}: `
    health.textContent = s.degraded
    fill(text, statusText(s, live.paused, live.waiting))
    indicator.dataset.state = name
    indicator.title = `${text.textContent}. Member ${app.config.member}, zxid ${s.zxid}, ${leaderText(s)}.` +
      (s.partial ? " Too many znodes are expanded to keep all of them up to date. Collapse some of them." : "")
    if (s.name === "live" && !live.paused) delete document.body.dataset.stale
    else document.body.dataset.stale = "yes"
    const news = name === "degraded" ? s.severity : name
    if (s.name === "offline") outdatePolled()
    if (announced && announced !== news) shell.announce(name === "degraded" ? `${healthWord(s)}: ${s.degraded}` : text.textContent || "")
    announced = news
  }
  live.listen(() => { frame ||= requestAnimationFrame(draw) })
  shell.notices.prepend(proxyNotice, notice)
  container.append(indicator, resume)
  draw()
}
