import { test } from "node:test"
import assert from "node:assert/strict"
import { assess, degradation, faultTolerance } from "../static/connection/health.js"

// One letter per member: v is a healthy voter, x an unreachable voter, o an observer, u an unreachable observer,
// c a voter that is catching up, f a voter with a full disk, and s a sick voter.
const members = (letters) => [...letters].map((c, i) => ({ id: `m${i + 1}`, voter: !"ou".includes(c), reachable: !"xu".includes(c), ready: "vos".includes(c), disk_full: c === "f", unhealthy: c === "s" ? "disk_stalled" : undefined }))

test("faultTolerance says how many more voters can fail, and ignores observers", () => {
  for (const [letters, want] of [
    ["v", "The cluster cannot tolerate any failure."],
    ["vv", "The cluster cannot tolerate any failure."],
    ["vvv", "The cluster tolerates 1 failure."],
    ["vvvoo", "The cluster tolerates 1 failure."],
    ["vvvu", "The cluster tolerates 1 failure."],
    ["vvvvv", "The cluster tolerates 2 failures."],
    ["vvx", "One more failure will lose quorum."],
    ["vvvx", "One more failure will lose quorum."],
    ["vxx", "A quorum of voters cannot be reached."],
    ["vvvvx", "The cluster tolerates 1 more failure."],
  ]) assert.equal(faultTolerance(members(letters)), want, letters)
})

test("degradation names the unhealthy members and the risk to quorum, and is empty if all are healthy", () => {
  for (const [letters, hasLeader, want] of [
    ["v", true, ""],
    ["vvvo", true, ""],
    ["vxv", true, "m2 is unreachable. One more failure will lose quorum."],
    ["vvvu", true, "m4 is unreachable."],
    ["vcf", true, "m3 has a full disk. m2 is not ready."],
    ["vsv", true, "m2 makes no progress."],
    ["cxx", false, "m2 and m3 are unreachable. A quorum of voters cannot be reached."],
  ]) assert.equal(degradation(members(letters), hasLeader), want, letters)
})

test("the page header's health summary has the worst severity, and mentions each problem once", () => {
  const finding = (severity, check, summary) => ({ severity, check, summary })
  const note = finding("info", "backups", "no member takes scheduled backups"), dead = finding("warning", "member_unreachable", "m3 does not respond")
  const full = finding("critical", "size_limit", "the state is full"), slow = finding("warning", "slow_disk", "m1 has a slow disk")
  const open = finding("warning", "open_cluster", "anybody has access"), skew = finding("warning", "clock_skew", "the clock is wrong")
  for (const [letters, leader, findings, severity, degraded] of [
    ["vvv", "m1", [note], "", ""],
    ["vvv", "m1", null, "", ""],
    ["vvv", "m1", [open, note], "risk", "Anybody has access."],
    ["vv", "m1", [finding("warning", "fault_tolerance", "the cluster has two voters")], "risk", "The cluster has two voters."],
    ["vvv", "m1", [open, skew], "warning", "The clock is wrong. There is 1 more problem."],
    ["vvv", "m1", [slow, note], "warning", "m1 has a slow disk."],
    ["vvv", "m1", [dead], "warning", "m3 does not respond."],
    ["vvx", "m1", [dead], "warning", "m3 is unreachable. One more failure will lose quorum."],
    ["vvx", "m1", null, "warning", "m3 is unreachable. One more failure will lose quorum."],
    ["vvx", "m1", [full, dead, slow], "critical", "m3 is unreachable. One more failure will lose quorum. The state is full. There is 1 more problem."],
    ["vvv", "", null, "critical", "There is no leader."],
  ]) assert.deepEqual(assess({ leader, members: members(letters) }, findings), { degraded, severity },
    `the members ${letters} with the leader "${leader}" and the findings [${findings?.map((f) => f.check) ?? ""}]`)
})

test("degradation reports that members belong to different clusters, instead of unreachable voters", () => {
  for (const [unhealthy, want] of [
    ["other_cluster", "m1 serves no clients, because a quorum of its voters belongs to another cluster."],
    ["second_cluster", "m1 serves no clients, because it has formed a second cluster."],
    ["lineage_mismatch", "There is no leader, and the members' data directories belong to different clusters."],
  ]) {
    const [self, ...voters] = members("oxxx")
    assert.equal(degradation([{ ...self, unhealthy }, ...voters], false), want)
  }
})
