// Formats times, durations, counts and sizes.

const relative = new Intl.RelativeTimeFormat("en", { numeric: "auto" })
const local = new Intl.DateTimeFormat(undefined, { dateStyle: "medium", timeStyle: "medium" })
const day = new Intl.DateTimeFormat(undefined, { dateStyle: "short", timeStyle: "short" })
const clock = new Intl.DateTimeFormat(undefined, { timeStyle: "medium" })
const numbers = new Intl.NumberFormat("en")
const steps = /** @type {[Intl.RelativeTimeFormatUnit, number][]} */ ([
  ["second", 1e3], ["minute", 6e4], ["hour", 36e5], ["day", 864e5], ["month", 2592e6], ["year", 31536e6]])

/** Formats a time relative to now. @param {number} ms since the Unix epoch */
export function ago(ms, now = Date.now()) {
  const d = ms - now
  let [unit, size] = steps[0]
  for (const s of steps) if (Math.abs(d) >= s[1]) [unit, size] = s
  return relative.format(Math.round(d / size), unit)
}

/** Formats a time in the local time zone. @param {number} ms */
export function localTime(ms) {
  return local.format(ms)
}

/** Formats a time without its date. @param {number} ms */
export const timeOfDay = (ms) => clock.format(ms)

/** Formats a time in a short form. @param {number} ms */
export const shortTime = (ms) => day.format(ms)

/** Formats a duration, as in 1.5 s, 3 min or 2 h 5 min. @param {number} ms */
export function duration(ms) {
  if (ms < 1000) return `${Math.round(ms)} ms`
  if (ms < 6e4) return `${Math.round(ms / 100) / 10} s`
  const m = Math.round(ms / 6e4)
  if (m < 60) return `${m} min`
  if (m < 2880) return `${Math.floor(m / 60)} h` + (m % 60 ? ` ${m % 60} min` : "")
  return `${Math.round(m / 1440)} days`
}

/** Formats a number with thousands separators. @param {number} n */
export function count(n) {
  return numbers.format(n)
}

/** Formats a count with its noun, as in "1 child" or "2 children".
 * @param {number} n @param {string} one @param {string} [pluralForm] */
export function plural(n, one, pluralForm = one + "s") {
  return `${count(n)} ${n === 1 ? one : pluralForm}`
}

/** Formats a number of bytes. @param {number} n */
export function size(n) {
  for (const [unit, step] of /** @type {[string, number][]} */ ([["TiB", 2 ** 40], ["GiB", 2 ** 30], ["MiB", 2 ** 20], ["KiB", 2 ** 10]])) {
    if (n >= step) return `${count(Math.round((n / step) * 10) / 10)} ${unit}`
  }
  return plural(Math.round(n), "byte")
}
