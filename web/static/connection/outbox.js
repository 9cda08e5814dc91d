// The queue of messages from the hub to one tab. The browser's own queue is unbounded, so a tab that cannot keep up
// would do nothing but process messages.

export const MAX_QUEUED = 20000 // the maximum number of queued events per tab; more are replaced by a reset

/** Sends messages in batches, one batch at a time. Messages that arrive before the tab acknowledges a batch form the
 * next one. */
export class Outbox {
  /** @param {MessagePort} port */
  constructor(port) {
    this.port = port
    this.waiting = /** @type {any[]} */ ([])
    this.size = 0 // the number of queued events; a message without events counts as one
    this.sent = false // whether a batch is in flight
  }

  /** @param {any} m */
  post(m) {
    this.waiting.push(m)
    this.size += m.data?.events?.length || 1
    if (!this.sent) this.next()
    else if (this.size > MAX_QUEUED) this.replaceWithReset()
  }

  /** Sends the queued messages once the tab has acknowledged the previous batch. */
  next() {
    this.sent = this.waiting.length > 0
    if (this.sent) this.port.postMessage(this.waiting.splice(0))
    this.size = 0
  }

  /** Replaces the queued server messages with a reset, and keeps the latest stream status. */
  replaceWithReset() {
    let data, link, lost
    let leader, reason = "lagged"
    for (const m of this.waiting) {
      if (m.link) link = m
      else if (m.lost) lost = m
      else {
        leader = m.data.leader ?? leader
        if (m.data.reason === "restored") reason = "restored" // after a restore, zxids may be lower than those the tab has seen
        data = { zxid: m.data.zxid, leader, reason }
      }
    }
    this.waiting = [data && { name: "reset", data }, link, lost].filter(Boolean)
    this.size = this.waiting.length
  }
}
