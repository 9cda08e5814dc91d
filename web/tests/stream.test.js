import { test } from "node:test"
import assert from "node:assert/strict"
import { parser, Stream } from "../static/connection/stream.js"
import { settle, Streams } from "./fake-streams.js"

/** @param {Uint8Array[]} parts */
function parse(...parts) {
  const delivered = []
  const retries = []
  const feed = parser((m) => delivered.push(m), (ms) => retries.push(ms))
  for (const part of parts) feed(part)
  return { delivered, retries }
}
const bytes = (s) => new TextEncoder().encode(s)

test("the parser yields the same messages wherever the chunks are split", () => {
  const text = "\ufeffretry: 3847\r\n\r\nevent: open\r\nid: 4\r\ndata: {\"a\":\"é🦊\"}\r\n\r\n: a comment\ndata:one\ndata: two\ndata\n\nid:9\revent:x\rdata:y\r\r" +
    "event: no data\n\ndata: {}\n\n"
  const want = {
    delivered: [{ name: "open", id: "4", data: '{"a":"é🦊"}', cut: false }, { name: "message", id: "", data: "one\ntwo\n", cut: false },
      { name: "x", id: "9", data: "y", cut: false }, { name: "message", id: "", data: "{}", cut: false }], retries: [3847],
  }
  const all = bytes(text)
  assert.deepEqual(parse(all), want)
  for (let i = 0; i <= all.length; i++) {
    assert.deepEqual(parse(all.subarray(0, i), all.subarray(i)), want, `cut at ${i}`)
  }
  assert.deepEqual(parse(...Array.from(all, (b) => Uint8Array.of(b))), want, "byte by byte")
})

test("the event stream parser does not deliver a message that lacks its final blank line", () => {
  assert.deepEqual(parse(bytes("data: x\n")).delivered, [])
})

test("the event stream parser truncates and marks an oversized message, and the next one is intact", () => {
  const long = bytes("x".repeat(300_000))
  const { delivered } = parse(bytes("id: 7\ndata: "), long, long, long, long, bytes("\n\nid: 8\ndata: y\n\n"))
  assert.deepEqual(delivered.map((m) => [m.id, m.cut, m.data.length > 1 << 20]), [["7", true, false], ["8", false, false]])
  const many = parse(bytes("id: 7\n"), ...Array.from({ length: 5 }, () => bytes("data: " + "x".repeat(300_000) + "\n")), bytes("\n"))
  assert.deepEqual(many.delivered.map((m) => [m.id, m.cut]), [["7", true]])
})

/** @param {import("node:test").TestContext} t */
function setUp(t) {
  const server = new Streams(t)
  const delivered = []
  const linkStates = []
  const s = new Stream((name, data) => delivered.push(`${name} ${data.zxid}`), (l) => linkStates.push(l))
  t.after(() => s.stop())
  return { server, delivered, linkStates, s }
}

test("a stream requests its paths, and resumes at its last zxid after the connection breaks", async (t) => {
  const { server, delivered, linkStates, s } = setUp(t)
  s.follow(["/", "/a b/ü&+"], true, 5)
  await settle()
  assert.equal(server.urls.at(-1), "/v1/watch?skip_unreadable=true&path=/&path=/a%20b/%C3%BC%26%2B&recursive=true&since=5")
  server.last.open(5)
  server.last.message(7)
  await settle()
  server.last.fail()
  await settle()
  assert.deepEqual(linkStates, ["open", "retry"])
  await server.advance(400)
  assert.match(server.urls.at(-1), /since=7$/)
  server.last.open(7)
  await settle()
  assert.deepEqual(delivered, ["open 5", "message 7", "open 7"])
  assert.deepEqual(linkStates, ["open", "retry", "open"])
})

test("the delay before reconnecting grows with each failure, up to about five seconds", async (t) => {
  const { server, linkStates, s } = setUp(t)
  s.follow(["/"], false, 0)
  await settle()
  const waits = []
  for (let i = 0; i < 9; i++) {
    server.last.fail()
    await settle()
    const n = server.urls.length
    let ms = 0
    while (server.urls.length === n) {
      await server.advance(50)
      ms += 50
      assert.ok(ms < 7000, `the stream did not reconnect within 7 s of failure ${i + 1}`)
    }
    waits.push(ms)
  }
  assert.ok(waits[0] <= 350 && waits[3] >= 1400 && waits[8] >= 3700 && waits[8] <= 6300, `the delays are ${waits} ms, want the first <= 350, the fourth >= 1400 and the ninth from 3700 to 6300`)
  assert.ok(linkStates.every((l) => l === "retry"), `the failing stream reported ${linkStates}, want only retry`)
})

// The delay is the stream's backoff before it reconnects. A connection is replaced when the stream follows new paths.
test("a successful connection resets the delay, and the failure of a replaced connection causes no retry", async (t) => {
  const { server, s } = setUp(t)
  s.follow(["/"], false, 0)
  await settle()
  for (let i = 0; i < 6; i++) {
    server.last.fail()
    await server.advance(7000)
  }
  server.last.open(0)
  await settle()
  server.last.fail()
  const n = server.urls.length
  await server.advance(400)
  assert.equal(server.urls.length, n + 1,
    `the number of requests 400 ms after the failure is ${server.urls.length}, want ${n + 1}`)
  server.last.open(0)
  await settle()
  const first = server.last
  s.follow(["/a"], false, 0)
  await settle()
  first.fail()
  await server.advance(10_000)
  assert.equal(server.urls.length, n + 2,
    `the number of requests after the replaced connection failed is ${server.urls.length}, want ${n + 2}`)
  server.last.open(0)
  await settle()
  assert.equal(server.last.ended, false, "the new connection was closed")
})

test("after the server ends a stream, the client waits for the delay in its retry field", async (t) => {
  const { server, s } = setUp(t)
  s.follow(["/"], false, 0)
  await settle()
  server.last.open(0)
  server.last.send("retry: 3000\n\n")
  server.last.end()
  await settle()
  await server.advance(2000)
  assert.equal(server.urls.length, 1, `the number of requests after 2 s is ${server.urls.length}, want 1`)
  await server.advance(2000)
  assert.equal(server.urls.length, 2, `the number of requests after 4 s is ${server.urls.length}, want 2`)
})

test("a stream reconnects after 40 s without a heartbeat", async (t) => {
  const { server, s, linkStates } = setUp(t)
  s.follow(["/"], false, 0)
  await settle()
  server.last.open(0)
  for (let i = 0; i < 4; i++) {
    await server.advance(30_000)
    server.last.send(": still here\n\n")
    await settle()
  }
  assert.equal(server.urls.length, 1, `the number of requests while heartbeats arrive is ${server.urls.length}, want 1`)
  await server.advance(41_000)
  await server.advance(500)
  assert.equal(server.urls.length, 2, `the number of requests after the silence is ${server.urls.length}, want 2`)
  assert.deepEqual(linkStates, ["open", "retry"])
})

test("new paths open a connection at the requested zxid, and the old connection delivers events until the new one is open", async (t) => {
  const { server, delivered, s } = setUp(t)
  s.follow(["/a"], false, 10)
  await settle()
  const first = server.last
  first.open(10)
  first.message(12)
  await settle()
  s.follow(["/a", "/b"], false, 11)
  await settle()
  assert.match(server.urls.at(-1), /path=\/b&since=11$/)
  first.message(13)
  await settle()
  assert.equal(first.ended, false, "the old connection was closed before the new one opened")
  server.last.open(11)
  server.last.message(12)
  server.last.message(13)
  await settle()
  assert.equal(first.ended, true, "the old connection is still open after the new one opened")
  first.message(14) // The old connection is closed, so only the new one delivers this.
  server.last.message(14)
  await settle()
  assert.deepEqual(delivered, ["open 10", "message 12", "message 13", "open 11", "message 12", "message 13", "message 14"])
  assert.equal(s.zxid, 14)
})

test("if the paths change again before a connection opens, the stream starts from the lower of the two requested zxids", async (t) => {
  const { server, s } = setUp(t)
  s.follow(["/a"], false, 10)
  await settle()
  server.last.open(10)
  await settle()
  s.follow(["/b"], false, 4)
  await settle()
  s.follow(["/c"], false, 8)
  await settle()
  assert.match(server.urls.at(-1), /path=\/c&since=4$/)
  server.last.fail()
  await settle()
  await server.advance(400)
  assert.match(server.urls.at(-1), /path=\/c&since=4$/)
})

test("a 401 is reported as denied, and the stream is retried", async (t) => {
  const { server, linkStates, s } = setUp(t)
  server.status = 401
  s.follow(["/"], false, 0)
  await settle()
  assert.deepEqual(linkStates, ["denied"])
  server.status = 200
  await server.advance(400)
  server.last.open(0)
  await settle()
  assert.deepEqual(linkStates, ["denied", "open"])
})

test("an oversized message becomes a reset at its zxid, and is not requested again", async (t) => {
  const { server, delivered, s } = setUp(t)
  s.follow(["/"], false, 0)
  await settle()
  server.last.open(0)
  server.last.send("id: 5\ndata: " + "x".repeat(1.5 * 1024 * 1024))
  server.last.send("\n\n")
  await settle()
  assert.deepEqual(delivered, ["open 0", "reset 5"])
  server.last.fail()
  await settle()
  await server.advance(400)
  assert.match(server.urls.at(-1), /since=5$/)
})

test("a reset before the open event is delivered, and the stream continues from its zxid", async (t) => {
  const { server, delivered, s } = setUp(t)
  s.follow(["/"], false, 0)
  await settle()
  server.last.send('event: reset\nid: 90\ndata: {"zxid":90,"reason":"history","events":[]}\n\n')
  server.last.open(90)
  await settle()
  assert.deepEqual(delivered, ["reset 90", "open 90"])
  assert.equal(s.zxid, 90)
})
