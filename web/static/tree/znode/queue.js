// The depth of the queues in an outline, and the state of their items.

import { isBelow, visible, visiblePath } from "../../connection/path.js"
import { readEach } from "../../connection/reads.js"
import { link } from "../../shell/route.js"
import { h } from "../../widgets/dom.js"
import { count, duration, plural } from "../../widgets/format.js"
import { pathText, writeButton } from "../../widgets/helpers.js"
import { POLL_MS } from "../../widgets/listing.js"

const MAX_QUEUES = 20 // of one outline; each takes a request

const states = { ready: "Ready", running: "Running", delayed: "Delayed", held: "Held" }

/** Reports whether a path is named like an item of a queue. @param {string} path */
export const isItem = (path) => /\/item-\d{10,}$/.test(path)

/** Describes the depth of a queue, or returns "". The server counts only the head of a long queue. The text then begins
 * with the number of the remaining children, because a narrow row cuts off its end.
 * @param {QueueStatus | undefined} status
 * @param {number} children the number of children of the queue's znode */
export function queueDepth(status, children) {
  if (!status) return ""
  const { ready, running, delayed, held, oldest_ready_age_ms: waited } = status
  let numbers = `${count(ready)} ready, ${count(running)} running, ${count(delayed)} delayed`
  if (held) numbers += `, ${count(held)} held`
  const oldest = ready && waited ? ` The oldest ready item is ${duration(waited)} old.` : ""
  if (!status.lower_bounds) return `Queue: ${numbers}.${oldest}`
  const counted = ready + running + delayed + held
  // The number of children comes from another read, so it may lag behind a growing queue.
  const rest = children > counted ? plural(children - counted, "child was", "children were") : "some children were"
  return `Queue: ${rest} not examined. Among the first ${plural(counted, "item")}: ${numbers}.${oldest}`
}

/** Describes why a worker gave up on an item, and offers to run it again.
 * @param {App} app @param {QueueItem} item */
export function deadLetterNote(app, { path, state, dead_letter: record }) {
  if (!record || state !== "ready") return null
  const retry = () => import("../actions/retry.js").then((m) => m.retryDialog(app, path, record), app.shell.showError)
  return [
    " Dead letter: ", h("bdi", null, visible(record.reason)),
    ". It was ", pathText(record.from), "; ",
    h("bdi", null, visible(record.worker || "a worker")), ` gave up at attempt ${count(record.attempts)}. `,
    writeButton("Retry…", `Retry ${visiblePath(path)}`, retry),
  ]
}

/** @param {QueueItem} item */
export function itemState({ state, attempt, worker, owner, reason, expires_in_ms: remaining }) {
  const hasEnded = state === "ready" || state === "delayed"
  return [
    h("span", { class: `action ${state}` }, states[state]),
    state === "delayed" && !!remaining && ` for ${duration(remaining)}`,
    attempt > 0 && ` ${hasEnded ? "after " : ""}attempt ${count(attempt)}`,
    !!worker && [" by ", h("bdi", null, visible(worker))],
    !!owner && [" in session ", h("a", { href: link("sessions", owner) }, owner)],
    state === "running" && !!remaining && `, ${duration(remaining)} left`,
    !!reason && [": ", h("bdi", null, visible(reason))],
  ]
}

/** Keeps the status of some queues up to date until close is called. It also polls, because claims and the items beyond the
 * outline are not watched. */
export class Queues {
  /** @param {App} app @param {() => void} onRead */
  constructor(app, onRead) {
    this.app = app
    this.onRead = onRead
    this.limits = /** @type {Map<string, number>} */ (new Map()) // the number of items to read from each queue
    this.stale = /** @type {Set<string>} */ (new Set())
    this.statuses = /** @type {Map<string, QueueStatus>} */ (new Map())
    this.items = /** @type {Map<string, QueueItem>} */ (new Map())
    this.reading = false
    this.timer = setInterval(() => {
      if (document.hidden || app.live.paused) return
      for (const path of this.limits.keys()) this.stale.add(path)
      void this.read()
    }, POLL_MS)
  }

  /** @param {ZnodeEvent[]} events */
  record(events) {
    for (const path of this.limits.keys()) if (events.some((e) => isBelow(e.path, path))) this.stale.add(path)
  }

  /** Sets the queues, and reads those that are new or have changed. @param {Map<string, number>} limits */
  follow(limits) {
    const previous = this.limits
    this.limits = new Map([...limits].slice(0, MAX_QUEUES))
    for (const path of [...previous.keys(), ...this.limits.keys()]) if (previous.get(path) !== this.limits.get(path)) this.stale.add(path)
    void this.read()
  }

  async read() {
    if (this.reading || !this.stale.size) return
    this.reading = true
    await readEach([...this.stale], async (path) => {
      this.stale.delete(path)
      const limit = this.limits.get(path)
      // After a failure, the items are shown as plain znodes.
      const status = limit && await this.app.api.get("/v1/queues", path, { query: { limit } }).catch(() => null)
      if (status) this.statuses.set(path, status)
      else this.statuses.delete(path)
    })
    this.items = new Map([...this.statuses.values()].flatMap((s) => s.items).map((item) => [item.path, item]))
    this.reading = false
    this.onRead()
  }

  close() {
    clearInterval(this.timer)
    this.limits.clear()
  }
}
