import test from "node:test"
import assert from "node:assert/strict"
import { link, parse } from "../static/shell/route.js"

const attack = "<img src=x onerror=alert(1)>"

test("a place is read from its link as it was", () => {
  for (const [section, path, query] of [["tree", "/", {}], ["tree", "/app/it's 100% #1?&=", { open: ["/a", "/b&c"], tab: "stat" }], ["tree", "/__proto__", {}], ["sessions", "s17", {}], ["watches", "", { path: "/a b" }]]) {
    const place = parse(link(section, path, query))
    assert.deepEqual([place.section, place.path], [section, path])
    for (const [k, v] of Object.entries(query)) assert.deepEqual(place.query.getAll(k), [v].flat())
  }
})

test("what is no place is the tree, and none leads out of it", () => {
  for (const hash of ["", "#", "#?", "##", "#//", "#/__proto__", "#/constructor", "#/nowhere/at/all", "#/tree/%ff", "#/tree/%ED%A0%80", "#/tree/app/../../metrics", "#/tree/../tree/app",
    "#/tree/%2e%2e/%2e%2e/openapi.yaml", "#/tree/./app", "#/sessions/../../metrics", "#/tree" + "/a".repeat(1 << 18), "#/tree?open=" + "/a".repeat(1 << 18)]) {
    const place = parse(hash)
    assert.deepEqual([place.section, place.path], ["tree", "/"], hash.slice(0, 80))
  }
  assert.equal(parse(`#/tree/${encodeURIComponent(attack)}`).path, "/" + attack)
  assert.equal(parse(`#/cluster/${encodeURIComponent(attack)}`).section, "cluster")
})
