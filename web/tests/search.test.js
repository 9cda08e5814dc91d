import test from "node:test"
import assert from "node:assert/strict"
import { openPalette } from "../static/shell/palette.js"
import { linesOf, highlightMatches } from "../static/connection/search.js"
import { Clock } from "./fake-clock.js"
import { page, settle, serverResponse } from "./fake-app.js"

const bytes = (text) => new TextEncoder().encode(text)
const end = (found, next = "") => JSON.stringify({ looked: 9, found, next }) + "\n"

test("linesOf yields complete lines wherever the chunks are split", async () => {
  const all = bytes('{"path":"/é"}\n{"path":"/b"}\n')
  for (let cut = 1; cut < all.length; cut++) {
    const body = new ReadableStream({ start(c) { c.enqueue(all.slice(0, cut)), c.enqueue(all.slice(cut)), c.close() } })
    const lines = []
    for await (const l of linesOf(body, new AbortController().signal)) lines.push(l)
    assert.deepEqual(lines, ['{"path":"/é"}', '{"path":"/b"}'], `the lines of two chunks split at byte ${cut}`)
  }
})

/** Types a search text, and waits for the delay before the search starts. */
async function startSearch(t, respond, text) {
  const clock = new Clock(t)
  const requested = []
  const p = page(t, (_, url, options) => {
    if (url.pathname.startsWith("/v1/find")) requested.push(url.pathname + url.search)
    return url.pathname.startsWith("/v1/find") ? respond(url, options) : serverResponse(5, { children: [], next: "" })
  })
  p.app.route.address.path = "/app"
  openPalette(p.app, "/app")
  const input = p.control("Path or words")
  input.value = text
  input.fire("input")
  clock.pass(200)
  await settle()
  return { p, input, requested }
}

test("a search lists matches as they arrive, and at its limit continues in names only", async (t) => {
  let more = () => {}
  const { p, requested } = await startSearch(t, (url) => {
    if (url.searchParams.get("in") === "name") return serverResponse(5, '{"path":"/app/x/db","in":"name"}\n' + end(1))
    const rest = '{"path":"/app/web","in":"data","offset":5,"excerpt":"host db.example"}\n' + end(2, "/app/web")
    const body = new ReadableStream({ start(c) { c.enqueue(bytes('{"path":"/app/db","in":"name"}\n')), more = () => { c.enqueue(bytes(rest)), c.close() } } })
    return new Response(body, { headers: { "Holt-Zxid": "5" } })
  }, "db")
  assert.ok(p.has("/app/db"), "the first match is not listed while the search is running")
  assert.match(p.text(), /Searching…/)
  more()
  await settle()
  assert.ok(p.has("/app/web host db.example"), "the match in the data of /app/web is not listed")
  assert.match(p.text(), /3 znodes found\. There may be more/)
  assert.deepEqual(requested, ["/v1/find/app?text=db&in=name,data&limit=100", "/v1/find/app?text=db&in=name&limit=100&after=/app/web"])
  p.click("/app/web host db.example")
  assert.deepEqual(p.navigations, ["#/tree/app/web"])
})

test("stopping a search aborts its request and keeps its matches", async (t) => {
  let options
  const { p } = await startSearch(t, (_, request) => {
    options = request
    const body = new ReadableStream({ start(c) { c.enqueue(bytes('{"path":"/x","in":"name"}\n')), request.signal.addEventListener("abort", () => c.error(new Error("aborted"))) } })
    return new Response(body, { headers: { "Holt-Zxid": "5" } })
  }, "x")
  p.click("Stop")
  await settle()
  assert.ok(options.signal.aborted, "stopping the search did not abort its request")
  assert.match(p.text(), /Stopped: 1 znode found so far\./)
  p.click("Go")
  await settle()
  assert.deepEqual(p.navigations, ["#/tree/x"], "Go must open the first match")
})

test("a search response without its final line is reported as cut off", async (t) => {
  const { p } = await startSearch(t, () => serverResponse(5, '{"path":"/x","in":"name"}\n'), "x")
  assert.match(p.text(), /cut off/)
})

test("highlighting ignores the case of ASCII letters only, as the server's search does", (t) => {
  page(t, () => serverResponse(1, {}))
  const parts = (text, what) => highlightMatches(text, what).map((x) => (typeof x === "string" ? x : `[${x.textContent}]`)).join("")
  assert.equal(parts("/App/apple", "app"), "/[App]/[app]le")
  assert.equal(parts("É é", "é"), "É [é]")
  assert.equal(parts("none", "x"), "none")
})
