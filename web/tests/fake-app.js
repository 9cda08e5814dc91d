// A minimal fake DOM for testing the dialogs and the editor, and a fake app whose requests the test handles.

import { Api } from "../static/connection/api.js"
import { isBelow, parent } from "../static/connection/path.js"

class Node {
  parent = null
  get parentNode() {
    return this.parent
  }
  get nextSibling() {
    return this.parent.nodes[this.parent.nodes.indexOf(this) + 1] || null
  }
  before(node) {
    this.parent.insertBefore(node, this)
  }
  contains(e) {
    return !!e && (e === this || this.contains(e.parent))
  }
  remove() {
    if (this.parent) this.parent.nodes = this.parent.nodes.filter((n) => n !== this)
    this.parent = null
  }
}

class Text extends Node {
  nodeName = "#text"
  constructor(text) {
    super()
    this.nodeValue = String(text)
  }
}

class Element extends Node {
  constructor(tag) {
    super()
    Object.assign(this, { tag, nodeName: tag.toUpperCase(), nodes: [], attributes: {}, listeners: {}, dataset: {}, value: "", files: [], checked: false, classList: { add() {}, remove() {}, toggle() {} } })
  }
  get childNodes() {
    return this.nodes
  }
  get firstChild() {
    return this.nodes[0] || null
  }
  get textContent() {
    return this.nodes.map((n) => n.nodeValue ?? n.textContent).join("")
  }
  set textContent(text) {
    this.replaceChildren(text)
  }
  get children() {
    return this.nodes.filter((n) => n instanceof Element)
  }
  get childElementCount() {
    return this.children.length
  }
  get firstElementChild() {
    return this.children[0] || null
  }
  get isConnected() {
    return this === document.body || !!this.parent?.isConnected
  }
  append(...nodes) {
    for (const n of nodes) this.insertBefore(n instanceof Node ? n : new Text(n), null)
  }
  prepend(...nodes) {
    const old = this.nodes.splice(0)
    this.append(...nodes, ...old)
  }
  insertBefore(node, next) {
    node.remove()
    node.parent = this
    this.nodes.splice(next ? this.nodes.indexOf(next) : this.nodes.length, 0, node)
  }
  replaceChildren(...nodes) {
    for (const n of this.children) n.parent = null
    this.nodes = []
    this.append(...nodes)
  }
  all() {
    return this.children.flatMap((c) => [c, ...c.all()])
  }
  addEventListener(type, fn) {
    ;(this.listeners[type] ||= new Set()).add(fn)
  }
  fire(type, more) {
    for (const fn of this.listeners[type] || []) fn({ type, target: this, currentTarget: this, preventDefault() {}, ...more })
  }
  getAttributeNames() {
    return Object.keys(this.attributes)
  }
  getAttribute(name) {
    return this.attributes[name] ?? null
  }
  setAttribute(name, value) {
    this.attributes[name] = value
    if (name === "hidden") this.hidden = true
  }
  removeAttribute(name) {
    delete this.attributes[name]
  }
  /** Supports only [attribute] selectors. */
  closest(selector) {
    return selector.slice(1, -1) in this.attributes ? this : this.parent?.closest(selector)
  }
  querySelector() {
    return null
  }
  /** Supports only [data-…] selectors. */
  querySelectorAll(selector) {
    return this.all().filter((e) => selector.slice(6, -1) in e.dataset)
  }
  scrollIntoView() {}
  setSelectionRange() {}
  focus() {}
  blur() {}
  showModal() {}
  close() {}
}

/** Runs all pending callbacks that do not wait for a timer. */
export async function settle() {
  for (let i = 0; i < 50; i++) await new Promise((done) => setImmediate(done))
}

/** Creates a fake app whose requests are handled by respond(method, url, request). @param {import("node:test").TestContext} t */
export function page(t, respond) {
  const body = new Element("body")
  Object.assign(globalThis, { window: globalThis, Element, document: { body, hidden: false, createTextNode: (text) => new Text(text), createElement: (tag) => new Element(tag), createElementNS: (_, tag) => new Element(tag), querySelector: () => null }, location: new URL("http://x/ui/"), addEventListener() {}, removeEventListener() {}, dispatchEvent() {}, confirm: () => true })
  t.mock.method(globalThis, "fetch", async (url, options) => respond(options.method, new URL(url, "http://x"), options))
  const shownMessages = [], navigations = [], api = new Api()
  const app = {
    api, config: { member: "n1" }, guards: new Set(), readOnly: () => false,
    shell: { toast: (text) => { shownMessages.push(text); return { close() {} } }, showError: (err) => shownMessages.push(err.message), tools: new Element("div"), curl() {} },
    settings: { get: (_, otherwise = "") => otherwise, set() {} },
    route: { go: (to) => navigations.push(to), address: { section: "events", query: {} } },
    selection: { list: () => [], toggle() {} },
  }
  const named = (name, within = body) => within.all().filter((e) => ["button", "a", "li"].includes(e.tag) && e.textContent.trim() === name)
  return {
    app, shownMessages, navigations, body,
    /** Clicks the last element with the name. */
    click(name, within) {
      const e = named(name, within).at(-1)
      if (!e) throw new Error(`there is no ${name} in: ${body.textContent}`)
      e.attributes.type === "submit" ? e.parent.parent.fire("submit") : e.fire("click")
    },
    /** Changes properties of the control with a label, as the user's input does. */
    enter(label, properties) {
      let e = Object.assign(this.control(label), properties)
      for (; e; e = e.parent) e.fire("input")
    },
    has: (name, within) => named(name, within).length > 0,
    /** Finds a control by its label. */
    control: (label) => body.all().find((e) => e.tag === "label" && e.textContent.trim() === label && e.attributes.for)?.parent.children[1] ||
      body.all().find((e) => e.tag === "label" && e.textContent.trim() === label).children[0],
    text: () => body.textContent,
  }
}

/** Creates an action, as a click does. */
export const newAction = (signal = new AbortController().signal) =>
  ({ signal, onRetry() {}, unresolved: new Map(), mayBeApplied: false, hasWritten: false })

/** Creates a response of the server. */
export const serverResponse = (zxid, body, more = {}) => new Response(typeof body === "string" ? body : JSON.stringify(body), { ...more, headers: { "Holt-Zxid": String(zxid), ...more.headers } })

/** Creates an error response. */
export const errorResponse = (zxid, status, code) => serverResponse(zxid, { status, code, zxid }, { status })

/** Delays a response: held is a promise that open resolves, optionally with the response. */
export function gate() {
  let open = () => {}
  const held = new Promise((done) => { open = done })
  return { held, open }
}

/** Creates an API client that knows only policies and an empty history. It takes the caller's permissions by the path of each policy. */
export function withPolicies(policies) {
  const within = (top) => Object.keys(policies).filter((path) => isBelow(path, top)).map((path) => ({ path, may: policies[path] }))
  const may = (path) => policies[path] ?? (path === "/" ? "cdrwa" : may(parent(path)))
  return {
    epoch: 0,
    zxid: 7,
    url: (_, path) => path,
    request: async (_, top) => ({ json: async () => ({ policies: within(top).filter((p) => p.may), left_out: within(top).filter((p) => !p.may).length }) }),
    get: async (route, _, { query }) => (route === "/v1/history" ? { changes: [] } : { access: { may: may(query.path) } }),
  }
}
