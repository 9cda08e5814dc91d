// The tour that is shown on an empty tree. Each step is done with a button or with a curl command, and is ticked off
// when the UI receives its event.

import { createDialog } from "./actions/create.js"
import { curl, curlInSession, SESSION_REMARK } from "../connection/curl.js"
import { fill, h } from "../widgets/dom.js"
import { actWithToast } from "../widgets/plan.js"
import { pageSession } from "../connection/page-session.js"
import { asProblem } from "../connection/problems.js"

const PATH = "/hello"
const ALIVE = "/hello-alive"
const ANY_VERSION = { "If-Match": "*" } // A member can be configured to reject changes without this header.

/** A step: its instructions and button label, the event that completes it, and the request that performs it.
 * @typedef {[text: string, button: string, sees: ZnodeEvent["type"], path: string, method: string, headers: Record<string, string>, data?: string]} Step
 * @type {Step[]} */
const steps = [
  [`A znode has a path, data and children. Create one at ${PATH}.`, "Create", "NodeCreated", PATH, "POST", {}, "Hello"],
  ["Change its data, here or from a terminal. Its row in the tree says “changed” at once.",
    "Change", "NodeDataChanged", PATH, "PUT", ANY_VERSION, "Hello again"],
  ["An ephemeral znode lives as long as a session. Programs use one to show that they are running. " +
    "The button uses the session of this page, which ends when you close it.",
    "Create an ephemeral", "NodeCreated", ALIVE, "POST", {}, "here"],
  [`Delete ${PATH}.`, "Delete", "NodeDeleted", PATH, "DELETE", ANY_VERSION],
]

/** Creates the tour. @param {App} app @param {() => void} leave */
export function createTour(app, leave) {
  let current = 0
  const unseen = new Set() // steps that were completed without their event being seen
  const { api, shell } = app
  const list = h("ol", { class: "steps" }), title = h("h2")
  const element = h("section", { class: "tour", "aria-label": "First steps" }, title, h("p", null, "Four steps show what holt is for. Use the buttons, or run the commands."), list,
    h("div", { class: "row" }, h("button", { type: "button", onclick: () => createDialog(app, "/") }, "Create child"), h("button", { type: "button", onclick: leave }, "Close the tour")))
  /** @param {Step} s */
  const url = ([, , , path]) => api.url("/v1/znodes", path, path === ALIVE ? { mode: "ephemeral" } : {})
  /** @param {Action} action @param {Step} s */
  async function run(action, s) {
    const [, , , path, method, , body] = s
    try {
      /** @type {Record<string, string>} */
      const headers = {}
      if (path === ALIVE) headers["Holt-Session"] = await pageSession(app).open(action)
      if (method !== "POST") headers["If-Match"] = (await api.request("HEAD", url(s))).etag
      await api.write(method, url(s), { action, body, headers })
    } catch (err) {
      const { code } = asProblem(err)
      if (steps[current] !== s || (code !== "node_exists" && (code !== "no_node" || method !== "DELETE"))) throw err
      // The step is already done. Its event was lost in a reset, or is queued while updates are paused.
      unseen.add(current++)
      draw()
    }
  }
  /** Returns the button and the command that perform a step. @param {Step} step */
  function controls(step) {
    const [, label, , path, method, headers, data] = step
    const command = curl(method, url(step), { headers, data })
    const onclick = () => actWithToast(app, (action) => run(action, step))
    return [
      h("button", { type: "button", class: "main", onclick }, label),
      h("pre", { tabindex: 0, "aria-label": "With curl" }, path === ALIVE ? curlInSession(api, command) : command),
      path === ALIVE && h("p", { class: "quiet" }, SESSION_REMARK),
    ]
  }
  function draw() {
    const items = steps.map((step, i) => h("li", { "aria-current": i === current && "step" },
      h("p", null, step[0]),
      i < current && h("p", { class: "good" }, unseen.has(i) ? "✓ Done." : "✓ Seen live."),
      i === current && controls(step)))
    const isFinished = current === steps.length
    fill(title, current ? "First steps" : "The tree is empty")
    fill(list, items, isFinished && h("li", null, "That is all. Ctrl+K goes to any path, and ? shows the keys."))
  }
  function close() {
    stop()
    app.live.subscribe("first steps", null)
    removeEventListener("holt-login", draw)
  }
  addEventListener("holt-login", draw) // The commands name the user.
  app.live.subscribe("first steps", { paths: [PATH, ALIVE] })
  const stop = app.live.listen((m) => {
    if (m.kind !== "events") return
    const was = current
    const focus = list.contains(document.activeElement)
    for (const e of m.events) if (e.type === steps[current]?.[2] && e.path === steps[current][3]) current++
    if (current === was) return
    shell.announce(`Step ${current} is done.`)
    draw()
    if (focus) element.querySelector("button")?.focus()
  })
  draw()
  return { element, close }
}
