// A fake server of event streams that replaces fetch in tests.

import { Clock } from "./fake-clock.js"

/** Runs all pending callbacks without advancing the time. */
export async function settle() {
  for (let i = 0; i < 20; i++) await new Promise((done) => setImmediate(done))
}

/** Creates a response to /v1/cluster. @param {string} leader */
export function cluster(leader) {
  return Response.json({ leader }, { headers: { "Holt-Zxid": "0" } })
}

/** One request for a stream. */
export class Connection {
  /** @param {AbortSignal} signal */
  constructor(signal) {
    this.ended = false
    this.body = new ReadableStream({ start: (c) => { this.control = c } })
    signal.addEventListener("abort", () => this.fail())
  }
  send(text) {
    if (!this.ended) this.control.enqueue(new TextEncoder().encode(text))
  }
  open(zxid, leader = "n1") {
    this.send(`event: open\nid: ${zxid}\ndata: {"zxid":${zxid},"leader":"${leader}"}\n\n`)
  }
  message(zxid, ...events) {
    this.send(`id: ${zxid}\ndata: ${JSON.stringify({ zxid, events })}\n\n`)
  }
  end() {
    if (!this.ended) this.control.close()
    this.ended = true
  }
  fail() {
    if (!this.ended) this.control.error(new Error("broken"))
    this.ended = true
  }
}

/** Handles requests for /v1/watch and passes all others to respond. advance moves the virtual time. */
export class Streams {
  /** @param {import("node:test").TestContext} t */
  constructor(t) {
    this.clock = new Clock(t)
    this.urls = []
    this.status = 200
    this.problem = "" // the body of a response with another status
    this.lineage = ""
    this.zxid = 0 // the member's zxid when a stream is opened
    this.last = null
    /** @type {(url: URL) => Response | Promise<Response>} */
    this.respond = () => cluster("n1")
    t.mock.method(globalThis, "fetch", async (url, { signal }) => {
      if (!url.startsWith("/v1/watch")) return this.respond(new URL(url, "http://x"))
      this.urls.push(url)
      if (this.status !== 200) return new Response(this.problem, { status: this.status })
      this.last = new Connection(signal)
      return new Response(this.last.body, { headers: { "Holt-Lineage": this.lineage, "Holt-Zxid": String(this.zxid) } })
    })
  }
  /** @param {number} ms in steps of at most 50 */
  async advance(ms) {
    for (; ms > 0; ms -= 50) {
      this.clock.pass(Math.min(50, ms))
      await settle()
    }
  }
}
