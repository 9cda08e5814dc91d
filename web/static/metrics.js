// Parses /metrics, which is in the Prometheus text format, and computes the changes between two scrapes.

import { Problem } from "./problems.js"

// Further samples are ignored.
const SAMPLES_MAX = 20000

const line = /^\s*([A-Za-z_:][\w:]*)\s*(?:\{(.*)\})?\s+(\S+)(?:\s+-?\d+)?\s*$/
const label = /(\w+)\s*=\s*"((?:[^"\\]|\\.)*)"/g

/** @param {string} s */
const number = (s) => Number(s.replace(/Inf$/, "Infinity"))

/** Parses a scrape, skipping any line that it does not understand. @param {string} text */
export function parse(text) {
  const samples = /** @type {Sample[]} */ ([])
  for (const l of text.split("\n")) {
    const m = line.exec(l)
    if (!m || (m[3] !== "NaN" && isNaN(number(m[3])))) continue
    const labels = [...(m[2] || "").matchAll(label)].map(([, k, v]) => [k, v.replace(/\\(.)/g, (_, c) => (c === "n" ? "\n" : c))])
    if (samples.push({ name: m[1], labels: Object.fromEntries(labels), value: number(m[3]) }) === SAMPLES_MAX) break
  }
  return samples
}

/** Scrapes the metrics of this member. @param {App} app */
export async function metrics(app) {
  const samples = parse(await (await app.api.request("GET", app.api.url("/metrics"))).text())
  if (!samples.length) throw new Problem({ code: "unreachable", detail: "The response did not come from holt." })
  return samples
}

/** Returns the increase of each sample since an earlier scrape. @param {Sample[]} before @param {Sample[]} after */
export function since(before, after) {
  const key = (/** @type {Sample} */ s) => s.name + JSON.stringify(s.labels)
  const old = new Map(before.map((s) => [key(s), s.value]))
  return after.map((s) => ({ ...s, value: s.value - (old.get(key(s)) || 0) }))
}

/** Adds up the samples that have the name. @type {SampleAggregator} */
export const sum = (samples, name, counts = () => true) => samples.reduce((n, s) => (s.name === name && counts(s.labels) ? n + s.value : n), 0)

/** Estimates the quantile q (0 to 1) of a histogram by linear interpolation within its bucket. For the last bucket it
 * returns the lower bound. Returns null if the histogram is empty.
 * @type {(q: number, ...of: Parameters<SampleAggregator>) => number | null} */
export function quantile(q, samples, name, counts = () => true) {
  const by = new Map()
  for (const s of samples) {
    if (s.name === name + "_bucket" && counts(s.labels)) by.set(number(s.labels.le), (by.get(number(s.labels.le)) || 0) + s.value)
  }
  const want = q * by.get(Infinity)
  let [low, below] = [0, 0]
  for (const [le, n] of [...by].sort((a, b) => a[0] - b[0])) {
    if (n >= want && n > below) return le === Infinity ? low : low + (le - low) * Math.max(0, (want - below) / (n - below))
    ;[low, below] = [le, n]
  }
  return null
}
