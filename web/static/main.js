// The entry point of the web UI. It wires the parts together and shows the view that the URL names.

import { Api } from "./api.js"
import { settings as makeSettings } from "./settings.js"
import { Router, link } from "./route.js"
import { makeShell } from "./shell.js"
import { asProblem, notLoaded, problemBox } from "./problems.js"
import { fill, h } from "./dom.js"
import { serverUrl, visible } from "./path.js"
import { Live } from "./live.js"
import { Store } from "./store.js"
import { stateLight } from "./statelight.js"
import { kept, loginButton } from "./login.js"
import { openPalette } from "./palette.js"
import { makeSelection } from "./rows.js"
import { treeView } from "./treeview.js"
import { elsewhere, sameView } from "./elsewhere.js"

/** The views that are loaded on demand. */
const sections = {
  sessions: async () => (await import("./sessions.js")).sessionsView, watches: async () => (await import("./watches.js")).watchesView,
  events: async () => (await import("./events.js")).eventsView, cluster: async () => (await import("./cluster.js")).clusterView,
  compare: async () => (await import("./compareview.js")).compareView,
}
const others = [...Object.values(sections), () => import("./signin.js"), () => import("./access.js"), () => import("./lock.js")]
const titles = { tree: "", sessions: "Sessions", watches: "Watches", events: "Events", cluster: "Cluster", compare: "Compare" }

const AGAIN = 3000 // ms before a failed start is retried
const AWAY = 20000 // ms for which a failover is announced
const DOWNLOAD = 300000 // the timeout of a download in ms
const REST = 1500 // ms until the remaining modules are preloaded, so that they are available if the server fails

/** @param {unknown} err @param {() => void} again */
const notStarted = (err, again) => fill(document.body, h("main", { class: "still" }, h("h1", null, "holt"), problemBox(err, again)))

/** Fetches the configuration. Shows the error and retries until it succeeds.
 * @param {Api} api @returns {Promise<Config>} */
async function configuration(api) {
  let said = "", wake = () => {}
  for (;;) {
    try {
      return await api.get("/ui/config.json")
    } catch (err) {
      const { code } = asProblem(err)
      if (code !== said) notStarted(err, () => wake())
      said = code
      await new Promise((go) => {
        wake = () => go(null)
        setTimeout(wake, AGAIN)
      })
    }
  }
}

/** Wraps a view whose module is still loading.
 * @param {App} app @param {Promise<(app: App, place: Place) => View>} module @returns {View} */
function later(app, module) {
  let view = /** @type {View | null} */ (null), closed = false
  const element = h("section", null)
  module.then((make) => { if (!closed) element.replaceWith((view = make(app, app.route.place)).element) }, () => fill(element, notLoaded()))
    .catch((err) => fill(element, problemBox(err, () => location.reload())))
  return { element, update: (to) => view?.update(to), close() { closed = true; view?.close() } }
}

async function start() {
  const api = new Api()
  api.login = kept()
  const settings = makeSettings()
  const config = await configuration(api)
  config.banner = visible(config.banner)
  const shell = makeShell(config, settings)
  const live = new Live(api, undefined, config.version)
  const app = /** @type {App} */ ({
    config, api, settings, shell, live, route: new Router(), store: new Store(api, live), selection: makeSelection(),
    guards: new Set(), readOnly: () => config.read_only || settings.get("read_only") === "yes",
  })
  api.readOnly = app.readOnly
  app.route.loss = () => [...app.guards].map((g) => g()).find(Boolean) || ""
  addEventListener("beforeunload", (e) => {
    if (app.route.loss()) e.preventDefault()
  })
  // Otherwise the browser would navigate to a file that is dropped outside a file input.
  for (const kind of ["dragover", "drop"]) {
    addEventListener(kind, (e) => { if (/** @type {DragEvent} */ (e).dataTransfer?.types.includes("Files") && !/** @type {any} */ (e.target).closest?.("[type=file]")) e.preventDefault() })
  }
  live.moved = (name) => {
    shell.toast(visible(`Member ${config.member} does not answer. Switched to ${name}.`), { ms: AWAY })
    shell.member(visible(name))
    app.route.moved(app.route.place)
  }
  stateLight(app, shell.tools)
  shell.tools.append(loginButton(app))
  shell.footer.prepend(elsewhere(app))
  addEventListener("holt-reload", () => (api.server === serverUrl() ? location.reload() : location.assign(sameView(api.server))))
  addEventListener("click", (e) => download(app, e))

  /** @type {View | null} */
  let view = null
  let section = ""
  app.route.moved = (place) => {
    try {
      if (section !== place.section) {
        view?.close()
        view = null
        section = place.section
        shell.at(section)
        shell.curl([])
      }
      if (view) view.update(place)
      else fill(shell.main, (view = place.section === "tree" ? treeView(app, place) : later(app, sections[place.section]())).element)
    } catch (err) {
      section = ""
      fill(shell.main, problemBox(err, () => location.reload()))
    }
    document.title = [titles[place.section] || visible(place.path || "/"), config.banner, `holt ${config.member}`].filter(Boolean).join(" · ")
  }
  app.route.moved(app.route.place)
  listenToKeys(app, shell)
  setTimeout(loadRest, REST, app)
}

/** Preloads the remaining modules. It waits until the server responds, because browsers never retry a failed module.
 * @param {App} app */
function loadRest(app) {
  if (!["live", "no_leader"].includes(app.live.state.name)) return void setTimeout(loadRest, REST, app)
  performance.mark("rest")
  Promise.all(others.map((get) => get())).then(() => performance.mark("whole"), () => {})
}

/** Downloads a link through the API client when the browser would otherwise send an anonymous request, or send it to a
 * member that has failed.
 * @param {App} app @param {MouseEvent} e */
async function download(app, e) {
  const a = /** @type {HTMLAnchorElement | null} */ (/** @type {Element} */ (e.target).closest("a[download]"))
  if (!a || !a.href.includes("/v1/") || (!app.api.login && !app.api.past.length)) return
  e.preventDefault()
  try {
    const answer = await app.api.ask("GET", a.href, { timeout: DOWNLOAD })
    const url = URL.createObjectURL(new Blob([await answer.bytes()], { type: "application/octet-stream" }))
    h("a", { href: url, download: a.download }).click()
    setTimeout(() => URL.revokeObjectURL(url), DOWNLOAD)
  } catch (err) {
    app.shell.problem(err)
  }
}

/** Installs the global keyboard shortcuts. Except for Ctrl+K, they are inactive in text fields and dialogs.
 * @param {App} app @param {{help(): void}} shell */
function listenToKeys(app, shell) {
  let g = -Infinity // when g was pressed
  addEventListener("keydown", (e) => {
    if ((e.ctrlKey || e.metaKey) && e.key.toLowerCase() === "k") {
      e.preventDefault()
      openPalette(app)
      return
    }
    const target = /** @type {HTMLElement} */ (e.target)
    if (e.ctrlKey || e.metaKey || e.altKey || target.closest("input, textarea, select, dialog, [contenteditable]")) return
    if (e.timeStamp - g < 1500) { // event timestamps are unaffected by a busy main thread
      const to = /** @type {Record<string, Place["section"]>} */ ({ t: "tree", s: "sessions", w: "watches", e: "events", c: "cluster" })[e.key]
      g = -Infinity
      if (to) {
        e.preventDefault()
        e.stopImmediatePropagation()
        app.route.go(link(to, to === "tree" ? "/" : ""))
      }
    } else if (e.key === "g" && !target.closest("[role=tree]")) g = e.timeStamp
    else if (e.key === "?") shell.help()
    else if (e.key === "p" && !target.closest("[role=tree]")) app.live.paused ? app.live.resume() : app.live.pause()
  }, true)
}

start().catch((err) => notStarted(err, () => location.reload()))
