import { type Background, Lifetime, startTimer, type Stopwatch } from "./lifetime.js";
import type { Platform } from "./platform.js";

/** Keeps a member that is silent again and again from delaying requests again and again. */
const MIN_RETURN_INTERVAL = 60_000;
/** How long a member that was left in an outage is remembered while no other one shows a quorum. */
const MAX_SHORT_OUTAGE = 15_000;
/** The hosts that always refer to this machine, as URL normalizes them. */
const LOCAL_HOST = /^(localhost|127(\.\d+){3}|0\.0\.0\.0|\[::1?\])$/;

export interface Endpoint {
  readonly url: string;
  /** The user may have meant TLS, so the login waits until the endpoint has shown that it serves plaintext. */
  assumesPlaintext: boolean;
  /** The times of the latest response and of the latest successful health check. */
  heardAt: number;
  readyAt: number;
  /** The time of the latest failed health check. Later ones may reach another member behind the same URL. */
  leftAt: number;
  /** The health check in flight, which all waiting requests share. */
  probe?: Promise<boolean | undefined> | undefined;
}

/** The client has stopped waiting for a response. */
export class TimedOut extends Error {}

function parseEndpoint(text: string): Endpoint {
  if (text.includes("@")) throw new TypeError("an endpoint must not contain a login; pass user and password instead");
  if (!/^(https?:\/\/)?[^/?#\s]+\/?$/i.test(text)) {
    throw new TypeError(`invalid endpoint ${JSON.stringify(text)}: expected a URL such as http://10.0.0.1:7070`);
  }
  const hasScheme = text.includes("://");
  const { origin, hostname } = new URL(hasScheme ? text : `http://${text}`);
  const assumesPlaintext = !hasScheme && !LOCAL_HOST.test(hostname);
  return { url: origin, assumesPlaintext, heardAt: -Infinity, readyAt: -Infinity, leftAt: -Infinity };
}

export function splitEndpoints(endpoints: string | readonly string[]): string[] {
  return (typeof endpoints === "string" ? endpoints.split(",") : endpoints).map((url) => url.trim()).filter(Boolean);
}

function shuffled<T>(items: readonly T[]): T[] {
  const result: T[] = [];
  for (const item of items) result.splice(Math.floor(Math.random() * (result.length + 1)), 0, item);
  return result;
}

/** The members, the one that requests try first, and their health. */
export class Endpoints {
  readonly #all: Endpoint[];
  readonly #platform: Platform;
  /** When requests last returned to a member that they had left. */
  #returnedAt = -Infinity;
  /** The first member that they have left in an outage, until its sync. */
  #departed: Endpoint | undefined;
  #departedAt = -Infinity;
  preferred: Endpoint;
  /** Resolves to whether a member shows soon that it has a quorum. */
  confirm: (endpoint: Endpoint) => Promise<boolean> = () => Promise.resolve(false);

  constructor(endpoints: string | readonly string[], platform: Platform, shuffle = false) {
    const listed = splitEndpoints(endpoints).map(parseEndpoint);
    this.#all = shuffle ? shuffled(listed) : listed;
    this.#platform = platform;
    if (!this.#all[0]) throw new TypeError("at least one endpoint is required");
    this.preferred = this.#all[0];
  }

  /** Whether there is only one endpoint, which may then stand for the whole cluster. */
  get single(): boolean {
    return this.#all.length === 1;
  }

  get count(): number {
    return this.#all.length;
  }

  afterPreferred(steps: number): Endpoint {
    return this.startingAt(this.preferred)[steps % this.count] ?? this.preferred;
  }

  startingAt(endpoint: Endpoint): Endpoint[] {
    const first = this.#all.indexOf(endpoint);
    return [...this.#all.slice(first), ...this.#all.slice(0, first)];
  }

  /** Makes later requests start at another member. New connections would only add to an overload. */
  avoid(endpoint: Endpoint, sent: Stopwatch, throttled = false): void {
    if (!throttled) this.#platform.discard?.(endpoint.url, sent.startedAt);
    if (this.preferred === endpoint) this.prefer(this.startingAt(endpoint)[1] ?? endpoint, sent.startedAt);
  }

  /** Makes later requests start at an endpoint, unless they have returned to one after the given time. */
  prefer(endpoint: Endpoint, since: number): void {
    if (this.#returnedAt <= since) this.preferred = endpoint;
  }

  /** Remembers a member that requests are about to leave, possibly because the whole cluster has no quorum. */
  noteDeparture(endpoint: Endpoint): void {
    const now = performance.now();
    const isDue = now - this.#departedAt >= MAX_SHORT_OUTAGE && now - this.#returnedAt >= MIN_RETURN_INTERVAL;
    if (isDue && this.preferred === endpoint && !this.single) {
      this.#departed = endpoint;
      this.#departedAt = now;
    }
  }

  /**
   * Lets requests return to the member that they have left, if it was only slower to recover. Otherwise each short loss
   * of quorum would draw a fleet away from its nearby members for good.
   */
  async noteQuorum(): Promise<void> {
    const endpoint = this.#departed;
    this.#departed = undefined;
    if (endpoint && performance.now() - this.#departedAt < MAX_SHORT_OUTAGE && (await this.confirm(endpoint))) {
      this.preferred = endpoint;
      this.#returnedAt = performance.now();
    }
  }

  /**
   * Waits for `pending`, and ends `connection` after `limit` ms or when the member should be left. A member that is
   * frozen or cut off is as silent as one that has nothing to report, so it gets a health check every `patience` ms.
   */
  async monitor<T>(
    pending: Promise<T>,
    endpoint: Endpoint,
    connection: Lifetime,
    patience: number,
    limit: number,
    options: Background = {},
  ) {
    const began = performance.now();
    const waiting = new Lifetime(connection);
    const timeOut = () => connection.end(new TimedOut(`timed out after ${Math.round(limit)} ms`));
    const timer = startTimer(timeOut, limit, options);
    const checkHealth = async () => {
      while (patience < limit && (await waiting.sleep(patience))) {
        if (endpoint.leftAt > began) return connection.end(new Error("the member has failed a health check"));
        const reason = await this.#reasonToLeave(endpoint, patience);
        if (reason) endpoint.leftAt = performance.now();
        if (reason && !waiting.hasEnded()) connection.end(new Error(reason));
      }
    };
    void checkHealth();
    try {
      return await pending;
    } finally {
      clearTimeout(timer);
      waiting.end();
    }
  }

  async #reasonToLeave(endpoint: Endpoint, patience: number): Promise<string | undefined> {
    const began = performance.now();
    if (began - endpoint.readyAt < patience / 2) return undefined;
    const ready = await this.#probe(endpoint, patience);
    // A member that serves other requests is only busy.
    if (ready === undefined && endpoint.heardAt < began) return "the member does not respond to health checks";
    if (ready !== false) return undefined;
    this.#platform.discard?.(endpoint.url, began); // Another member may be behind the same endpoint.
    // During an election no member is ready, and moving would gain nothing.
    for (const other of this.single ? [endpoint] : this.startingAt(endpoint).slice(1)) {
      if (await this.#probe(other, patience)) {
        this.noteDeparture(endpoint);
        this.prefer(other, began);
        void this.noteQuorum();
        return "the member is not ready, but another member is";
      }
    }
    return undefined;
  }

  /** Reports whether a member is ready, or resolves to undefined if it does not respond in time. */
  #probe(endpoint: Endpoint, timeout: number): Promise<boolean | undefined> {
    const send = async () => {
      const request = { method: "GET", headers: {}, signal: AbortSignal.timeout(Math.ceil(timeout)) };
      const response = await this.#platform.send(`${endpoint.url}/readyz`, request);
      while (await response.read());
      if (response.status >= 500) return false; // Any other error may come from a proxy that lacks this route.
      endpoint.readyAt = performance.now();
      return true;
    };
    return (endpoint.probe ??= send()
      .catch(() => undefined)
      .finally(() => (endpoint.probe = undefined)));
  }
}
