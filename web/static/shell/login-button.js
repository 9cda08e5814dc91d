// The login button in the header, and the view that asks for a login.

import { fill, h } from "../widgets/dom.js"
import { page } from "../widgets/layout.js"
import { certificateSubject, userOf, verifiedUser } from "../connection/login.js"
import { visible } from "../connection/path.js"

/** Creates the header button that shows the user and opens the login dialog. @param {App} app */
export function loginButton(app) {
  const button = h("button", { type: "button", class: "small", onclick: () => openLogin(app) })
  /** @param {string} user */
  function show(user) {
    button.textContent = visible(user) || "Sign in"
    button.title = app.api.login ? "Show your identity, or sign out" : user ? "Show your identity" : "Not signed in"
  }
  /** Returns the name under which the server knows a page that sends no login. */
  async function identify() {
    const caller = /** @type {WhoAmI} */ (await app.api.get("/v1/whoami"))
    const user = verifiedUser(caller), subject = certificateSubject(caller)
    app.live.usesCertificate = !app.api.login && !user && subject !== ""
    return user || subject
  }
  async function draw() {
    const { login } = app.api
    show(userOf(login))
    if (login) {
      app.live.usesCertificate = false
      const isVerified = await app.api.get("/v1/whoami").then(verifiedUser, () => true)
      if (!isVerified && login === app.api.login) button.append(h("small", null, " (unverified)"))
      return
    }
    // A proxy or the browser may add a login of its own.
    app.identified = identify().catch(() => "")
    app.externalUser = await app.identified
    if (!app.api.login) show(app.externalUser)
  }
  addEventListener("holt-login", draw)
  draw()
  return button
}

/** Loads and opens the login dialog. @param {App} app */
export const openLogin = (app) => import("./login-dialog.js").then(({ loginDialog }) => loginDialog(app), app.shell.showError)

/** Replaces every other view while the server requires a login, or rejects one that the page did not send. @param {App} app @returns {View} */
export function signInView(app) {
  const signIn = h("p", null, h("button", { type: "button", class: "main", onclick: () => openLogin(app) }, "Sign in"))
  const element = h("div")
  let shown = /** @type {string | null} */ (null)
  function update() {
    const error = app.foreignLoginError || ""
    if (error === shown) return
    shown = error
    fill(element, error
      ? page("A login from a proxy was rejected", { intro: "This page sent no login, so a proxy or the browser added one.", className: "sign-in" },
        h("p", null, `The server says: ${visible(error)}.`),
        h("p", null, "If the login has expired, sign in to the proxy again. If it is not meant for holt, make the proxy remove the Authorization header."), signIn)
      : page("This cluster requires a login", { intro: "Use your password or a token.", className: "sign-in" }, signIn))
  }
  update()
  return { element, update, close() {} }
}
