// Parses /metrics, which is in the Prometheus text format.

import { Problem } from "../connection/problems.js"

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

/** Adds up the samples that have the name. @param {Sample[]} samples @param {string} name */
export const sum = (samples, name) => samples.reduce((n, s) => (s.name === name ? n + s.value : n), 0)
