// Who is signed in, in this tab and until it is closed.

import { h } from "./dom.js"
import { visible } from "./path.js"
import { prefix } from "./settings.js"

/** basic is the header of a user with a password. @param {string} user @param {string} password */
export const basic = (user, password) => "Basic " + btoa(String.fromCharCode(...new TextEncoder().encode(`${user}:${password}`)))

/** userOf is the user of such a header, or "". @param {string} login */
export function userOf(login) {
  const bytes = Uint8Array.from(atob(login.replace("Basic ", "")), (c) => c.charCodeAt(0))
  return new TextDecoder().decode(bytes).replace(/:.*/s, "")
}

/** kept is who was signed in before the page was loaded again. */
export function kept() {
  try {
    return sessionStorage.getItem(prefix() + "login") || ""
  } catch {
    return ""
  }
}

/** signIn makes the page somebody's, or with "" nobody's: what is shown is read again. @param {App} app @param {string} login */
export function signIn(app, login) {
  app.api.login = login
  try {
    if (login) sessionStorage.setItem(prefix() + "login", login)
    else sessionStorage.removeItem(prefix() + "login")
  } catch {
    // Full or forbidden: it lasts as long as the page.
  }
  app.live.anew()
  dispatchEvent(new Event("holt-login"))
}

/** loginButton says who one is; it leads to signing in and out. @param {App} app */
export function loginButton(app) {
  const button = h("button", { type: "button", class: "small", onclick: () => askLogin(app) })
  const draw = () => {
    button.textContent = visible(userOf(app.api.login)) || "Sign in"
    button.title = app.api.login ? "Show your identity, or sign out" : "Not signed in"
  }
  addEventListener("holt-login", draw)
  draw()
  return button
}

/** askLogin asks who one is. @param {App} app */
export const askLogin = (app) => import("./signin.js").then(({ loginDialog }) => loginDialog(app), app.shell.problem)
