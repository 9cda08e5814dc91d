import { type Cluster, messageOf } from "./cluster.js";
import { type EncodedData, parseData, toText } from "./encoding.js";
import { Closed, NoNode, Unavailable } from "./errors.js";
import { Lifetime, MAX_BACKOFF } from "./lifetime.js";
import { follow } from "./watch.js";
import { ignoreNoNode } from "./znodes.js";

/** Yields each new value, or the error of an update that cannot be used. */
export type Updates<T> = AsyncGenerator<{ value: T } | { error: unknown }, void>;

/** The leader of an election, with the data that it passed to `elect` and its fencing token. */
export interface Leader {
  path: string;
  data: Uint8Array;
  text: string;
  token: number;
}

/** A value that is kept up to date in the background. It keeps its last state while the cluster is unreachable. */
export class Live<T> implements AsyncIterable<T>, Disposable {
  /** Why the latest update was not applied, or undefined if `value` reflects it. */
  error: unknown;
  readonly #lifetime: Lifetime;
  #value: T;
  /** Ends when the value changes. */
  #unchanged: Lifetime;

  /** @internal */
  static async start<T>(cluster: Cluster, lifetime: Lifetime, updates: Updates<T>): Promise<Live<T>> {
    try {
      const { value: first } = await updates.next();
      if (!first || "error" in first) throw first?.error;
      const live = new Live(lifetime, first.value);
      live.#follow(cluster, updates).catch((error: unknown) => lifetime.end(error));
      return live;
    } catch (error) {
      lifetime.end(error);
      throw error;
    }
  }

  private constructor(lifetime: Lifetime, value: T) {
    this.#lifetime = lifetime;
    this.#value = value;
    this.#unchanged = new Lifetime(lifetime);
  }

  async #follow(cluster: Cluster, updates: Updates<T>): Promise<void> {
    for await (const update of updates) {
      if ("error" in update) {
        this.error = update.error;
        cluster.warn(`keeping the previous value: ${messageOf(update.error)}`);
        continue;
      }
      const previous = this.#unchanged;
      [this.#value, this.error, this.#unchanged] = [update.value, undefined, new Lifetime(this.#lifetime)];
      previous.end();
    }
  }

  /** The current value. It throws if the watch has failed for good, for example with NoAuth. */
  get value(): T {
    if (!this.#isClosed()) this.#lifetime.check();
    return this.#value;
  }

  #isClosed(): boolean {
    return this.#lifetime.signal.reason instanceof Closed;
  }

  /** Yields the current value and then each new one, until `close`. A slow reader gets only the latest. */
  async *[Symbol.asyncIterator](): AsyncIterator<T> {
    while (!this.#isClosed()) {
      const { signal } = this.#unchanged;
      yield this.value;
      if (!signal.aborted) await new Promise((resolve) => signal.addEventListener("abort", resolve));
    }
  }

  /** Stops the updates and ends all iterations. `value` keeps its last state. */
  close(): void {
    this.#lifetime.end(new Closed("the live value is closed"));
  }

  [Symbol.dispose](): void {
    this.close();
  }
}

export type Parser<T> = (text: string) => T;

export async function* parsedValues<T>(cluster: Cluster, lifetime: Lifetime, path: string, parse: Parser<T>): Updates<T> {
  for await (const batch of follow(cluster, lifetime, path, { initial: true })) {
    const event = batch.filter(({ type }) => type !== "children").at(-1);
    const data = event?.znodes?.[0]?.data ?? event?.data;
    if (data) {
      try {
        yield { value: parse(toText(data)) };
      } catch (error) {
        yield { error };
      }
    } else if (event?.type === "reset" || event?.type === "deleted") {
      yield { error: new NoNode(`znode ${path} does not exist`) };
    }
  }
}

export async function* groupMembers(cluster: Cluster, lifetime: Lifetime, path: string): Updates<ReadonlyMap<string, string>> {
  const prefix = path === "/" ? path : `${path}/`;
  const members = new Map<string, string>();
  for await (const batch of follow(cluster, lifetime, path, { recursive: true, initial: true })) {
    let changed = batch[0]?.type === "reset";
    if (changed) members.clear();
    for (const change of batch[0]?.znodes ?? batch) {
      const name = change.path.slice(prefix.length);
      if (!name || name.includes("/")) continue;
      if ("type" in change && change.type === "deleted") changed = members.delete(name) || changed;
      if (change.text === undefined || change.text === members.get(name)) continue;
      members.set(name, change.text);
      changed = true;
    }
    if (changed) yield { value: new Map([...members].sort(([a], [b]) => (a < b ? -1 : 1))) };
  }
}

export async function* leaders(cluster: Cluster, lifetime: Lifetime, path: string): Updates<Leader | undefined> {
  let leader: Leader | undefined;
  let known = false;
  for await (const batch of follow(cluster, lifetime, path, { recursive: true, initial: true })) {
    if (!batch.some((event) => event.type === "reset" || !leader || event.path === leader.path)) continue;
    const current = await readLeader(cluster, lifetime, path, known);
    if (known && current?.token === leader?.token && current?.text === leader?.text) continue;
    [leader, known] = [current, true];
    yield { value: leader };
  }
}

async function readLeader(cluster: Cluster, lifetime: Lifetime, path: string, outlastOutage: boolean): Promise<Leader | undefined> {
  type Holders = { holders: (EncodedData & { path: string; fencing_token: number })[] };
  for (;;) {
    try {
      const request = { method: "GET", route: "/v1/locks", path, query: { limit: 1 }, lifetime };
      const holder = (await cluster.call<Holders>(request).catch(ignoreNoNode))?.json.holders[0];
      const data = parseData(holder ?? {}) ?? new Uint8Array();
      return holder && { path: holder.path, data, text: toText(data), token: holder.fencing_token };
    } catch (error) {
      if (!outlastOutage || !(error instanceof Unavailable)) throw error;
      await lifetime.sleep(MAX_BACKOFF);
    }
  }
}
