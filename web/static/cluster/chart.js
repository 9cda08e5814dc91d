// A chart of time series, with axes and a legend. The legend states the values at the latest time, or at the time that the
// pointer or the arrow keys select.

import { h, fill } from "../widgets/dom.js"

const SIZE = 1000 // of the square in which the lines are drawn, before the browser stretches it
const COLOURS = 7 // the number of colours in cluster.css
const TIME_TICK = 180000 // ms between two labels of the time axis
const LAST_LABEL = 0.93 // of the time axis; a label further right would stick out of the chart on a phone

const minute = new Intl.DateTimeFormat(undefined, { timeStyle: "short" })
const second = new Intl.DateTimeFormat(undefined, { timeStyle: "medium" })
const digits = new Intl.NumberFormat("en", { maximumSignificantDigits: 3, maximumFractionDigits: 3, roundingPriority: "lessPrecision" })
const compact = new Intl.NumberFormat("en", { notation: "compact", maximumSignificantDigits: 3 })

/** Returns round values from 0 to at least max, at most five steps apart. @param {number} max */
export function valueTicks(max) {
  max ||= 1
  const power = 10 ** Math.floor(Math.log10(max / 5))
  const step = power * ([1, 2, 5].find((n) => n * power * 5 >= max) || 10)
  return Array.from({ length: Math.ceil(max / step - 1e-9) + 1 }, (_, i) => Number((i * step).toPrecision(6)))
}

/** Returns the round times between two times. @param {number} start @param {number} end */
export function timeTicks(start, end) {
  const first = Math.ceil(start / TIME_TICK)
  return Array.from({ length: Math.floor(end / TIME_TICK) - first + 1 }, (_, i) => (first + i) * TIME_TICK)
}

/** Returns the round times whose labels fit below the chart. @param {number} start @param {number} span */
export const labelledTimes = (start, span) => timeTicks(start, start + LAST_LABEL * span)

/** Returns the points of the polylines through the values. A null value ends a line, and a lone value becomes a dot.
 * @param {Series} values @param {number} max */
export function lines(values, max) {
  const all = /** @type {string[][]} */ ([[]])
  values.forEach((v, i) => {
    if (v === null) all.push([])
    else all[all.length - 1].push(`${Math.round((i / (values.length - 1)) * SIZE)},${Math.round(SIZE - (v / max) * SIZE)}`)
  })
  return all.filter((l) => l.length).map((l) => (l[1] ? l : [l[0], l[0]]).join(" "))
}

/** @param {ChartLine} line */
const lineClass = (line) => `line colour-${line.colour % COLOURS}${line.dashed ? " dashed" : ""}`

/** Positions an element from the left. The page's policy forbids style attributes, but not the style property.
 * @param {HTMLElement} e @param {number} fraction */
function place(e, fraction) {
  e.style.left = `${100 * fraction}%`
  return e
}

/** Creates a chart.
 * @param {string} title
 * @param {{unit: string, suffix: string, total?: boolean, control?: HTMLElement}} options unit names the value axis, suffix
 *   follows each value, and total adds the sum of the lines to the legend */
export function chart(title, { unit, suffix, total, control }) {
  let data = /** @type {ChartData} */ ({ lines: [], start: 0, step: 0, length: 0, latest: 0 })
  let selected = /** @type {number | null} */ (null)
  const valueAxis = h("div", { class: "value-axis", "aria-hidden": "true" }), timeAxis = h("div", { class: "time-axis", "aria-hidden": "true" })
  const svg = h("svg", { viewBox: `0 0 ${SIZE} ${SIZE}`, preserveAspectRatio: "none", "aria-hidden": "true" })
  const cursor = h("div", { class: "cursor" }), caption = h("p", { class: "quiet" }), legend = h("ul", { class: "legend", "aria-label": `Legend of ${title}` })
  const plot = h("div", { class: "plot", tabindex: 0, role: "slider", "aria-label": `Time in the chart of ${title}`, "aria-valuemin": 0,
    onpointermove: point, onpointerdown: point, onkeydown: move, onblur: () => select(null),
    onpointerleave: (/** @type {PointerEvent} */ e) => e.pointerType === "touch" || select(null) }, svg, cursor)
  const format = (/** @type {number | null} */ n) => (n === null ? "–" : (n >= 1000 ? Math.round(n).toLocaleString("en") : digits.format(n)) + suffix)

  /** @param {PointerEvent} e */
  function point(e) {
    const box = plot.getBoundingClientRect()
    select(Math.round(((e.clientX - box.left) / box.width) * (data.length - 1)))
  }
  /** @param {KeyboardEvent} e */
  function move(e) {
    const at = selected ?? data.latest
    const to = { ArrowLeft: at - 1, ArrowRight: at + 1, PageDown: at - 12, PageUp: at + 12, Home: 0, End: data.latest }[e.key]
    if (to === undefined) return
    e.preventDefault()
    select(to)
  }
  /** @param {number | null} index null follows the latest values */
  function select(index) {
    selected = index === null ? null : Math.max(0, Math.min(data.latest, index))
    const at = selected ?? data.latest, time = second.format(data.start + at * data.step)
    const measured = data.lines.map((l) => l.values[at]).filter((v) => v !== null)
    const entries = data.lines.map((l) => `${l.name} ${format(l.values[at])}`)
    fill(caption, `At ${time}`, total && measured.length > 0 && [": ", h("strong", null, format(measured.reduce((a, b) => a + b))), " in total"])
    fill(legend, data.lines.map((l) => h("li", null, h("svg", { "aria-hidden": "true" }, h("line", { class: lineClass(l), x1: 1, x2: 21, y1: 5, y2: 5 })),
      h("bdi", null, l.name), " ", h("strong", null, format(l.values[at])))))
    place(cursor, at / (data.length - 1)).hidden = selected === null
    Object.assign(plot, { ariaValueMax: data.latest, ariaValueNow: at, ariaValueText: `${time}: ${entries.join(", ")}` })
  }
  return {
    element: h("section", { class: "chart", "aria-label": title }, h("div", { class: "title" }, h("h4", null, title, " ", h("small", null, unit)), control),
      h("div", { class: "axes" }, valueAxis, plot, timeAxis), caption, legend),
    /** @param {ChartData} next */
    draw(next) {
      const shift = Math.round((next.start - data.start) / next.step)
      data = next
      const ticks = valueTicks(Math.max(0, ...data.lines.map((l) => Math.max(...l.values.map(Number))))), top = ticks[ticks.length - 1]
      const span = (data.length - 1) * data.step, times = timeTicks(data.start, data.start + span)
      fill(valueAxis, ticks.map((v) => h("span", null, (top < 10000 ? digits : compact).format(v))))
      fill(timeAxis, labelledTimes(data.start, span).map((t) => place(h("span", null, minute.format(t)), (t - data.start) / span)))
      fill(svg, ticks.map((v) => SIZE - (v / top) * SIZE).map((y) => h("line", { class: "grid", x1: 0, x2: SIZE, y1: y, y2: y })),
        times.map((t) => ((t - data.start) / span) * SIZE).map((x) => h("line", { class: "grid", x1: x, x2: x, y1: 0, y2: SIZE })),
        data.lines.map((l) => lines(l.values, top).map((points) => h("polyline", { points, class: lineClass(l) }))))
      select(selected === null ? null : selected - shift) // the selection stays at its time
    },
  }
}
