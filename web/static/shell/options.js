// The menu in the header, with the controls that are rarely used.

import { menuButton } from "../widgets/menu.js"

const schemes = { "": "Automatic colours", light: "Light colours", dark: "Dark colours" }

/** Creates the menu's button, and applies the chosen colour scheme. @param {App} app @param {() => void} showKeys */
export function optionsMenu(app, showKeys) {
  const { live, settings } = app
  /** @param {string} scheme */
  function chooseScheme(scheme) {
    settings.set("scheme", scheme)
    document.documentElement.dataset.scheme = scheme
  }
  function toggleReadOnly() {
    if (app.config.read_only) return void app.shell.toast("This server's web UI is always read-only.")
    settings.set("read_only", app.readOnly() ? "" : "yes")
    dispatchEvent(new Event("holt-readonly"))
  }
  document.documentElement.dataset.scheme = settings.get("scheme")
  return menuButton("options", "Options", () => [
    { label: "Pause updates", checked: live.paused, run: () => (live.paused ? live.resume() : live.pause()) },
    { label: "Read-only", checked: app.readOnly(), run: toggleReadOnly },
    ...Object.entries(schemes).map(([scheme, label]) => ({ label, startsGroup: !scheme, checked: settings.get("scheme") === scheme, run: () => chooseScheme(scheme) })),
    { label: "Keys and help", startsGroup: true, run: showKeys },
  ])
}
