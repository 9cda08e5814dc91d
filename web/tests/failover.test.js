import { test } from "node:test"
import assert from "node:assert/strict"
import { Api } from "../static/connection/api.js"
import { findReplacement } from "../static/connection/failover.js"
import { Live } from "../static/connection/live.js"
import { Hub } from "../static/worker.js"
import { Connection, Streams } from "./fake-streams.js"

const members = ["a", "b", "c"].map((id) => ({ id, url: `http://${id}/` }))

/** Opens a tab at each of the named members of a fake cluster. The page's own address is that of a. */
async function openTabs(t, names, { hidden = false, identities } = {}) {
  const time = new Streams(t)
  const faults = {} // by member: "stopped", "frozen", "leaderless" or the status of its responses
  const streams = []
  const probes = []
  globalThis.location = new URL("http://a/ui/")
  globalThis.document = { hidden }
  t.mock.method(AbortSignal, "timeout", (ms) => {
    const controller = new AbortController()
    setTimeout(() => controller.abort(), ms)
    return controller.signal
  })
  fetch.mock.mockImplementation(async (url, { signal, headers }) => {
    const { host, pathname } = new URL(url)
    if (pathname === "/readyz") probes.push(headers)
    if (faults[host] === "frozen") await new Promise((_, reject) => signal.addEventListener("abort", reject))
    if (faults[host] === "stopped") throw new Error("connection refused")
    if (pathname === "/v1/whoami") return Response.json({ identities })
    if (faults[host] === "leaderless") {
      const status = pathname === "/v1/cluster" ? 200 : 503
      return Response.json({ leader: "", members }, { status, headers: { "Holt-Zxid": "0" } })
    }
    if (faults[host] || pathname !== "/v1/watch") {
      return Response.json({ leader: "a", members }, { status: faults[host] || 200, headers: { "Holt-Zxid": "0" } })
    }
    const connection = new Connection(signal)
    connection.open(0, "a")
    streams.push({ host, connection })
    return new Response(connection.body)
  })
  const hub = new Hub()
  const tabs = names.map((name) => {
    const { port1, port2 } = new MessageChannel()
    hub.add(port1)
    const api = new Api(`http://${name}`)
    api.login = "Basic secret"
    const live = new Live(api, port2)
    live.usesCertificate = identities !== undefined
    t.after(() => {
      port1.close()
      live.close()
    })
    return live
  })
  t.after(() => hub.stream.stop())
  await time.advance(1500)
  return {
    time,
    faults,
    probes,
    /** Gives a member a fault that also breaks its streams. */
    fail(name, fault) {
      faults[name] = fault
      for (const { host, connection } of streams) if (host === name) connection.fail()
    },
    /** Returns the members of the open streams, and the member and the state of each tab. */
    summary: () => [
      streams.filter(({ connection }) => !connection.ended).map(({ host }) => host).join(),
      ...tabs.map((live) => `${new URL(live.api.server).host} ${live.state.name}`),
    ],
  }
}

// The readiness probes that look for another member do not include the user's login.
test("the stream and hidden tabs fail over each time their member stops", async (t) => {
  const { time, faults, probes, fail, summary } = await openTabs(t, ["a", "a"], { hidden: true })
  fail("a", "stopped")
  await time.advance(2000)
  assert.deepEqual(summary(), ["b", "b live", "b live"])
  delete faults.a
  fail("b", "stopped")
  await time.advance(2000)
  assert.deepEqual(summary(), ["a", "a live", "a live"])
  assert.ok(probes.length > 0 && probes.every((headers) => !headers.Authorization),
    `the readiness probes had the headers ${JSON.stringify(probes)}, want at least one probe and no Authorization`)
})

test("a missing heartbeat moves a hidden tab away from a frozen member", async (t) => {
  const { time, faults, summary } = await openTabs(t, ["a"], { hidden: true })
  faults.a = "frozen"
  await time.advance(24000)
  assert.deepEqual(summary(), ["b", "b live"])
})

for (const fault of ["frozen", 503]) {
  test(`the shared stream moves to another tab's healthy member if its own member fails (${fault})`, async (t) => {
    const { time, faults, summary } = await openTabs(t, ["b", "a"], { hidden: true })
    assert.equal(summary()[0], "b")
    faults.b = fault
    await time.advance(9000)
    assert.equal(summary()[0], "a")
  })
}

test("a tab fails over without disturbing a stream at another member", async (t) => {
  const { time, fail, summary } = await openTabs(t, ["c", "a"])
  fail("a", "stopped")
  await time.advance(9000)
  assert.deepEqual(summary(), ["c", "c live", "b live"])
})

for (const hidden of [false, true]) {
  test(`a ${hidden ? "hidden" : "visible"} tab leaves a member without a leader, but only for a ready one`, async (t) => {
    const { time, faults, fail, summary } = await openTabs(t, ["a"], { hidden })
    for (const { id } of members) fail(id, "leaderless")
    await time.advance(20000)
    assert.match(summary()[1], /^a /)
    delete faults.c
    await time.advance(7000)
    assert.deepEqual(summary(), ["c", "c live"])
  })
}

test("a tab does not fail over if its member lacks a leader for only three seconds", async (t) => {
  const { time, faults, fail, summary } = await openTabs(t, ["a"])
  fail("a", "leaderless")
  await time.advance(3000)
  delete faults.a
  await time.advance(12000)
  assert.deepEqual(summary(), ["a", "a live"])
})

for (const status of [401, 403]) {
  test(`neither the tab nor the stream fails over after the status ${status}`, async (t) => {
    const { time, fail, summary } = await openTabs(t, ["a"])
    fail("a", status)
    await time.advance(12000)
    assert.deepEqual(summary(), ["", "a signed_out"])
  })
}

test("findReplacement prefers a ready member, and falls back to the page's own address", async (t) => {
  const { faults } = await openTabs(t, [])
  faults.a = 503
  assert.equal(await findReplacement("http://b", ["http://c"]), "http://c")
  faults.c = "stopped"
  assert.equal(await findReplacement("http://b", ["http://c"]), "http://a")
})

// identities are those that the other members see.
for (const [browser, identities, want] of [
  ["presents it to other members, and fails over", [{ scheme: "x509", id: "CN=ann" }], ["b", "b live"]],
  ["withholds it from other members, and stays", [{ scheme: "world", id: "anyone" }], ["", "a offline"]],
]) {
  test(`a tab whose login is a certificate finds that the browser ${browser}`, async (t) => {
    const { time, fail, summary } = await openTabs(t, ["a"], { identities })
    fail("a", "stopped")
    await time.advance(15000)
    assert.deepEqual(summary(), want)
  })
}
