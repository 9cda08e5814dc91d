import type { Cluster, Request } from "./cluster.js";
import { Unavailable, WaitTimeout } from "./errors.js";
import { Lifetime, MAX_BACKOFF, Stopwatch } from "./lifetime.js";
import { MAX_BALANCED_WAIT, MAX_WAIT } from "./lock.js";
import type { Abortable } from "./options.js";
import { type EncodedZnode, ignoreNoNode, parseZnode, type Znode } from "./znodes.js";

export interface WaitOptions extends Abortable {
  /** Fails with WaitTimeout after this many milliseconds, which may be 0. */
  timeout?: number;
}

/** A wait with a timeout, which outlasts outages once the client has reached a member. It must be ended. */
export class Wait extends Lifetime {
  readonly #cluster: Cluster;
  readonly #timeout: number;
  readonly #began = new Stopwatch();

  constructor(cluster: Cluster, parent: Lifetime, { timeout = Infinity, signal }: WaitOptions) {
    super(parent, signal);
    this.#cluster = cluster;
    this.#timeout = timeout;
  }

  get left(): number {
    return Math.max(0, this.#timeout - this.#began.elapsed) || 0;
  }

  /** Pauses before another attempt, or throws the error if there is none. */
  async outlast(outage: unknown): Promise<void> {
    this.check();
    if (!this.#cluster.reached || !this.left) throw outage;
    await this.sleep(Math.min(MAX_BACKOFF, this.left));
    this.check();
  }

  /** Returns the response to one long poll. It is linearizable, so that a member that is cut off refuses it. */
  async poll<T>(request: Omit<Request, "method">): Promise<T> {
    const query = { ...request.query, consistency: "linearizable" };
    for (;;) {
      const wait = Math.min(this.left, this.#cluster.endpoints.single ? MAX_BALANCED_WAIT : MAX_WAIT);
      try {
        return (await this.#cluster.call<T>({ ...request, method: "GET", query, wait, lifetime: this, unqueued: wait > 0 })).json;
      } catch (error) {
        if (!(error instanceof Unavailable)) throw error;
        await this.outlast(error);
      }
    }
  }
}

export async function waitForZnode(wait: Wait, path: string, absent: boolean): Promise<Znode | undefined> {
  const request = { route: "/v1/znodes", path, query: { format: "json" }, headers: { ...(absent && { "If-None-Match": "*" }) } };
  try {
    do {
      const found = await wait.poll<EncodedZnode>(request).then((znode) => ({ znode }), ignoreNoNode);
      if (absent !== Boolean(found)) return found && parseZnode(found.znode);
    } while (wait.left);
    throw new WaitTimeout(`znode ${path} was not ${absent ? "deleted" : "created"} in time`);
  } finally {
    wait.end();
  }
}
