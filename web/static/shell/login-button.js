// The login button in the header, and the view that asks for a login.

import { h } from "../widgets/dom.js"
import { page } from "../widgets/layout.js"
import { userOf, verifiedUser } from "../connection/login.js"
import { visible } from "../connection/path.js"

/** Creates the header button that shows the user and opens the login dialog. @param {App} app */
export function loginButton(app) {
  const button = h("button", { type: "button", class: "small", onclick: () => openLogin(app) })
  /** @param {string} user */
  function show(user) {
    button.textContent = visible(user) || "Sign in"
    button.title = app.api.login ? "Show your identity, or sign out" : user ? "Show your identity" : "Not signed in"
  }
  async function draw() {
    show(userOf(app.api.login))
    if (app.api.login) return
    // A proxy or the browser may add a login of its own.
    app.identified = app.api.get("/v1/whoami").then(verifiedUser, () => "")
    app.externalUser = await app.identified
    if (!app.api.login) show(app.externalUser)
  }
  addEventListener("holt-login", draw)
  draw()
  return button
}

/** Loads and opens the login dialog. @param {App} app */
export const openLogin = (app) => import("./login-dialog.js").then(({ loginDialog }) => loginDialog(app), app.shell.showError)

/** Replaces every other view while the server requires a login. @param {App} app @returns {View} */
export const signInView = (app) => ({
  element: page("This cluster requires a login", { intro: "Use your password or a token.", className: "sign-in" },
    h("p", null, h("button", { type: "button", class: "main", onclick: () => openLogin(app) }, "Sign in"))),
  update() {},
  close() {},
})
