// What the hub has to tell one tab. A browser queues messages without a limit, and a page that is slower than they come does nothing else.

export const BEHIND = 20000 // events that wait for a tab; more become a reset

/** Outbox sends lists of messages, one list at a time: what comes until the tab has taken it goes together into the next. */
export class Outbox {
  /** @param {MessagePort} port */
  constructor(port) {
    this.port = port
    this.waiting = /** @type {any[]} */ ([])
    this.size = 0 // of waiting, in events; a message without any counts as one
    this.sent = false // whether a list is on its way
  }

  /** @param {any} m */
  post(m) {
    this.waiting.push(m)
    this.size += m.data?.events?.length || 1
    if (!this.sent) this.next()
    else if (this.size > BEHIND) this.shorten()
  }

  /** next sends what waits, now that the tab has all before it. */
  next() {
    this.sent = this.waiting.length > 0
    if (this.sent) this.port.postMessage(this.waiting.splice(0))
    this.size = 0
  }

  /** shorten leaves a reset for what the server said, and the last word on the stream. */
  shorten() {
    let data, link, lost
    let leader, reason = "lagged"
    for (const m of this.waiting) {
      if (m.link) link = m
      else if (m.lost) lost = m
      else {
        leader = m.data.leader ?? leader
        if (m.data.reason === "restored") reason = "restored" // after which zxids may be lower than those the tab has seen
        data = { zxid: m.data.zxid, leader, reason }
      }
    }
    this.waiting = [data && { name: "reset", data }, link, lost].filter(Boolean)
    this.size = this.waiting.length
  }
}
