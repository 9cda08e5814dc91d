// The login button in the header.

import { h } from "../widgets/dom.js"
import { userOf } from "../connection/login.js"
import { visible } from "../connection/path.js"

/** Creates the header button that shows the user and opens the login dialog. @param {App} app */
export function loginButton(app) {
  const button = h("button", { type: "button", class: "small", onclick: () => openLogin(app) })
  const draw = () => {
    button.textContent = visible(userOf(app.api.login)) || "Sign in"
    button.title = app.api.login ? "Show your identity, or sign out" : "Not signed in"
  }
  addEventListener("holt-login", draw)
  draw()
  return button
}

/** Loads and opens the login dialog. @param {App} app */
export const openLogin = (app) => import("./login-dialog.js").then(({ loginDialog }) => loginDialog(app), app.shell.showError)
