// The icons. Each is one stroked path on a grid of 16 by 16 units.

import { h } from "./dom.js"

const paths = {
  check: "m3 8.5 3.5 3.5 6.5-8",
  close: "m4 4 8 8m0-8-8 8",
  copy: "M6 6h8v8H6zM3.5 10H2V2h8v1.5",
  edit: "m2.5 13.5.5-3 8-8L13.5 5l-8 8zM9.5 4 12 6.5",
  import: "M4.5 6V2h6l3 3v9h-9v-2M1.5 9H9M7 7l2 2-2 2",
  more: "M2.6 7.6h.8v.8h-.8zm5 0h.8v.8h-.8zm5 0h.8v.8h-.8z",
  options: "M2 5h7m3 0h2M2 11h2m3 0h7M9 3h3v4H9zM4 9h3v4H4z",
  plus: "M8 3v10M3 8h10",
  refresh: "M13 5.5A5.5 5.5 0 1 0 13.3 9.5M13.5 2v3.5H10",
  search: "M7 2.5a4.5 4.5 0 1 0 .01 0M10.5 10.5 14 14",
  sort: "M5 3v10m-2.5-2.5L5 13l2.5-2.5M11 13V3M8.5 5.5 11 3l2.5 2.5",
  trash: "M2.5 4.5h11M6 4.5V2h4v2.5m-6 0 .5 9.5h7l.5-9.5",
  upload: "M8 10V2.5M5 5.5l3-3 3 3M2.5 10v3.5h11V10",
}

/** @typedef {keyof typeof paths} IconName */

/** @param {IconName} name */
export const icon = (name) => h("svg", { class: "icon", viewBox: "0 0 16 16", "aria-hidden": "true" }, h("path", { d: paths[name] }))

/** Creates a button that shows only an icon. The label is its tooltip and its accessible name.
 * @param {IconName} name @param {string} label @param {(e: MouseEvent) => void} onclick @param {string} [className] */
export const iconButton = (name, label, onclick, className = "") =>
  h("button", { type: "button", class: `icon-button ${className}`, "aria-label": label, title: label, onclick }, icon(name))
