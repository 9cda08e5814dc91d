import test from "node:test"
import assert from "node:assert/strict"
import { openPalette } from "../static/shell/palette.js"
import { linesOf, highlightMatches } from "../static/connection/search.js"
import { Clock } from "./fake-clock.js"
import { page, settle, told } from "./fake-app.js"

const bytes = (text) => new TextEncoder().encode(text)
const end = (found, next = "") => JSON.stringify({ looked: 9, found, next }) + "\n"

test("lines come whole, wherever they were cut", async () => {
  const all = bytes('{"path":"/é"}\n{"path":"/b"}\n')
  for (let cut = 1; cut < all.length; cut++) {
    const body = new ReadableStream({ start(c) { c.enqueue(all.slice(0, cut)), c.enqueue(all.slice(cut)), c.close() } })
    const lines = []
    for await (const l of linesOf(body, new AbortController().signal)) lines.push(l)
    assert.deepEqual(lines, ['{"path":"/é"}', '{"path":"/b"}'])
  }
})

/** searching types words, and waits as long as one waits for what is found. */
async function searching(t, answer, text) {
  const clock = new Clock(t)
  const asked = []
  const p = page(t, (_, url, ask) => {
    if (url.pathname.startsWith("/v1/find")) asked.push(url.pathname + url.search)
    return url.pathname.startsWith("/v1/find") ? answer(url, ask) : told(5, { children: [], next: "" })
  })
  p.app.route.address.path = "/app"
  openPalette(p.app, "/app")
  const input = p.control("Path or words")
  input.value = text
  input.fire("input")
  clock.pass(200)
  await settle()
  return { p, input, asked }
}

test("what is found is offered as it comes, and when that is enough names alone are searched on", async (t) => {
  let more = () => {}
  const { p, asked } = await searching(t, (url) => {
    if (url.searchParams.get("in") === "name") return told(5, '{"path":"/app/x/db","in":"name"}\n' + end(1))
    const rest = '{"path":"/app/web","in":"data","offset":5,"excerpt":"host db.example"}\n' + end(2, "/app/web")
    const body = new ReadableStream({ start(c) { c.enqueue(bytes('{"path":"/app/db","in":"name"}\n')), more = () => { c.enqueue(bytes(rest)), c.close() } } })
    return new Response(body, { headers: { "Holt-Zxid": "5" } })
  }, "db")
  assert.ok(p.has("/app/db"), "the first is there while the search goes on")
  assert.match(p.text(), /Searching…/)
  more()
  await settle()
  assert.ok(p.has("/app/web host db.example"))
  assert.match(p.text(), /3 znodes found\. There may be more/)
  assert.deepEqual(asked, ["/v1/find/app?text=db&in=name,data&limit=100", "/v1/find/app?text=db&in=name&limit=100&after=/app/web"])
  p.click("/app/web host db.example")
  assert.deepEqual(p.gone, ["#/tree/app/web"])
})

test("a search can be stopped, and keeps what it found", async (t) => {
  let ask
  const { p } = await searching(t, (_, request) => {
    ask = request
    const body = new ReadableStream({ start(c) { c.enqueue(bytes('{"path":"/x","in":"name"}\n')), request.signal.addEventListener("abort", () => c.error(new Error("aborted"))) } })
    return new Response(body, { headers: { "Holt-Zxid": "5" } })
  }, "x")
  p.click("Stop")
  await settle()
  assert.ok(ask.signal.aborted)
  assert.match(p.text(), /Stopped: 1 znode found so far\./)
  p.click("Go")
  await settle()
  assert.deepEqual(p.gone, ["#/tree/x"], "Enter goes to the first")
})

test("an answer without its last line is not taken for whole", async (t) => {
  const { p } = await searching(t, () => told(5, '{"path":"/x","in":"name"}\n'), "x")
  assert.match(p.text(), /cut off/)
})

test("what was looked for is marked as the server finds it", (t) => {
  page(t, () => told(1, {}))
  const parts = (text, what) => highlightMatches(text, what).map((x) => (typeof x === "string" ? x : `[${x.textContent}]`)).join("")
  assert.equal(parts("/App/apple", "app"), "/[App]/[app]le")
  assert.equal(parts("É é", "é"), "É [é]")
  assert.equal(parts("none", "x"), "none")
})
