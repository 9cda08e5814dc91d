// A fake tree and fake live updates with a real Store on top, in virtual time.

import { Api } from "../static/connection/api.js"
import { Store } from "../static/connection/store.js"
import { Streams } from "./fake-streams.js"

/** A tree of one or two levels that responds to requests as the server would. */
export class Tree {
  constructor() {
    this.zxid = 0
    this.dirs = new Map([["/", this.znode("/")]])
    this.requested = []
    this.failing = false
    this.held = () => undefined
  }
  znode(path) {
    return { path, childrenOf: new Map(), stat: { version: 0, cversion: 0, aversion: 0, czxid: this.zxid, mzxid: this.zxid, pzxid: this.zxid, ctime: 0, mtime: 0,
      ephemeral_owner: "", data_length: 0, num_children: 0 } }
  }
  find(path) {
    return path.split("/").filter(Boolean).reduce((z, name) => z?.childrenOf.get(name), this.dirs.get("/"))
  }
  split(path) {
    const at = path.lastIndexOf("/")
    return [this.find(path.slice(0, at) || "/"), path.slice(at + 1)]
  }
  create(path) {
    this.zxid++
    const [dir, name] = this.split(path)
    dir.childrenOf.set(name, this.znode(path))
    this.childrenChanged(dir)
    return { zxid: this.zxid, events: [{ type: "NodeCreated", path }, { type: "NodeChildrenChanged", path: dir.path }] }
  }
  remove(path) {
    this.zxid++
    const [dir, name] = this.split(path)
    dir.childrenOf.delete(name)
    this.childrenChanged(dir)
    return { zxid: this.zxid, events: [{ type: "NodeDeleted", path }, { type: "NodeChildrenChanged", path: dir.path }] }
  }
  childrenChanged(dir) {
    Object.assign(dir.stat, { cversion: dir.stat.cversion + 1, pzxid: this.zxid, num_children: dir.childrenOf.size })
  }
  set(path, length = 1) {
    this.zxid++
    const z = this.find(path)
    Object.assign(z.stat, { version: z.stat.version + 1, mzxid: this.zxid, data_length: length })
    return { zxid: this.zxid, events: [{ type: "NodeDataChanged", path }] }
  }
  fill(path, n) {
    this.create(path)
    for (let i = 0; i < n; i++) this.create(`${path}/n${String(i).padStart(5, "0")}`)
  }
  /** @param {URL} url */
  async respond(url) {
    this.requested.push(decodeURIComponent(url.pathname.replace("/v1/children", "") || "/") + url.search)
    if (this.failing) throw new Error("down")
    const response = this.children(decodeURIComponent(url.pathname.replace("/v1/children", "")), url.searchParams)
    await this.held(url) // the state has been read, but the response may be delayed
    return response
  }
  children(path, query) {
    const headers = { "Holt-Zxid": String(this.zxid), "Content-Type": "application/problem+json" }
    const dir = this.find(path)
    if (!dir) return new Response(JSON.stringify({ code: "no_node", status: 404, zxid: this.zxid }), { status: 404, headers })
    let names = [...dir.childrenOf.keys()].sort()
    const offset = query.has("prefix") ? names.filter((n) => n < query.get("prefix")).length : Number(query.get("offset"))
    names = names.slice(offset).filter((n) => n.startsWith(query.get("prefix") || ""))
    const page = names.slice(0, Number(query.get("limit")))
    const children = page.map((name) => ({ name, stat: dir.childrenOf.get(name).stat, mode: "persistent", ttl_ms: 0 }))
    return new Response(JSON.stringify({ path, children, stat: dir.stat, next: names.length > page.length ? page.at(-1) : "", offset }), { headers })
  }
}

/** The part of Live that the store uses. */
export class FakeLive {
  constructor(api) {
    this.api = api
    this.subscriptions = []
    this.resets = 0
    this.state = { name: "live", zxid: 0 }
  }
  listen(fn) {
    this.fn = fn
  }
  subscribe(owner, subscription) {
    this.subscriptions.push(subscription)
  }
  reloaded() {
    this.resets++
  }
  emit({ zxid, events }) {
    this.api.observeZxid(zxid)
    this.state.zxid = zxid
    this.fn({ kind: "events", zxid, events })
  }
  reset(zxid) {
    this.fn({ kind: "reset", zxid, reason: "history" })
  }
}

/** Creates a store for a tree in which /d has n children, or does not exist if n is negative.
 * @param {import("node:test").TestContext} t */
export function setUp(t, n = 0) {
  const clock = new Streams(t)
  const tree = new Tree()
  if (n >= 0) tree.fill("/d", n)
  clock.respond = (url) => tree.respond(url)
  const api = new Api()
  api.observeZxid(tree.zxid)
  const live = new FakeLive(api)
  const store = new Store(api, live)
  const notifications = []
  store.listen((c) => notifications.push(c.names ? `${c.kind} ${c.path} ${c.names.length}` : `${c.kind} ${c.path}`))
  const names = (from, to) => Array.from({ length: to - from }, (_, i) => store.directory("/d")?.rowAt(from + i)?.name)
  t.after(() => store.close("/d"))
  return { clock, tree, live, store, notifications, names, pass: (ms = 1000) => clock.advance(ms) }
}

/** Delays the responses to matching requests until the returned function is called. @param {Tree} tree */
export function hold(tree, matches = () => true) {
  let release = () => {}
  const held = new Promise((done) => { release = () => done(undefined) })
  tree.held = (url) => (matches(url) ? held : undefined)
  return () => {
    tree.held = () => undefined
    release()
  }
}

/** Returns the name of a child. @param {number} i */
export const name = (i) => `n${String(i).padStart(5, "0")}`
