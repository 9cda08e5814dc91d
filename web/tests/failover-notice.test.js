import test from "node:test"
import assert from "node:assert/strict"
import { failoverNotice } from "../static/shell/failover-notice.js"
import { page } from "./fake-app.js"

/** Returns the text of the notice on a page that was loaded from n1, uses the named member, and by default has gone offline. */
function noticeAt(t, member, live = { state: { name: "offline" } }) {
  const { app } = page(t, () => {})
  const members = [{ id: "n1", url: location.origin }, { id: "n2", url: "http://n2" }, { id: "n3", url: "http://n3" }]
  const listeners = []
  app.live = { ...live, members, listen: (fn) => listeners.push(fn) }
  app.api.server = members.find((m) => m.id === member).url
  app.config.member = member
  const notice = failoverNotice(app)
  for (const notify of listeners) notify()
  return notice.hidden ? "" : notice.textContent
}

test("a page that cannot reach its own member says so, and links to the others", (t) => {
  assert.match(noticeAt(t, "n1"), /^Member n1 is not responding\.Continue on n2Continue on n3/)
})

test("after a failover, the page does not blame a member that may only reject its origin, and links to it", (t) => {
  const text = noticeAt(t, "n2")
  assert.doesNotMatch(text, /not responding/)
  assert.match(text, /has been removed.*Continue on n2/)
})

for (const withholdsCertificate of [true, false]) {
  test(`without a leader, a page that ${withholdsCertificate ? "would lose its certificate has" : "can fail over has no"} links to the others`, (t) => {
    const text = noticeAt(t, "n1", { state: { name: "no_leader" }, withholdsCertificate })
    assert.match(text, withholdsCertificate ? /^Member n1 has no leader.*Continue on n2Continue on n3/ : /^$/)
  })
}

test("the page offers no member that it has found silent", (t) => {
  for (const member of ["n1", "n2"]) {
    const text = noticeAt(t, member, { state: { name: "offline" }, foundNoMember: true })
    assert.match(text, /^No member responds/)
    assert.doesNotMatch(text, /Continue on/)
  }
})
