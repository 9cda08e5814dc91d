import test from "node:test"
import assert from "node:assert/strict"
import { link, parse } from "../static/shell/route.js"

const attack = "<img src=x onerror=alert(1)>"

test("parse returns the section, path and query that link has encoded", () => {
  for (const [section, path, query] of [["tree", "/", {}], ["tree", "/app/it's 100% #1?&=", { open: ["/a", "/b&c"], tab: "stat" }], ["tree", "/__proto__", {}], ["sessions", "s17", {}], ["watches", "", { path: "/a b" }]]) {
    const address = parse(link(section, path, query))
    assert.deepEqual([address.section, address.path], [section, path])
    for (const [k, v] of Object.entries(query)) assert.deepEqual(address.query.getAll(k), [v].flat())
  }
})

test("an invalid URL fragment leads to the root of the tree, and markup in a path stays text", () => {
  for (const hash of ["", "#", "#?", "##", "#//", "#/__proto__", "#/constructor", "#/nowhere/at/all", "#/tree/%ff", "#/tree/%ED%A0%80", "#/tree/app/../../metrics", "#/tree/../tree/app",
    "#/tree/%2e%2e/%2e%2e/openapi.yaml", "#/tree/./app", "#/sessions/../../metrics", "#/tree" + "/a".repeat(1 << 18), "#/tree?open=" + "/a".repeat(1 << 18)]) {
    const address = parse(hash)
    assert.deepEqual([address.section, address.path], ["tree", "/"], hash.slice(0, 80))
  }
  assert.equal(parse(`#/tree/${encodeURIComponent(attack)}`).path, "/" + attack)
  assert.equal(parse(`#/cluster/${encodeURIComponent(attack)}`).section, "cluster")
})
