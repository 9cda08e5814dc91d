import test from "node:test"
import assert from "node:assert/strict"
import { aclEditor } from "../static/access/acl-editor.js"
import { openDialog } from "../static/widgets/dialog.js"
import { field, h } from "../static/widgets/dom.js"
import { page, settle } from "./fake-app.js"

const MAIN = [{ label: "Save", kind: "main", run() {} }]

/** Opens a dialog with the field Name and the editor of an ACL. The user declines every question. */
function open(t, options) {
  const ui = page(t, () => {})
  const confirm = t.mock.method(globalThis, "confirm", () => false)
  t.mock.method(Element.prototype, "querySelectorAll", function (selector) {
    return this.all().filter((e) => selector.split(", ").includes(e.tag))
  })
  const editor = aclEditor([{ scheme: "user", id: "ann", perms: "r" }], "ACL")
  const { element } = openDialog({ title: "Edit", buttons: MAIN, body: [field("Name", h("input")), editor.element], ...options })
  return { ui, element, questions: () => confirm.mock.callCount() }
}

const type = (ui) => ui.enter("Name", { value: "bob" })

function typeAndErase(ui) {
  type(ui)
  ui.enter("Name", { value: "" })
}

function replaceEntry(ui) {
  ui.click("Remove")
  ui.click("Add")
}

for (const [name, edit, options, asks] of [
  ["typed text", type, {}, true],
  ["a ticked box", (ui) => ui.enter("Edit data", { checked: true }), {}, true],
  ["an entry that has replaced one with the same permissions", replaceEntry, {}, true],
  ["an untouched form", () => {}, {}, false],
  ["an edit that was taken back", typeAndErase, {}, false],
  ["text that the dialog's guard does not value", type, { guard: () => "" }, false],
  ["the text that confirms a dangerous action", type, { buttons: [{ ...MAIN[0], kind: "danger" }] }, false],
]) {
  test(`Escape ${asks ? "asks" : "does not ask"} before it discards ${name}`, (t) => {
    const { ui, element, questions } = open(t, options)
    edit(ui)
    element.fire("keydown", { key: "Escape" })
    assert.deepEqual({ questions: questions(), isOpen: element.isConnected }, { questions: Number(asks), isOpen: asks })
  })
}

test("saving closes an edited dialog without a question", async (t) => {
  const { ui, element, questions } = open(t, {})
  type(ui)
  ui.click("Save")
  await settle()
  assert.deepEqual({ questions: questions(), isOpen: element.isConnected }, { questions: 0, isOpen: false })
})
