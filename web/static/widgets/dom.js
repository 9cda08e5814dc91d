// Helpers that create and update DOM elements. Text is always inserted as text and never parsed as markup.

const SVG = "http://www.w3.org/2000/svg"
const svgTags = new Set(["svg", "path", "polyline", "line", "rect", "circle", "g", "title"])

/** Flattens nested children and drops the omitted ones. It runs for every element, and Array.flat is much slower.
 * @param {any[]} children @param {any[]} [flat] */
function flatten(children, flat = []) {
  for (const child of children) {
    if (Array.isArray(child)) flatten(child, flat)
    else if (child !== null && child !== undefined && child !== false) flat.push(child)
  }
  return flat
}

/** The listeners that h has given to each element, by event type. patch exchanges them.
 * @type {WeakMap<Element, Record<string, (event: Event) => void>>} */
const listeners = new WeakMap()

/** @param {Event} event */
function callListener(event) {
  listeners.get(/** @type {Element} */ (event.currentTarget))?.[event.type]?.(event)
}

/** @param {Element} e @param {string} type @param {(event: Event) => void} listener */
function listen(e, type, listener) {
  listeners.set(e, { ...listeners.get(e), [type]: listener })
  e.addEventListener(type, callListener)
}

/** Creates an element, as in h("button", {class: "go", onclick: f, disabled: false}, "text", child). Props that start
 * with "on" are event listeners, and true sets an empty attribute. Props and children that are false, null or
 * undefined are omitted.
 * @template {string} T @param {T} tag @param {Record<string, any> | null} [props] @param {...any} children
 * @returns {T extends keyof HTMLElementTagNameMap ? HTMLElementTagNameMap[T] : HTMLElement} */
export function h(tag, props, ...children) {
  const e = /** @type {any} */ (svgTags.has(tag) ? document.createElementNS(SVG, tag) : document.createElement(tag))
  for (const name in props) {
    const value = props[name]
    if (value === false || value === null || value === undefined) continue
    if (name.startsWith("on")) listen(e, name.slice(2), value)
    else if (name === "value" || name === "checked" || name === "indeterminate") e[name] = value
    else e.setAttribute(name, value === true ? "" : String(value))
  }
  if (children.length) e.append(...flatten(children))
  return e
}

/** @param {any[]} children @returns {ChildNode[]} */
const toNodes = (children) => flatten(children).map((child) => (child.nodeName ? child : document.createTextNode(child)))

/** Replaces the children of an element. A node that is already one of them stays in the document, and keeps the focus.
 * @param {Element} e @param {...any} children */
export function fill(e, ...children) {
  const nodes = new Set(toNodes(children))
  for (const old of [...e.childNodes]) if (!nodes.has(old)) old.remove()
  let next = e.firstChild
  for (const node of nodes) {
    // Moving the focused node would blur it, so its siblings move around it.
    const stays = node === next || (node.parentNode === e && node.contains(document.activeElement))
    if (stays) next = node.nextSibling
    else e.insertBefore(node, next)
  }
}

/** Makes the content of an element equal to newly created children. An existing node with the same identity stays, and
 * takes over the attributes, listeners and content of the new one. That keeps the focus, a selection and a click in progress.
 *
 * Any of the new nodes may be discarded, so do not keep a reference to one: a listener finds its element in
 * event.currentTarget. Use fill for form fields, and for elements that update themselves.
 * @param {Element} e @param {...any} children */
export function patch(e, ...children) {
  /** The existing nodes of each identity, with the first one last. @type {Map<string, ChildNode[]>} */
  const existing = new Map()
  for (const node of [...e.childNodes].reverse()) {
    const id = identity(node)
    if (!existing.has(id)) existing.set(id, [])
    existing.get(id)?.push(node)
  }
  fill(e, toNodes(children).map((node) => {
    const kept = existing.get(identity(node))?.pop()
    if (!kept) return node
    if (kept instanceof Element) patchElement(kept, /** @type {Element} */ (node))
    else if (kept.nodeValue !== node.nodeValue) kept.nodeValue = node.nodeValue
    return kept
  }))
}

/** Identifies a node among its siblings by its data-key, or else by its class. A control is identified by its label
 * instead of its class, so that it never turns into another action under the pointer.
 * @param {Node} node */
function identity(node) {
  if (!(node instanceof Element)) return node.nodeName
  const isControl = node.nodeName === "BUTTON" || node.nodeName === "A"
  const name = isControl ? node.getAttribute("aria-label") ?? node.textContent : node.getAttribute("class")
  return `${node.nodeName} ${node.getAttribute("data-key") ?? name}`
}

/** @param {Element} kept @param {Element} model */
function patchElement(kept, model) {
  for (const name of [...kept.getAttributeNames(), ...model.getAttributeNames()]) {
    if (name === "open") continue // The user decides whether details are open.
    const value = model.getAttribute(name)
    if (value === null) kept.removeAttribute(name)
    else if (value !== kept.getAttribute(name)) kept.setAttribute(name, value)
  }
  listeners.delete(kept)
  for (const [type, listener] of Object.entries(listeners.get(model) || {})) listen(kept, type, listener)
  patch(kept, [...model.childNodes])
}

let ids = 0
/** Returns a unique element ID. */
export function uniqueId(prefix = "x") {
  return `${prefix}-${++ids}`
}

/** Creates a label with its control below it.
 * @param {string | (string | Node)[]} label @param {HTMLElement} control @param {string} [hint] */
export function field(label, control, hint) {
  control.id ||= uniqueId("field")
  const note = hint ? h("small", { id: control.id + "-hint" }, hint) : null
  if (note) control.setAttribute("aria-describedby", note.id)
  return h("div", { class: "field" }, h("label", { for: control.id }, label), control, note)
}

/** Creates a tab list following the WAI-ARIA pattern. It has a single panel, whose content the caller replaces.
 * @param {string} label @param {{id: string, text: string}[]} list @param {string} chosen
 * @param {(id: string) => void} choose */
export function tabs(label, list, chosen, choose) {
  const panel = h("div", { role: "tabpanel", class: "panel", id: uniqueId("panel"), tabindex: 0 })
  const buttons = list.map((t) =>
    h("button", { role: "tab", type: "button", id: uniqueId("tab"), "data-tab": t.id, "aria-controls": panel.id,
      onclick: () => pick(t.id) }, t.text))
  const bar = h("div", { role: "tablist", "aria-label": label, class: "tabs", onkeydown: move }, buttons)
  /** @param {KeyboardEvent} e */
  function move(e) {
    const shown = buttons.filter((b) => !b.hidden)
    const at = shown.indexOf(/** @type {any} */ (e.target))
    const to = { ArrowRight: at + 1, ArrowLeft: at - 1, Home: 0, End: shown.length - 1 }[e.key]
    if (to === undefined) return
    e.preventDefault()
    const b = shown[(to + shown.length) % shown.length]
    b.focus()
    pick(b.dataset.tab || "")
  }
  /** @param {string} id */
  function mark(id) {
    for (const b of buttons) {
      const selected = b.dataset.tab === id
      b.setAttribute("aria-selected", String(selected))
      b.tabIndex = selected ? 0 : -1
      if (selected) panel.setAttribute("aria-labelledby", b.id)
    }
  }
  /** @param {string} id */
  function pick(id) {
    mark(id)
    choose(id)
  }
  mark(chosen)
  /** Shows or hides a tab. @param {string} id @param {boolean} shown */
  function offer(id, shown) {
    for (const b of buttons) if (b.dataset.tab === id) b.hidden = !shown
  }
  return { bar, panel, mark, offer }
}
