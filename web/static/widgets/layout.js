// The parts from which every view is built, so that all views look alike: the page, its cards and their filters.

import { h } from "./dom.js"

const DEBOUNCE_MS = 250 // after a keystroke in a search input
const SEARCH_MAX = 256 // bytes of search text that the server accepts

/** Creates a heading with buttons at the end of its line. @param {HTMLElement} heading @param {any} actions */
const titleRow = (heading, actions) => h("div", { class: "title" }, heading, actions && h("div", { class: "row" }, actions))

/** Creates the element of a view.
 * @param {string} title @param {{intro?: any, actions?: any, className?: string}} options @param {...any} content */
export const page = (title, { intro, actions, className = "" }, ...content) => h("section", { class: `page ${className}` },
  h("div", null, titleRow(h("h2", null, title), actions), intro && h("p", { class: "quiet" }, intro)), content)

/** Creates a card. Its heading can receive the focus from a script.
 * @param {any} title @param {{actions?: any, label?: string}} options label is required unless the title is a string
 * @param {...any} content */
export const card = (title, { actions, label = title }, ...content) => h("section", { class: "card", "aria-label": label },
  titleRow(h("h3", { tabindex: -1 }, title), actions), content)

/** Puts the controls that filter a list into one row. Use field() to label them. @param {...any} controls */
export const filterBar = (...controls) => h("div", { class: "filters" }, controls)

/** Creates the text input of a filter. onChange is called when the user stops typing, unless the input has left the
 * document by then.
 * @param {string} placeholder @param {() => void} onChange @param {number} [delay] in ms */
export function searchInput(placeholder, onChange, delay = DEBOUNCE_MS) {
  let timer = 0
  const input = h("input", { type: "search", placeholder, maxlength: SEARCH_MAX, spellcheck: "false", autocomplete: "off", oninput: () => {
    clearTimeout(timer)
    if (delay) timer = window.setTimeout(() => input.isConnected && onChange(), delay)
    else onChange()
  } })
  return input
}
