// Small time series charts. Each chart also states its values as text.

import { h, fill } from "./dom.js"

const POINTS = 60
const WIDTH = 240
const HEIGHT = 56

/** Returns the points of the polylines through the values, with the latest on the right. A null value ends a line.
 * @param {(number | null)[]} values @param {number} max */
export function lines(values, max) {
  const all = /** @type {string[][]} */ ([[]])
  values.forEach((v, i) => {
    if (v === null) all.push([])
    else all[all.length - 1].push(`${(((i + POINTS - values.length) / (POINTS - 1)) * WIDTH).toFixed(1)},${(HEIGHT - (v / max) * HEIGHT).toFixed(1)}`)
  })
  return all.filter((l) => l.length).map((l) => (l[1] ? l : [l[0], l[0]]).join(" "))
}

/** Creates a chart whose second series is dashed. add() takes the next value of each series, or null for a gap.
 * @param {string} title
 * @param {string[]} names the names of the series; "" for a single series
 * @param {(n: number) => string} format formats a value */
export function chart(title, names, format) {
  const series = names.map(() => /** @type {(number | null)[]} */ ([]))
  const captions = names.map((_, i) => h("p", { class: "quiet" }, !i && "Measuring…"))
  const svg = h("svg", { viewBox: `0 0 ${WIDTH} ${HEIGHT}`, preserveAspectRatio: "none", "aria-hidden": "true" })
  return {
    element: h("section", { class: "card chart" }, h("h3", null, title), captions, svg),
    /** @param {(number | null)[]} values */
    add(values) {
      values.forEach((v, i) => {
        series[i] = [...series[i], v].slice(-POINTS)
        const all = series[i].filter((n) => n !== null)
        fill(captions[i], names[i] && `${i ? "┄┄" : "──"} ${names[i]}: `, v === null ? "none" : format(v), " now", all.length > 0 && `, ${format(Math.min(...all))} to ${format(Math.max(...all))} seen`)
      })
      const max = Math.max(0, ...series.flat().filter((n) => n !== null)) || 1
      fill(svg, series.map((k, i) => lines(k, max).map((points) => h("polyline", { points, class: i && "second" }))))
    },
  }
}
