import type { Cluster, Request } from "./cluster.js";
import { AuthFailed, HoltError, Unavailable } from "./errors.js";
import { Lifetime, MAX_BACKOFF } from "./lifetime.js";

/** Further sessions are left to expire. */
const MAX_PENDING_CLOSES = 10_000;
const MAX_CONCURRENT_CLOSES = 8;
/** How long closes that the program does not wait for may delay its exit. */
const EXIT_WAIT = 1000;

/**
 * Repeats the close of each session until a member responds to it or the client is closed. A new leader grants every
 * session another timeout, so an abandoned one would block its locks long after an outage.
 */
export class Closer {
  readonly #lifetime = new Lifetime();
  readonly #waiting: Request[] = [];
  readonly #running = new Set<Request>();

  constructor(readonly cluster: Cluster) {}

  /** Makes one call, and reports whether a member has accepted it or rejected it for good. */
  async attempt(request: Request): Promise<boolean> {
    try {
      await this.cluster.call(request);
      return true;
    } catch (error) {
      if (error instanceof AuthFailed) return !this.cluster.credentials.mayBeRotating();
      return error instanceof HoltError && error.problem.code !== undefined && !(error instanceof Unavailable);
    }
  }

  /** Like `attempt`, but gives up after EXIT_WAIT. */
  async attemptBriefly(request: Request): Promise<boolean> {
    const lifetime = new Lifetime();
    const timer = setTimeout(() => lifetime.end(), EXIT_WAIT);
    const answered = await this.attempt({ ...request, lifetime });
    clearTimeout(timer);
    return answered;
  }

  add(request: Request): void {
    if (this.#lifetime.hasEnded() || this.#waiting.length >= MAX_PENDING_CLOSES) return;
    this.#waiting.push(request);
    if (this.#running.size < MAX_CONCURRENT_CLOSES) void this.#run();
  }

  async #run(): Promise<void> {
    const lifetime = this.#lifetime;
    for (let request = this.#waiting.shift(); request; request = this.#waiting.shift()) {
      this.#running.add(request);
      while (!(await this.attempt({ ...request, lifetime, unqueued: true, background: true }))) {
        if (!(await lifetime.sleep(MAX_BACKOFF, { background: true }))) break;
      }
      this.#running.delete(request);
    }
  }

  /** Ends the retries, and gives the pending closes a last chance of EXIT_WAIT in total. */
  async close(): Promise<void> {
    const requests = [...this.#running, ...this.#waiting.splice(0)];
    this.#running.clear();
    this.#lifetime.end();
    await Promise.all(requests.map((request) => this.attemptBriefly(request)));
  }
}
