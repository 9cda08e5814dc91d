// The UI's own session. It is opened on demand and closed when the user leaves the page or signs out.

import { newIdempotencyKey } from "./api.js"
import { button } from "../widgets/helpers.js"
import { h } from "../widgets/dom.js"
import { openDialog } from "../widgets/dialog.js"
import { loginHeaders } from "./login.js"
import { Problem } from "./problems.js"
import { link } from "../shell/route.js"

// Timers in a background tab may fire only once a minute. A tab that is closed ends its session immediately.
const TIMEOUT = "150s"
// The delay in ms after a failed keepalive.
const RETRY_MS = 2000

/** @type {WeakMap<App, ReturnType<typeof make>>} */
const all = new WeakMap()

/** Returns the UI's session. @param {App} app */
export function pageSession(app) {
  const s = all.get(app) || make(app)
  all.set(app, s)
  return s
}

/** @param {App} app */
function make(app) {
  // id is the secret token, which is stored nowhere else, and owner is the public name. Both are "" without a session.
  const s = { id: "", owner: "", open }
  const chip = button("", show)
  const url = (tail = "", id = s.id) => app.api.url(`/v1/sessions/${id}${tail}`)
  let timer = 0
  let opening = /** @type {Promise<void> | null} */ (null)

  /** Returns the session ID, opening a new session if there is none or it has expired. @param {Action} action */
  async function open(action) {
    if (s.id) await renew()
    if (!s.id) await (opening ||= start(action).finally(() => { opening = null }))
    return s.id
  }
  /** @param {Action} action */
  async function start(action) {
    const sessions = app.api.url("/v1/sessions", undefined, { timeout: TIMEOUT })
    const response = await app.api.write("POST", sessions, { action })
    const { id, owner, timeout_ms } = await response.json()
    Object.assign(s, { id, owner })
    app.shell.tools.append(chip)
    scheduleKeepalive(timeout_ms / 3)
  }
  /** Schedules the next keepalive. @param {number} ms */
  function scheduleKeepalive(ms, suffix = "") {
    chip.textContent = `Session ${s.owner}${suffix}`
    clearTimeout(timer)
    timer = window.setTimeout(renew, ms)
  }
  async function renew() {
    const id = s.id
    try {
      const lease = await (await app.api.request("POST", url("/keepalive"))).json()
      if (id === s.id) scheduleKeepalive(lease.next_keepalive_ms)
    } catch (err) {
      if (id !== s.id) return
      if (err instanceof Problem && err.code === "session_expired") ended(err.detail)
      else scheduleKeepalive(RETRY_MS, ": not renewed")
    }
  }
  /** @param {string} reason "" if the user closed the session */
  function ended(reason) {
    if (reason) app.shell.toast(`This page's session ${s.owner} has ended, and its ephemeral znodes are gone. ${reason}`, { kind: "bad", ms: 60000 })
    clearTimeout(timer)
    s.id = s.owner = ""
    chip.remove()
  }
  function show() {
    const { id, owner } = s
    /** @param {Action} action */
    async function close(action) {
      await app.api.write("DELETE", url("", id), { action })
      if (id === s.id) ended("") // another session may have been opened since
    }
    const d = openDialog({
      title: `Session ${owner}`, buttons: app.readOnly() ? [] : [{ label: "Close the session", kind: "danger", run: close }],
      body: [h("p", null, "Closing or reloading the page ends it and deletes its ephemeral znodes. ", h("a", { href: link("sessions", owner), onclick: () => d.close() }, "Show the session"))],
    })
  }
  /** Closes the session without waiting. If the request is lost, the session expires. @param {string} reason */
  function leave(reason) {
    if (!s.id) return
    fetch(url(), { method: "DELETE", keepalive: true, headers: { ...loginHeaders(app.api.login), "Idempotency-Key": newIdempotencyKey() } }).catch(() => {})
    ended(reason)
  }
  addEventListener("pagehide", () => leave("You left the page."))
  addEventListener("holt-user-left", () => leave(""))
  return s
}
