import { test } from "node:test"
import assert from "node:assert/strict"
import { nameParts } from "../static/widgets/elision.js"

/** Returns the names as they look in the narrowest space. */
const narrowest = (names) => names.map((name) => {
  const parts = nameParts(name, names)
  assert.equal(parts.map((p) => p.text).join(""), name)
  return parts.map((p) => (p.kept ? p.text : "…")).join("")
})

const provider = (host, version) => encodeURIComponent(`dubbo://${host}:20880/org.shop.Orders?side=provider&version=${version}&timestamp=1700000000000`)

test("a shortened name keeps the words that distinguish it from its siblings", () => {
  for (const [names, want] of [
    [[provider("10.0.0.11", "1.0"), provider("10.0.0.12", "1.0"), provider("10.0.0.12", "2.0")], ["…10.0.0.11…", "…10.0.0.12…1.0…", "…10.0.0.12…2.0…"]],
    [["solrcloud-1.headless.search:8983_solr", "solrcloud-10.headless.search:8983_solr"], ["…1.headless…", "…10…"]],
    [["_c_7c9e6679-__READ__0000000001", "_c_0a1b2c3d-__WRIT__0000000002"], ["…READ__0000000001", "…WRIT__0000000002"]],
    [["export-eu-1700000000", "export-us-1700000000"], ["…eu-1700000000", "…us-1700000000"]],
    [["shop.orders.events", "shop.orders.events.retry"], ["…events", "…events.retry"]],
    [["the-room-😀-upstairs", "the-room-😁-upstairs"], ["…😀…", "…😁…"]],
    [["a-name-without-any-sibling"], ["…-any-sibling"]],
  ]) assert.deepEqual(narrowest(names), want)
})

test("siblings that differ in several long words stay distinct and short", () => {
  const names = Array.from({ length: 16 }, (_, n) => [0, 1, 2, 3].map((bit) => "x".repeat(30) + ((n >> bit) & 1) + "y".repeat(30)).join("-"))
  const shown = narrowest(names)
  assert.equal(new Set(shown).size, names.length,
    `the number of distinct shortened names is ${new Set(shown).size}, want ${names.length}`)
  for (const text of shown) assert.ok(text.length <= 28, `${text} has ${text.length} characters, want at most 28`)
})
