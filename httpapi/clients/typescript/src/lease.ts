import type { Closer } from "./closer.js";
import { bestCause, type Cluster, messageOf, PATIENCE, type Request } from "./cluster.js";
import { HoltError, OutcomeUnknown, SessionExpired, Unavailable } from "./errors.js";
import { Lifetime, Stopwatch } from "./lifetime.js";

/** The share of the timeout that the client relies on. The rest allows for clock drift and late timers. */
const USABLE_SHARE = 0.95;
/** The longest time between two looks at the clocks. Timers do not notice that the machine has slept. */
const TICK = 250;
/** The share of the timeout after which an unanswered renewal is sent again, to another member. */
const EXTRA_RENEWAL_SHARE = 1 / 16;
/** A timer that is later than this shows a busy event loop or a throttled browser tab. */
const MAX_TIMER_DELAY = 50;
/** The most copies in flight while timers are late. The TLS handshakes of more could overload the event loop. */
const MAX_LATE_COPIES = 16;

/** Counts the copies of all clients, because they share the event loop. */
let copiesInFlight = 0;

interface Opened {
  id: string;
  owner: string;
  timeout_ms: number;
}

async function renew(cluster: Cluster, session: Opened, limits: Partial<Request>): Promise<Stopwatch> {
  const route = `/v1/sessions/${session.id}/keepalive`;
  return (await cluster.call({ method: "POST", route, renewalTimeout: session.timeout_ms / 4, unqueued: true, ...limits })).sent;
}

/** The lifetime of a session. It renews the session, and ends before the servers can expire it. */
export class Lease extends Lifetime {
  readonly cluster: Cluster;
  readonly owner: string;
  readonly timeout: number;
  /** Ends when `close` is called. A loss closes nothing, because the session's work may still be running. */
  readonly unclosed = new Lifetime();
  readonly #closer: Closer;
  readonly #session: Opened;
  #renewed: Stopwatch;
  #renewalError: unknown;

  static async open(closer: Closer, timeout: number, name: string | undefined, limits: Partial<Request>): Promise<Lease> {
    const { cluster } = closer;
    const query = { timeout: `${Math.ceil(timeout)}ms`, name: name ?? cluster.platform.processName };
    const patience = Math.min(PATIENCE, Math.max(timeout / 6, TICK));
    for (const began = new Stopwatch(); ; ) {
      try {
        const request = { method: "POST", route: "/v1/sessions", query, write: true, secretKey: true, patience, ...limits };
        const { json, sent, http } = await cluster.call<Opened>(request);
        // A replayed response says nothing about when the session was opened.
        const fresh = !http.header("idempotent-replayed") && sent.elapsed <= json.timeout_ms / 3;
        return new Lease(closer, json, fresh ? sent : await renew(cluster, json, limits));
      } catch (error) {
        limits.signal?.throwIfAborted();
        // An unused session expires by itself, and its key is as secret as its ID.
        if (error instanceof OutcomeUnknown) throw new Unavailable(`cannot open a session: ${messageOf(error.cause)}`, { cause: error.cause });
        // The session has expired if the response took longer than its timeout.
        if (!(error instanceof SessionExpired) || began.elapsed >= cluster.timeout) throw error;
      }
    }
  }

  private constructor(closer: Closer, session: Opened, renewed: Stopwatch) {
    super();
    this.cluster = closer.cluster;
    this.#closer = closer;
    this.owner = session.owner;
    this.timeout = session.timeout_ms;
    this.#session = session;
    this.#renewed = renewed;
    void this.#keepAlive();
    void this.#expireInTime();
    void this.#renewWhenOverdue();
  }

  #left(): number {
    return this.timeout * USABLE_SHARE - this.#renewed.elapsed;
  }

  override hasEnded(): boolean {
    if (this.reason === undefined && this.#left() <= 0) {
      const message = `session ${this.owner} is lost: no renewal was acknowledged within its timeout`;
      const cause = this.#renewalError;
      this.#lose(new SessionExpired(cause ? `${message}: ${messageOf(cause)}` : message, { cause }));
    }
    return this.reason !== undefined;
  }

  #lose(error: SessionExpired): void {
    if (this.reason !== undefined) return;
    this.end(error);
    this.cluster.warn(error.message);
  }

  async #expireInTime(): Promise<void> {
    while (await this.sleep(Math.min(this.#left(), TICK)));
  }

  async #keepAlive(): Promise<void> {
    for (let pause = 0; await this.sleep(Math.max(pause, this.timeout / 3 - this.#renewed.elapsed)); ) {
      await this.#extend(this.#left());
      pause = this.#renewalError ? this.timeout / 20 : 0;
    }
  }

  /** There is time for only three attempts, and they can all reach bad members. */
  async #renewWhenOverdue(): Promise<void> {
    const interval = this.timeout * EXTRA_RENEWAL_SHARE;
    let copy = 0;
    for (let slept = new Stopwatch(); await this.sleep(interval); slept = new Stopwatch()) {
      if (this.#renewed.elapsed < this.timeout / 3 + interval) {
        copy = 0;
      } else if (slept.elapsed < interval + MAX_TIMER_DELAY || copiesInFlight < MAX_LATE_COPIES) {
        copiesInFlight++;
        void this.#extend(this.timeout / 4, ++copy).finally(() => copiesInFlight--);
      }
    }
  }

  async #extend(timeout: number, copy = 0): Promise<void> {
    // The lease can end before the call does, so each failed attempt is noted.
    const noteFailure = (error: unknown) => {
      this.#renewalError = error instanceof HoltError ? bestCause(this.#renewalError, error) : error;
    };
    try {
      const sent = await renew(this.cluster, this.#session, { lifetime: this, timeout, copy, onRetry: noteFailure });
      this.check(); // A late acknowledgement must not hide that the deadline has passed.
      if (sent.startedAt > this.#renewed.startedAt) this.#renewed = sent;
      this.#renewalError = undefined;
    } catch (error) {
      if (error instanceof SessionExpired) this.#lose(error);
      noteFailure(error);
    }
  }

  /** Sends a request that belongs to the session. */
  readonly send = async <T>(request: Request): Promise<T> => {
    const headers = { ...request.headers, "Holt-Session": this.#session.id };
    const patience = Math.min(PATIENCE, this.timeout / 6);
    try {
      return (await this.cluster.call<T>({ ...request, headers, lifetime: this, patience })).json;
    } catch (error) {
      if (error instanceof SessionExpired) this.#lose(new SessionExpired(error.message, { problem: { ...error.problem, done: false } }));
      throw error;
    }
  };

  /**
   * Ends the session. If it is lost or no member can be reached, the close continues in the background. With `briefly`,
   * it moves there sooner, so that an outage does not delay the exit of a program that is not waiting for it.
   */
  async close({ briefly = false } = {}): Promise<void> {
    if (this.unclosed.hasEnded()) return;
    this.unclosed.end();
    const lost = this.hasEnded();
    this.end(new SessionExpired(`session ${this.owner} is closed`, { problem: { reason: "closed" } }));
    const request = {
      method: "DELETE",
      route: `/v1/sessions/${this.#session.id}`,
      timeout: Math.min(this.cluster.timeout, this.timeout),
      patience: Math.min(PATIENCE, this.timeout / 6),
    };
    const attempt = () => (briefly ? this.#closer.attemptBriefly(request) : this.#closer.attempt(request));
    if (lost || !(await attempt())) this.#closer.add(request);
  }
}
