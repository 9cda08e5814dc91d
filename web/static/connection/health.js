// Describes the health of the cluster, from the members' reports in GET /v1/cluster?verbose=true and from the findings.

import { plural } from "../widgets/format.js"
import { visible } from "./path.js"

/** @typedef {Pick<Member, "id" | "voter" | "reachable" | "ready" | "disk_full" | "unhealthy">} MemberHealth */

const list = new Intl.ListFormat("en")

/** Describes how many more voters may fail. @param {MemberHealth[]} members */
export function faultTolerance(members) {
  const voters = members.filter((m) => m.voter), down = voters.filter((m) => !m.reachable).length
  const spare = Math.ceil(voters.length / 2) - 1 - down
  if (spare < 0) return "A quorum of voters cannot be reached."
  if (spare === 0) return down ? "One more failure will lose quorum." : "The cluster cannot tolerate any failure."
  return `The cluster tolerates ${plural(spare, down ? "more failure" : "failure")}.`
}

/** Describes a disagreement about the lineage, or returns "". Members of another lineage only seem to be unreachable.
 * @param {MemberHealth[]} members */
export function lineageProblem(members) {
  const yielded = members.find((m) => m.unhealthy === "second_cluster")
  if (yielded) return `${visible(yielded.id)} serves no clients, because it has formed a second cluster.`
  const outvoted = members.find((m) => m.unhealthy === "other_cluster")
  if (outvoted) return `${visible(outvoted.id)} serves no clients, because a quorum of its voters belongs to another cluster.`
  return members.some((m) => m.unhealthy === "lineage_mismatch") ? "There is no leader, and the members' data directories belong to different clusters." : ""
}

/** Describes what is wrong with the members, or returns "" if all of them are healthy.
 * @param {MemberHealth[]} members
 * @param {boolean} hasLeader without a leader no member is ready, so that is not reported for each of them */
export function degradation(members, hasLeader) {
  /** @param {(m: MemberHealth) => boolean} matches @param {string} singular @param {string} pluralForm */
  function describe(matches, singular, pluralForm) {
    const names = members.filter(matches).map((m) => visible(m.id))
    return names.length ? `${list.format(names)} ${names.length === 1 ? singular : pluralForm}.` : ""
  }
  return (!hasLeader && lineageProblem(members)) || [
    describe((m) => !m.reachable, "is unreachable", "are unreachable"),
    describe((m) => m.reachable && m.disk_full, "has a full disk", "have full disks"),
    describe((m) => hasLeader && m.reachable && !m.ready && !m.disk_full, "is not ready", "are not ready"),
    describe((m) => hasLeader && m.ready && Boolean(m.unhealthy), "makes no progress", "make no progress"),
    members.some((m) => m.voter && !m.reachable) && faultTolerance(members),
  ].filter(Boolean).join(" ")
}

// The checks whose findings degradation() already covers.
const MEMBER_CHECKS = ["member_unreachable", "member_sick", "fault_tolerance", "quorum"]
// The checks that warn of a risky setting or an approaching limit. If a member has failed, another check reports that.
const RISK_CHECKS = ["open_cluster", "settings", "upgrade_held", "mixed_versions", "fault_tolerance", "certificate", "token_expiry", "disk_space", "size_limit", "quota"]

/** @param {Finding} f a warning or a critical finding */
const isFailure = (f) => f.severity === "critical" || !RISK_CHECKS.includes(f.check)

/** Returns the summary of a finding as a sentence. One that begins with a name keeps the spelling of the name.
 * @param {Finding} f */
export const sentence = (f) => visible(f.summary).replace(/^(the|only|there|no|more|this|all|anybody)(?= )/, (word) => word[0].toUpperCase() + word.slice(1)).replace(/\.?$/, ".")

/** Sums up the health of the cluster for the header.
 * @param {{leader: string, members: MemberHealth[]}} cluster
 * @param {Finding[] | null} findings the worst first, or null if the user may not see them
 * @returns {Pick<LiveState, "degraded" | "severity">} */
export function assess({ leader, members }, findings) {
  const ofMembers = degradation(members, Boolean(leader))
  const problems = (findings || []).filter((f) => f.severity !== "info").sort((a, b) => Number(isFailure(b)) - Number(isFailure(a)))
  const [worst, ...more] = problems.filter((f) => !ofMembers || !MEMBER_CHECKS.includes(f.check))
  const degraded = [ofMembers || (!leader && !worst && "There is no leader."), worst && sentence(worst), more.length && `There ${more.length === 1 ? "is" : "are"} ${plural(more.length, "more problem")}.`].filter(Boolean).join(" ")
  if (!leader || problems[0]?.severity === "critical") return { degraded, severity: "critical" }
  return { degraded, severity: ofMembers || problems.some(isFailure) ? "warning" : degraded ? "risk" : "" }
}
