import { test } from "node:test"
import assert from "node:assert/strict"
import { markOpenEnded, splitCommands } from "../static/cluster/findings.js"
import { backupWarning, removalEffect } from "../static/cluster/member-actions.js"
import { actionFor, membersCard } from "../static/cluster/members.js"
import { page, serverResponse, settle } from "./fake-app.js"
import { Clock } from "./fake-clock.js"

// One letter per member: v is a voter, x an unreachable voter, o an observer, and u an unreachable observer. The first one leads.
const members = (letters) => [...letters].map((c, i) => ({ id: `m${i + 1}`, voter: "vx".includes(c), reachable: "vo".includes(c), ready: "vo".includes(c), leader: i === 0 }))

test("splitCommands extracts quoted holt commands from advice, and ignores apostrophes", () => {
  assert.deepEqual(splitCommands("check the clients' machines and the member's log; 'holt session ls -l' shows who is back, or run 'holt top'"),
    ["check the clients' machines and the member's log; ", "holt session ls -l", " shows who is back, or run ", "holt top", ""])
  assert.deepEqual(splitCommands("wait"), ["wait"])
})

test("removalEffect describes the new quorum, or the reason why a member cannot be removed", () => {
  for (const [letters, leader, possible, text] of [
    ["vvx", "m1", true, /from 2 of 3 voters to 2 of 2 voters\. After that, the cluster cannot tolerate any failure/],
    ["vvvx", "m1", true, /from 3 of 4 voters to 2 of 3 voters\. After that, the cluster tolerates 1 failure/],
    ["vvvxx", "m1", true, /from 3 of 5 voters to 3 of 4 voters\. After that, one more failure will lose quorum/],
    ["vvvu", "m1", true, /the quorum does not change/],
    ["vvv", "m1", false, /responds again/],
    ["vxx", "", false, /cannot be removed without a leader/],
  ]) {
    const effect = removalEffect({ leader, members: members(letters) }, `m${letters.length}`)
    assert.equal(effect.possible, possible, `whether the last of the members ${letters} can be removed`)
    assert.match(effect.text, text)
  }
  assert.equal(removalEffect({ leader: "m1", members: members("v") }, "m2").possible, false)
})

// actionFor offers a leadership transfer for a healthy voter that is not the leader, and a repair for an unreachable
// member.
test("only a superuser has actions, and only a healthy voter can become the leader", () => {
  const actions = (cluster) => members("vvxou").map((m) => actionFor(cluster, m))
  assert.deepEqual(actions({ leader: "m1", may_administer: true }), ["", "transfer", "repair", "", "repair"])
  assert.deepEqual(actions({ leader: "m1" }), ["", "", "", "", ""])
})

test("a backup from a member that may be behind comes with a warning", () => {
  const [first, second] = members("vv")
  assert.equal(backupWarning({ name: "m2", leader: "m1", members: [first, second] }), "")
  assert.match(backupWarning({ name: "m2", leader: "", members: [first, second] }), /m2 has no leader, so its backup may lack recent writes/)
  assert.match(backupWarning({ name: "m2", leader: "m1", members: [first, { ...second, unhealthy: "behind" }] }), /not keeping up/)
})

test("a loss of the quorum has no end until a leader or a later entry shows one", () => {
  const entry = (kind, second) => ({ kind, member: "m1", first: new Date(1000 * second).toISOString() })
  const entries = [entry("quorum_loss", 30), entry("election", 20), entry("quorum_loss", 10)]
  const openEnded = (hasLeader) => markOpenEnded(entries, hasLeader).map((e) => e.isOpenEnded)
  assert.deepEqual(openEnded(false), [true, false, false])
  assert.deepEqual(openEnded(true), [false, false, false])
})

test("the card of the members withdraws their health when it cannot be read again", async (t) => {
  const clock = new Clock(t)
  let isUp = true
  const figures = { url: "", raft_addr: "", version: "", disk_free_bytes: 1, uptime_ms: 1 }
  const cluster = { name: "m1", leader: "m1", term: 1, members: members("vvv").map((m) => ({ ...m, ...figures })) }
  const p = page(t, () => (isUp ? serverResponse(5, cluster) : Promise.reject(new TypeError("no network"))))
  p.body.append(membersCard(p.app, () => {}).element)
  await settle()
  assert.match(p.text(), /All members are healthy/)
  isUp = false
  clock.pass(5000)
  await settle()
  assert.match(p.text(), /The state of the members is unknown/)
  assert.doesNotMatch(p.text(), /healthy|ready|leader/)
})
