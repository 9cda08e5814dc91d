import test from "node:test"
import assert from "node:assert/strict"
import { aclChange, aclChangeLine } from "../static/access/acl-change.js"
import { page } from "./fake-app.js"

const group = (id, perms = "r") => ({ scheme: "group", id, perms })
const digest = (id, perms = "r") => ({ scheme: "digest", id, perms })
const everyone = { scheme: "world", id: "anyone", perms: "r" }
const teams = Array.from({ length: 20 }, (_, i) => group(`team-${i}`))

test("aclChange lists every changed entry in full, and counts the others", (t) => {
  page(t, () => {})
  const longName = "n".repeat(200)
  for (const [old, next, want] of [
    [teams, [group(longName), ...teams, everyone], ["+ Everyone r", `+ Group ${longName} r`, "20 unchanged"]],
    [[everyone], teams, [...teams.map(({ id }) => `+ Group ${id} r`), "− Everyone r"]],
    [[group("a"), everyone], [everyone, group("a", "rw")], ["+ Group a rw", "− Group a r", "1 unchanged"]],
    [[digest("al:1")], [digest("al:2")], ["+ User al (digest) r with a different password", "− User al (digest) r"]],
    [[digest("al:x")], [digest("al:2", "w")], ["+ User al (digest) w", "− User al (digest) r"]],
    [[digest("al:x")], [digest("al:x"), digest("al:x")], ["+ User al (digest) r", "1 unchanged"]],
  ]) {
    assert.deepEqual(aclChange(old, next).children.map((line) => line.textContent), want)
  }
})

test("aclChangeLine leaves out the unchanged entries", (t) => {
  page(t, () => {})
  assert.equal(aclChangeLine([group("a"), ...teams], [...teams, everyone]).textContent, "− Group a r + Everyone r")
})

test("a reordered or unknown ACL is not shown as added or removed entries", (t) => {
  page(t, () => {})
  for (const show of [aclChange, aclChangeLine]) {
    assert.match(show([everyone, ...teams], [...teams, everyone]).textContent, /^same entries/)
    assert.equal(show(undefined, [everyone]).textContent, "unknown → Everyone r")
    assert.equal(show([everyone], undefined).textContent, "Everyone r → unknown")
  }
})
