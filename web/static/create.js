// The dialog for creating a znode.

import { check, curlBox, done, input, limits, mayWrite, must, shown, visit } from "./act.js"
import { curl } from "./curl.js"
import { field, fill, h } from "./dom.js"
import { openDialog } from "./dialog.js"
import { ownSession } from "./own-session.js"
import { base, join, mistake } from "./path.js"
import { size } from "./time.js"

const MODES = ["persistent", "persistent_sequential", "ephemeral", "ephemeral_sequential", "container", "persistent_with_ttl", "persistent_sequential_with_ttl"]
const UNITS = { hours: 36e5, seconds: 1e3, minutes: 6e4, days: 864e5 }

/** Joins the parent and the name that the user entered. A name that starts with / is a full path.
 * @param {string} dir @param {string} name */
export const wholePath = (dir, name) => name.startsWith("/") ? name : join(dir.replace(/\/+$/, "") || "/", name)

/** Opens the dialog for creating a znode. @param {App} app @param {string} parentPath @param {Preset} [preset] */
export function createDialog(app, parentPath, preset = {}) {
  if (!mayWrite(app)) return
  const own = ownSession(app), box = curlBox()
  const dir = input(parentPath), name = input(preset.name || "", { autofocus: true }), will = h("p", { class: "quiet" })
  const parents = check("Create missing parents")
  parents.box.checked = !!preset.parents
  const mode = h("select", null, MODES.map((id) => h("option", { value: id, selected: id === preset.mode }, id.replaceAll("_", " "))))
  const meaning = h("p", { class: "quiet", role: "status" })
  const ttl = input("1", { type: "number", min: 0, step: "any" })
  const unit = h("select", { "aria-label": "Unit" }, Object.entries(UNITS).map(([label, ms]) => h("option", { value: ms }, label)))
  const time = h("div", { class: "row" }, field("TTL", ttl), unit)
  const whose = h("select", null, h("option", { value: "" }, `This page's session ${own.owner}`), h("option", { value: "id" }, "Another session"))
  const id = input("", { type: "password" }), other = field("Session id", id, "It is not stored.")
  const session = h("div", null, field("Session", whose, "Closing or reloading this page ends its session and deletes the znode."), other)
  const data = h("textarea", { rows: 3, spellcheck: "false", value: preset.data || "" }), file = h("input", { type: "file" })
  const is = (/** @type {string} */ what) => mode.value.includes(what)

  function ask() {
    const path = wholePath(dir.value, name.value), ms = Math.round(Number(ttl.value) * Number(unit.value))
    return { path, ms, body: file.files?.[0] || data.value, url: app.api.url("/v1/znodes", path, { mode: mode.value, ttl: is("ttl") && `${ms}ms`, parents: parents.box.checked }) }
  }
  function draw() {
    const { path, url, body } = ask(), sequential = is("sequential")
    fill(meaning, is("ttl") ? "Deleted when it has no children and was not modified within the TTL." : is("eph") ? "Deleted when its session ends. It cannot have children."
      : is("con") ? "Deleted shortly after its last child. For locks and queues." : "It stays until it is deleted.",
    sequential && " The server appends an increasing number to the name.")
    time.hidden = !is("ttl")
    session.hidden = !is("ephemeral")
    other.hidden = !whose.value
    data.disabled = body !== data.value
    fill(will, shown(path), sequential && " followed by a number")
    box.say(curl("POST", url, { ...(typeof body !== "string" ? { file: body.name } : body && { data: body }), headers: is("ephemeral") ? { "Holt-Session": "ID" } : {} }))
  }
  async function make() {
    const { path, ms, url, body } = ask(), sequential = is("sequential")
    must(name, !name.value && !sequential && "Enter a name.")
    must(mistake(dir.value) && !name.value.startsWith("/") ? dir : name, mistake(sequential ? path + "0" : path))
    must(ttl, is("ttl") && !(ms > 0) && "The TTL must be greater than 0.")
    must(id, is("ephemeral") && whose.value && !/^\s*\S{32}\s*$/.test(id.value) && "A session id has 32 characters.")
    const bytes = new Blob([body]).size, most = (await limits(app)).data_bytes
    must(data, bytes > most && `The data has ${size(bytes)}; the limit is ${size(most)}.`)
    /** @type {Record<string, string>} */
    const headers = { "Content-Type": "application/octet-stream" }
    if (is("ephemeral")) headers["Holt-Session"] = whose.value ? id.value.trim() : await own.open()
    const made = await (await app.api.write("POST", url, { headers, body })).json()
    done(app, sequential ? `Created as ${base(made.path)}.` : `${made.path} created.`)
    visit(app, made.path)
  }
  openDialog({
    title: "Create a znode", buttons: [{ label: "Create", kind: "main", run: make }],
    guard: () => (data.value === (preset.data || "") ? "" : "The data you typed is not saved."),
    body: [h("div", { oninput: draw }, field("Parent", dir), field("Name", name, "Or a full path, starting with /"), will, parents.element,
      field("Mode", mode), meaning, time, session, field("Data", data), field("Or a file", file)), box.element],
  })
  draw()
}
