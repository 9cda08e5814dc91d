// The hub, which shares one event stream among all tabs. It runs in a SharedWorker, or in the tab if that is
// unavailable.

import { findReplacement, firstReady, probe } from "./connection/failover.js"
import { Outbox } from "./connection/outbox.js"
import { isBelow, pathError } from "./connection/path.js"
import { Stream } from "./connection/stream.js"

const MAX_PATHS = 512 // the maximum number of paths in a stream
const MAX_URL_BYTES = 24 << 10 // the maximum size of the stream's URL; further paths are not watched
const MAX_TABS = 64
const SILENCE = 180000 // ms after which a silent tab is dropped; a tab that was only asleep is asked to subscribe again
const MAX_REPLAY = 20000 // the maximum number of zxids to replay; a tab that is further behind gets a reset

/** Merges the subscriptions of all tabs and forwards every event to each of them. A tab sends {subscription: {paths,
 * recursive, since, login, server}}, {members}, {ping}, {kick}, {bye}, and {taken} to acknowledge a batch. The hub
 * sends batches of {name, data, seen} from the server, of {link, server, zxid, leader, partial, whole}, where
 * whole means that all requested events were replayed, and of {lost}, which asks the tab to subscribe again. */
export class Hub {
  constructor() {
    this.tabs = /** @type {Map<Outbox, {subscription: Required<Subscription>, lastSeenAt: number}>} */ (new Map())
    this.link = "connecting"
    this.leader = ""
    this.key = "" // identifies the current subscription
    this.paths = new Set()
    this.members = /** @type {string[]} */ ([]) // the base URLs of the candidates for a failover
    this.failingOver = false
    this.stream = new Stream((name, data) => {
      this.leader = data.leader ?? this.leader
      for (const tab of this.tabs.keys()) tab.post({ name, data, seen: Date.now() })
    }, (link) => {
      this.link = link
      for (const tab of this.tabs.keys()) this.sendStatus(tab)
    })
    this.stream.onSuspect = () => void this.failOver()
  }

  /** @param {MessagePort} port */
  add(port) {
    const tab = new Outbox(port)
    port.onmessage = ({ data }) => {
      if (data.taken) return tab.next()
      const known = this.tabs.get(tab)
      if (known) known.lastSeenAt = Date.now()
      if (data.members?.length) this.members = data.members
      // A tab's own polls would not reveal the failure of a member that only the stream uses.
      if (data.ping && known && known.subscription.server !== this.stream.server) void this.failOver()
      if (data.subscription) this.subscription(tab, data.subscription)
      else if (data.bye) this.leave(tab)
      else if (data.kick) this.stream.kick()
      else if (known) this.sendStatus(tab)
      else tab.post({ lost: true })
      for (const [other, { lastSeenAt }] of this.tabs) {
        if (Date.now() - lastSeenAt > SILENCE || this.tabs.size > MAX_TABS) this.leave(other)
      }
    }
  }

  /** Moves the stream if its member does not respond. An unready member is left only for one that a tab uses, because
   * a stream that is ahead of every tab's member would make their reads fail. */
  async failOver() {
    if (this.failingOver || this.link === "denied") return
    this.failingOver = true
    const { server } = this.stream
    const others = [...this.tabs.values()].map((tab) => tab.subscription.server).filter((url) => url !== server)
    const health = await probe(server)
    let next
    if (health === "silent") next = await findReplacement(server, [...others, ...this.members])
    else if (health === "unready") next = await firstReady(others)
    this.failingOver = false
    if (next === undefined || server !== this.stream.server || !this.tabs.size) return
    this.stream.server = next
    this.follow(Infinity)
  }

  /** Sends the status of the stream to a tab. @param {Outbox} tab */
  sendStatus(tab) {
    const partial = this.tabs.get(tab)?.subscription.paths.some((p) => followable(p) && !this.paths.has(p))
    const { server, zxid, since } = this.stream
    tab.post({ link: this.link, server, zxid, leader: this.leader, partial, whole: since === undefined })
  }

  /** @param {Outbox} tab @param {Required<Subscription>} subscription */
  subscription(tab, subscription) {
    const { zxid } = this.stream
    const before = this.tabs.get(tab)?.subscription.server
    const tooFarBehind = subscription.since < zxid - MAX_REPLAY
    if (tooFarBehind) tab.post({ name: "reset", data: { zxid, reason: "away" } })
    this.tabs.set(tab, { subscription, lastSeenAt: Date.now() })
    this.stream.login = subscription.login || ""
    // The first tab chooses the member, and a tab that leaves the stream's member takes the stream along.
    if (!this.key || before === this.stream.server) this.stream.server = subscription.server
    this.follow(tooFarBehind ? zxid : subscription.since)
    this.sendStatus(tab)
  }

  /** @param {Outbox} tab */
  leave(tab) {
    if (!this.tabs.delete(tab)) return
    if (this.tabs.size) return this.follow(Infinity)
    this.stream.stop()
    this.link = "connecting"
    this.key = ""
  }

  /** Updates the stream to cover the subscriptions of all tabs. @param {number} since */
  follow(since) {
    const { paths, recursive } = union([...this.tabs.values()].map((t) => t.subscription))
    const key = JSON.stringify([recursive, this.stream.login, this.stream.server, [...paths].sort()])
    if (key === this.key && since >= (this.stream.since ?? this.stream.zxid)) return
    this.key = key
    this.paths = new Set(paths)
    this.stream.follow(paths, recursive, since)
  }
}

/** Merges subscriptions round-robin, up to the limits of a stream. Without any paths it watches the root, because even
 * an idle stream reports the server's state.
 * @param {Subscription[]} subscriptions */
export function union(subscriptions) {
  const all = /** @type {Set<string>} */ (new Set())
  const longest = Math.max(0, ...subscriptions.map((w) => w.paths.length))
  for (let i = 0; i < longest; i++) for (const { paths } of subscriptions) if (i < paths.length && followable(paths[i])) all.add(paths[i])
  let bytes = 0
  const paths = [...all].slice(0, MAX_PATHS).filter((p) => (bytes += encodeURIComponent(p).length + 6) <= MAX_URL_BYTES)
  return { paths: paths.length ? paths : ["/"], recursive: subscriptions.some((w) => w.recursive) }
}

/** Reports whether the server accepts a path. One invalid path would break the stream for all tabs.
 * @param {string} path */
function followable(path) {
  try {
    return !pathError(path) && !isBelow(path, "/holt") && encodeURIComponent(path).replace(/%../g, "%").length <= 4096 && path.split("/").length <= 129
  } catch {
    return false
  }
}

if ("SharedWorkerGlobalScope" in globalThis) {
  const hub = new Hub()
  const scope = /** @type {SharedWorkerGlobalScope} */ (/** @type {unknown} */ (globalThis))
  scope.onconnect = (event) => hub.add(event.ports[0])
}
