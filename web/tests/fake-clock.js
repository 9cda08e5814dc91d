// Virtual time for tests. The mock timers of node:test are not used, because they differ between Node.js releases.

/** Replaces setTimeout, setInterval and Date.now until the test ends. */
export class Clock {
  /** @param {import("node:test").TestContext} t */
  constructor(t) {
    this.now = 1e12
    this.last = 0
    /** @type {Map<number, { at: number, every: number, run: () => void }>} */
    this.timers = new Map()
    t.mock.method(Date, "now", () => this.now)
    t.mock.method(globalThis, "setTimeout", (fn, ms, ...args) => this.begin(() => fn(...args), ms, 0))
    t.mock.method(globalThis, "setInterval", (fn, ms, ...args) => this.begin(() => fn(...args), ms, Math.max(1, ms || 0)))
    for (const end of ["clearTimeout", "clearInterval"]) t.mock.method(globalThis, end, (id) => { this.timers.delete(id) })
  }
  begin(run, ms, every) {
    this.timers.set(++this.last, { at: this.now + Math.max(1, ms || 0), every, run })
    return this.last
  }
  /** Advances the time, and runs each timer in order when it is due. @param {number} ms */
  pass(ms) {
    const until = this.now + ms
    for (;;) {
      const [id, timer] = [...this.timers].reduce((a, b) => (b[1].at < a[1].at ? b : a), [0, { at: Infinity, every: 0, run() {} }])
      if (timer.at > until) break
      this.now = timer.at
      if (timer.every) timer.at += timer.every
      else this.timers.delete(id)
      timer.run()
    }
    this.now = until
  }
}
