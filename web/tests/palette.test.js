import test from "node:test"
import assert from "node:assert/strict"
import { openPalette } from "../static/shell/palette.js"
import { Clock } from "./fake-clock.js"
import { gate, page, settle, told } from "./fake-app.js"

const stat = { num_children: 0 }
const children = (...names) => told(5, { children: names.map((name) => ({ name, stat })), next: "" })

/** typing types a text, and waits as long as one waits for the offers. */
async function typing(clock, p, text) {
  const input = p.control("Path or words")
  input.value = text
  input.fire("input")
  clock.pass(200)
  await settle()
}

test("an offer is where it says, also while others are looked for", async (t) => {
  const clock = new Clock(t)
  const { held } = gate()
  const p = page(t, (_, url) => (url.searchParams.get("prefix") === "app" ? held : children("app", "apple")))
  openPalette(p.app)
  await typing(clock, p, "/ap")
  await typing(clock, p, "/app")
  p.click("apple")
  assert.deepEqual(p.gone, ["#/tree/apple"])
})

test("what was missing may have been made since", async (t) => {
  const clock = new Clock(t)
  let there = false
  const p = page(t, () => (there ? children("new") : children()))
  openPalette(p.app)
  await typing(clock, p, "/new")
  there = true
  p.click("Go")
  await settle()
  assert.match(p.text(), /There is no znode at this path/)
  clock.pass(200)
  await settle()
  assert.doesNotMatch(p.text(), /There is nothing/)
  p.click("Go")
  await settle()
  assert.deepEqual(p.gone, ["#/tree/new"])
})

test("what is typed counts while offers for it are looked for", async (t) => {
  const clock = new Clock(t)
  const { held } = gate()
  const p = page(t, (_, url) => (url.searchParams.get("prefix") === "ax" ? held : children("app", "apple")))
  openPalette(p.app)
  await typing(clock, p, "/a")
  p.control("Path or words").fire("keydown", { key: "ArrowDown" })
  await typing(clock, p, "/ax")
  p.control("Path or words").fire("keydown", { key: "Tab" })
  p.click("Go")
  assert.deepEqual(p.gone, ["#/tree/ax"])
})
