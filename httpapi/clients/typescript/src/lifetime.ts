import { Closed } from "./errors.js";

export const MIN_BACKOFF = 50;
export const MAX_BACKOFF = 1000;
const MAX_DENIAL_PAUSE = 10_000;

/**
 * Measures time by the monotonic clock or the wall clock, whichever has advanced more. The monotonic clock stops while
 * the machine sleeps, and the wall clock can be set back. The servers' time does neither.
 */
export class Stopwatch {
  readonly startedAt = performance.now();
  readonly #wall = Date.now();

  get elapsed(): number {
    return Math.max(performance.now() - this.startedAt, Date.now() - this.#wall);
  }
}

export interface Background {
  /** The work must not keep the process alive. */
  background?: boolean | undefined;
}

export function startTimer(action: () => void, ms: number, { background }: Background): ReturnType<typeof setTimeout> {
  const timer = setTimeout(action, ms);
  if (background && typeof timer === "object") timer.unref(); // A browser's timer is a number.
  return timer;
}

/** One lifetime for each signal, so that any number of calls can share a signal without adding listeners to it. */
const lifetimes = new WeakMap<AbortSignal, Lifetime>();

function lifetimeOf(signal: AbortSignal): Lifetime {
  const known = lifetimes.get(signal);
  if (known) return known;
  const lifetime = new Lifetime();
  lifetimes.set(signal, lifetime);
  if (signal.aborted) lifetime.end(signal.reason);
  signal.addEventListener("abort", () => lifetime.end(signal.reason));
  return lifetime;
}

const finished = new Closed("the operation has finished");

/** Ends once, with a reason, and at the latest when one of its parents does. Until then, its parents refer to it. */
export class Lifetime {
  readonly #parents: Lifetime[];
  readonly #children = new Set<Lifetime>();
  readonly #listeners: (() => void)[] = [];
  #signal: AbortSignal | undefined;
  /** Why the lifetime has ended, or undefined. Unlike `hasEnded`, it does not check any clocks. */
  reason: unknown;
  /** Converts the reason of a parent to the reason of this lifetime. */
  inherit = (reason: unknown): unknown => reason;

  constructor(...parents: (Lifetime | AbortSignal | undefined)[]) {
    this.#parents = parents.flatMap((parent) => (parent instanceof Lifetime ? parent : parent ? lifetimeOf(parent) : []));
    for (const parent of this.#parents) parent.#children.add(this);
    const ended = this.#parents.find((parent) => parent.hasEnded());
    if (ended) this.end(ended.reason);
  }

  /** It is created on demand, because a signal costs more than the rest of a queued call. */
  get signal(): AbortSignal {
    if (!this.#signal) {
      const controller = new AbortController();
      this.#signal = controller.signal;
      lifetimes.set(this.#signal, this);
      this.onEnd(() => controller.abort(this.reason));
    }
    return this.#signal;
  }

  /** Calls the listener when the lifetime ends, or at once if it has ended. */
  onEnd(listener: () => void): void {
    if (this.reason === undefined) this.#listeners.push(listener);
    else listener();
  }

  hasEnded(): boolean {
    for (const parent of this.#parents) parent.hasEnded(); // A lease checks its clocks here.
    return this.reason !== undefined;
  }

  /** Throws the reason if the lifetime has ended. */
  check(): void {
    if (this.hasEnded()) throw this.reason;
  }

  end(reason: unknown = finished): void {
    for (const parent of this.#parents) parent.#children.delete(this);
    if (this.reason !== undefined) return;
    this.reason = reason;
    for (const listener of this.#listeners.splice(0)) listener();
    for (const child of this.#children) child.end(child.inherit(reason));
  }

  /** Waits for the given time, or until the lifetime ends. Resolves to whether it still lasts. */
  async sleep(ms: number, options: Background = {}): Promise<boolean> {
    const pause = new Lifetime(this);
    if (!pause.hasEnded()) {
      const timer = startTimer(() => pause.end(), Math.max(0, ms), options);
      await new Promise<void>((resolve) => pause.onEnd(resolve));
      clearTimeout(timer);
    }
    return !this.hasEnded();
  }
}

/** Returns the pause before the next attempt. It is random, because all clients of a failed member retry at once. */
export function backoff(failures: number): number {
  return Math.min(MIN_BACKOFF * 2 ** failures, MAX_BACKOFF) * (0.5 + Math.random() / 2);
}

/** Returns the growing pause between the attempts of a release that is being denied. Each adds a line to the audit log. */
export function denialPause(earlierDenials: number): number {
  return Math.min(MAX_BACKOFF * 2 ** earlierDenials, MAX_DENIAL_PAUSE);
}

/** Returns 128 random bits in hexadecimal. */
export function randomName(): string {
  return crypto.getRandomValues(new Uint8Array(16)).toHex();
}
