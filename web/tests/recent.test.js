import test from "node:test"
import assert from "node:assert/strict"
import { basicAuth } from "../static/connection/login.js"
import { bookmarks, recent, remember, toggleBookmark } from "../static/shell/recent.js"
import { settings } from "../static/shell/settings.js"

const newApp = () => ({ api: { login: "" }, settings: settings(), shell: { toast() {} } })

test("recent paths and bookmarks belong to a user, however that user signs in", async () => {
  const app = newApp()
  app.api.login = basicAuth("ann", "password")
  await remember(app, "/seen")
  toggleBookmark(app, "/marked")
  for (const login of [basicAuth("bob", "password"), ""]) {
    app.api.login = login
    assert.deepEqual([recent(app), bookmarks(app)], [[], []],
      `${login ? "bob" : "an anonymous user"} sees the recent paths or bookmarks of ann`)
  }
  app.externalUser = "ann"
  assert.deepEqual([recent(app), bookmarks(app)], [["/seen"], ["/marked"]])
})

// An earlier release stored one list of bookmarks for all users. Anonymous users see it until a signed-in user takes it
// over.
test("the bookmarks of an earlier release pass to the first signed-in user", () => {
  const app = newApp()
  app.settings.set("bookmarks", '["/old"]')
  const lists = ["", "ann", "bob", "", "ann"].map((user) => bookmarks({ ...app, externalUser: user }).join())
  assert.deepEqual(lists, ["/old", "/old", "", "", "/old"])
})

test("a user with only a certificate sees the bookmarks that are stored without a user name", () => {
  const app = { ...newApp(), externalUser: "CN=ann", live: { usesCertificate: true } }
  app.settings.set("bookmarks:", '["/marked"]')
  assert.deepEqual(bookmarks(app), ["/marked"])
})
