import { Unavailable } from "./errors.js";
import type { Lifetime } from "./lifetime.js";

/** Further calls fail with Unavailable. */
const MAX_QUEUED_CALLS = 1_000_000;

/** Limits the calls in flight. The others wait in the order of their arrival. */
export class CallQueue {
  /** Why calls have failed since the last one completed. */
  failure: string | undefined;
  #free: number;
  /** The waiters form two stacks, because removing the first element of a long array is slow. */
  #arriving: (() => boolean)[] = [];
  #leaving: (() => boolean)[] = [];
  #progressAt = -Infinity;

  constructor(width: number) {
    this.#free = width;
  }

  /** Takes a turn if one is free. Every turn must end with `leave`. */
  tryEnter(): boolean {
    if (this.#free === 0) return false;
    this.#free--;
    return true;
  }

  /**
   * Waits for a turn after `tryEnter` has failed. It resolves to the time that counts against the call's
   * timeout: only that in which the cluster completed no call. A long burst thus succeeds, but fails in time in an outage.
   */
  async enter(lifetime: Lifetime): Promise<number> {
    lifetime.check();
    if (this.#arriving.length + this.#leaving.length >= MAX_QUEUED_CALLS) throw new Unavailable("too many calls are queued");
    const arrived = performance.now();
    const admitted = await new Promise<boolean>((resolve) => {
      lifetime.onEnd(() => resolve(false));
      this.#arriving.push(() => {
        const waiting = !lifetime.hasEnded();
        resolve(waiting);
        return waiting;
      });
    });
    if (!admitted) lifetime.check();
    return performance.now() - Math.max(arrived, this.#progressAt);
  }

  /** Passes the turn on. `completed` says whether a member has accepted or rejected the call. */
  leave(completed: boolean): void {
    if (completed) {
      this.#progressAt = performance.now();
      this.failure = undefined;
    }
    while (this.#arriving.length + this.#leaving.length > 0) {
      if (this.#leaving.length === 0) this.#leaving = this.#arriving.splice(0).reverse();
      if (this.#leaving.pop()?.()) return;
    }
    this.#free++;
  }
}
