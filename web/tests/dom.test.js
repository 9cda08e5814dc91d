import test from "node:test"
import assert from "node:assert/strict"
import { fill, h, patch } from "../static/widgets/dom.js"
import { page } from "./fake-app.js"

test("patch reuses a matching link, and replaces its old attributes and listeners with the new ones", (t) => {
  const { body } = page(t, () => {})
  const calls = []
  patch(body, h("p", null, "old", h("a", { href: "1", title: "old", onclick: () => calls.push("old"), onkeydown: () => calls.push("key") }, "Next")))
  const link = body.all().at(-1)
  patch(body, h("p", null, h("a", null, "First"), "new", h("a", { href: "2", onclick: () => calls.push("new") }, "Next")))
  assert.equal(body.textContent, "FirstnewNext")
  assert.ok(link.isConnected, "patch replaced the link instead of keeping it")
  assert.deepEqual(link.attributes, { href: "2" })
  link.fire("click")
  link.fire("keydown")
  assert.deepEqual(calls, ["new"])
})

test("patch does not reuse a control for another action or another row", (t) => {
  const { body } = page(t, () => {})
  const row = (key, label) => h("li", { "data-key": key }, h("button", null, label))
  for (const next of [row("a", "Delete"), row("b", "Copy")]) {
    patch(body, row("a", "Copy"))
    const button = body.all().at(-1)
    patch(body, next)
    assert.ok(!button.isConnected,
      `patch reused the Copy button of row a for ${next.textContent} in row ${next.attributes["data-key"]}`)
  }
})

test("patch keeps the open attribute of a details element", (t) => {
  const { body } = page(t, () => {})
  patch(body, h("details", null, "old"))
  body.firstChild.setAttribute("open", "")
  patch(body, h("details", null, "new"))
  assert.deepEqual(body.firstChild.attributes, { open: "" })
})

test("fill reorders children without moving the focused one", (t) => {
  const { body } = page(t, () => {})
  for (const order of ["abc", "acb", "bac", "bca", "cab", "cba", "b", "dbca"]) {
    const nodes = Object.fromEntries([..."abcd"].map((name) => [name, h("p", null, name)]))
    fill(body, nodes.a, nodes.b, nodes.c)
    document.activeElement = nodes.b
    const remove = t.mock.method(nodes.b, "remove")
    fill(body, [...order].map((name) => nodes[name]))
    assert.equal(body.textContent, order)
    assert.equal(remove.mock.callCount(), 0, `filling in the order ${order} removed the focused child`)
  }
})
