// Copies jobs between queues. Every queue counts from 0, so two jobs with the same name are usually unrelated, and the
// number of a job says nothing about its place in another queue.

import { join, parent, sequence, visible } from "../../connection/path.js"
import { asProblem } from "../../connection/problems.js"
import { readEach } from "../../connection/reads.js"
import { createOps, samplePaths } from "../../connection/subtree.js"
import { h } from "../../widgets/dom.js"
import { count } from "../../widgets/format.js"
import { pathText } from "../../widgets/helpers.js"

/** A job at its new path. replaces is true if another job is there.
 * @typedef {{path: string, replaces: boolean}} CopiedJob */

/** A job that would replace or overtake another. overtaken is absent if it replaces one, or if the queue is too long to
 * tell. isHidden is set if the user may not list the queue, and isRunning if a worker has claimed the replaced job.
 * @typedef {CopiedJob & {overtaken?: string, isHidden?: boolean, isRunning?: boolean}} Clash */

/** Matches the number in the name that a queue gives to an item. Other names may end in a time or an ID. */
const JOB_NUMBER = /(?<=\/item-)\d{10,}$/
const NAMES_READ = 1000 // of each queue
const CLASHES_SHOWN = 5

/** Reports whether a znode is an item of a queue. @param {string} path @param {string | undefined} mode */
export const isJob = (path, mode) => JOB_NUMBER.test(path) && !!mode?.startsWith("persistent")

/** Returns the path of a job without its number. @param {string} path */
export const withoutNumber = (path) => path.replace(JOB_NUMBER, "")

/** Returns the first jobs of a queue, and whether there may be more.
 * @param {App} app @param {string} queue @param {AbortSignal} signal */
async function waitingJobs(app, queue, signal) {
  try {
    const { children, next } = await app.api.get("/v1/children", queue, { query: { limit: NAMES_READ }, signal })
    const paths = /** @type {string[]} */ (children).map((name) => join(queue, name))
    return { paths: paths.filter((path) => JOB_NUMBER.test(path)), hasMore: !!next }
  } catch (err) {
    const { code } = asProblem(err)
    if (code !== "no_node" && code !== "no_auth") throw err
    return { paths: [], hasMore: code === "no_auth", isHidden: code === "no_auth" }
  }
}

/** Returns the running jobs among the first ones of a queue. A held one may be running too.
 * @param {App} app @param {string} queue @param {AbortSignal} signal */
async function runningJobs(app, queue, signal) {
  try {
    /** @type {{items?: QueueItem[]}} */
    const { items = [] } = await app.api.get("/v1/queues", queue, { query: { limit: NAMES_READ }, signal })
    return items.filter(({ state }) => state === "running" || state === "held").map(({ path }) => path)
  } catch (err) {
    if (!["no_node", "no_auth"].includes(asProblem(err).code)) throw err
    return []
  }
}

/** Returns the jobs that would replace or overtake another one if they kept their numbers.
 * @param {App} app @param {CopiedJob[]} jobs @param {AbortSignal} signal @returns {Promise<Clash[]>} */
export async function findClashes(app, jobs, signal) {
  const replacedIn = [...queuesOf(jobs.filter((job) => job.replaces))]
  const running = new Set((await readEach(replacedIn, (queue) => runningJobs(app, queue, signal))).flat())
  const queues = [...queuesOf(jobs.filter((job) => !job.replaces))]
  const listings = await readEach(queues, (queue) => waitingJobs(app, queue, signal))
  const waiting = new Map(queues.map((queue, i) => [queue, listings[i]]))
  return jobs.flatMap((job) => {
    if (job.replaces) return { ...job, isRunning: running.has(job.path) }
    const listing = waiting.get(parent(job.path))
    const overtaken = listing?.paths.find((path) => sequence(path) > sequence(job.path))
    return overtaken || listing?.hasMore ? { ...job, overtaken, isHidden: listing?.isHidden } : []
  })
}

/** Reports whether there is a clash that the user has not seen, or whether a replaced job has started since.
 * @param {Clash[]} clashes @param {Clash[]} seen */
export function hasNewClash(clashes, seen) {
  const known = new Map(seen.map((clash) => [clash.path, clash]))
  return clashes.some(({ path, replaces, isRunning }) => {
    const before = known.get(path)
    return !before || before.replaces !== replaces || (isRunning && !before.isRunning)
  })
}

/** Returns the queues that contain the jobs. @param {CopiedJob[]} jobs */
export const queuesOf = (jobs) => new Set(jobs.map(({ path }) => parent(path)))

/** Returns the op that adds a job at the end of the queue that contains a path.
 * @param {TreeLine} job @param {string} path */
export function appendOp(job, path) {
  const [op] = createOps([job], () => withoutNumber(path))
  return { ...op, mode: op.mode.replace("persistent", "persistent_sequential") }
}

/** @param {Clash} clash */
function describeClash({ path, replaces, overtaken }) {
  if (replaces) return [pathText(path), " is another job with the same number."]
  if (overtaken) return [pathText(path), " would run before ", pathText(overtaken), "."]
  return [pathText(path), " may run before jobs that are waiting."]
}

/** Explains the clashes, and the effects of adding a job at the end instead. @param {Clash[]} clashes */
export function clashNotice(clashes) {
  const omitted = clashes.length - CLASHES_SHOWN
  const running = clashes.filter((clash) => clash.isRunning)
  return h("div", { class: "notice" },
    h("ul", { class: "paths" },
      clashes.slice(0, CLASHES_SHOWN).map((clash) => h("li", null, describeClash(clash))),
      omitted > 0 && h("li", null, `and ${count(omitted)} more`)),
    running.length > 0 && h("p", null,
      h("strong", null, visible(`A worker is running or holding ${samplePaths(running)}.`)),
      " A job that replaces a running one would be deleted when the worker finishes, without having run."),
    h("p", null, "A job that is added at the end gets a new number, and the waiting jobs keep their places. ",
      "The znodes below it, such as its delay and its attempts, are not copied."))
}
