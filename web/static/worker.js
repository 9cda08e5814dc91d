// The hub, which shares one event stream among all tabs. It runs in a SharedWorker, or in the tab if that is
// unavailable.

import { Outbox } from "./outbox.js"
import { mistake } from "./path.js"
import { Stream } from "./stream.js"

const PATHS = 512 // the maximum number of paths in a stream
const BYTES = 24 << 10 // the maximum size of the stream's URL; further paths are not watched
const TABS = 64
const SILENCE = 180000 // ms after which a silent tab is dropped; a tab that was only asleep is asked to subscribe again
const REPLAY = 20000 // the maximum number of zxids to replay; a tab that is further behind gets a reset

/** Merges the subscriptions of all tabs and forwards every event to each of them. A tab sends {subscription: {paths,
 * recursive, since, login, server}}, {ping}, {kick}, {bye}, and {taken} to acknowledge a batch. The hub sends batches
 * of {name, data} from the server, of {link, zxid, leader, partial, whole}, where whole means that all requested
 * events were replayed, and of {lost}, which asks the tab to subscribe again. */
export class Hub {
  constructor() {
    this.tabs = /** @type {Map<Outbox, {wish: Required<Wish>, heard: number}>} */ (new Map())
    this.link = "connecting"
    this.leader = ""
    this.key = "" // identifies the current subscription
    this.paths = new Set()
    this.stream = new Stream((name, data) => {
      this.leader = data.leader ?? this.leader
      for (const tab of this.tabs.keys()) tab.post({ name, data })
    }, (link) => {
      this.link = link
      for (const tab of this.tabs.keys()) this.tell(tab)
    })
  }

  /** @param {MessagePort} port */
  add(port) {
    const tab = new Outbox(port)
    port.onmessage = ({ data }) => {
      if (data.taken) return tab.next()
      const known = this.tabs.get(tab)
      if (known) known.heard = Date.now()
      if (data.wish) this.wish(tab, data.wish)
      else if (data.bye) this.leave(tab)
      else if (data.kick) this.stream.kick()
      else if (known) this.tell(tab)
      else tab.post({ lost: true })
      for (const [other, { heard }] of this.tabs) if (Date.now() - heard > SILENCE || this.tabs.size > TABS) this.leave(other)
    }
  }

  /** Sends the status of the stream to a tab. @param {Outbox} tab */
  tell(tab) {
    const partial = this.tabs.get(tab)?.wish.paths.some((p) => followable(p) && !this.paths.has(p))
    tab.post({ link: this.link, zxid: this.stream.zxid, leader: this.leader, partial, whole: this.stream.since === undefined })
  }

  /** @param {Outbox} tab @param {Required<Wish>} wish */
  wish(tab, wish) {
    const { zxid } = this.stream
    const before = this.tabs.get(tab)?.wish.server
    const away = wish.since < zxid - REPLAY
    if (away) tab.post({ name: "reset", data: { zxid, reason: "away" } })
    this.tabs.set(tab, { wish, heard: Date.now() })
    this.stream.login = wish.login || ""
    // A tab that has not failed over must not move the others back.
    if (wish.server && wish.server !== before) this.stream.server = wish.server
    this.follow(away ? zxid : wish.since)
    this.tell(tab)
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
    const { paths, recursive } = union([...this.tabs.values()].map((t) => t.wish))
    const key = JSON.stringify([recursive, this.stream.login, this.stream.server, [...paths].sort()])
    if (key === this.key && since >= (this.stream.since ?? this.stream.zxid)) return
    this.key = key
    this.paths = new Set(paths)
    this.stream.follow(paths, recursive, since)
  }
}

/** Merges subscriptions round-robin, up to the limits of a stream. Without any paths it watches the root, because even
 * an idle stream reports the server's state.
 * @param {Wish[]} wishes */
export function union(wishes) {
  const all = /** @type {Set<string>} */ (new Set())
  const longest = Math.max(0, ...wishes.map((w) => w.paths.length))
  for (let i = 0; i < longest; i++) for (const { paths } of wishes) if (i < paths.length && followable(paths[i])) all.add(paths[i])
  let bytes = 0
  const paths = [...all].slice(0, PATHS).filter((p) => (bytes += encodeURIComponent(p).length + 6) <= BYTES)
  return { paths: paths.length ? paths : ["/"], recursive: wishes.some((w) => w.recursive) }
}

/** Reports whether the server accepts a path. One invalid path would break the stream for all tabs.
 * @param {string} path */
function followable(path) {
  try {
    return !mistake(path) && encodeURIComponent(path).replace(/%../g, "%").length <= 4096 && path.split("/").length <= 129
  } catch {
    return false
  }
}

if ("SharedWorkerGlobalScope" in globalThis) {
  const hub = new Hub()
  const scope = /** @type {SharedWorkerGlobalScope} */ (/** @type {unknown} */ (globalThis))
  scope.onconnect = (event) => hub.add(event.ports[0])
}
