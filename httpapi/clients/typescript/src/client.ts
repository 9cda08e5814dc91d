import { Closer } from "./closer.js";
import { Cluster, type Request } from "./cluster.js";
import { Credentials, type Login } from "./credentials.js";
import type { DocumentOptions } from "./documents.js";
import { type Data, toBytes } from "./encoding.js";
import { Endpoints } from "./endpoints.js";
import { Closed, HoltError, SessionExpired, Unavailable } from "./errors.js";
import { type Enqueued, identify, type Job, queuePath, type TakeOptions, Worker } from "./jobs.js";
import { Lease } from "./lease.js";
import { Lifetime, MAX_BACKOFF, Stopwatch } from "./lifetime.js";
import { groupMembers, type Leader, leaders, Live, parsedDocuments, parsedValues, type Parser } from "./live.js";
import { type Lock, type LockOptions, QueueEntry, runLocked } from "./lock.js";
import { Hub } from "./mirror.js";
import type { Abortable, AclOptions, WriteOptions } from "./options.js";
import { type Platform, webPlatform } from "./platform.js";
import { Registration } from "./registration.js";
import { Session } from "./session.js";
import { Wait, waitForZnode, type WaitOptions } from "./wait.js";
import { follow, Watch, type WatchOptions } from "./watch.js";
import { type Znode, Znodes } from "./znodes.js";

const MAX_TIMEOUT = 24 * 60 * 60 * 1000;
/** How many lost sessions a client remembers in order to close them with itself. Older ones are left to expire. */
const MAX_LOST_SESSIONS = 1000;
export const DEFAULT_ENDPOINT = "127.0.0.1:7070";

export function warnOnConsole(message: string): void {
  console.warn(`holt: ${message}`);
}

/** Times are in milliseconds. */
export interface ClientOptions extends Login {
  /** The URLs of all members, as a list or separated by commas. The default is http://127.0.0.1:7070. */
  endpoints?: string | readonly string[] | undefined;
  /** Tries the endpoints in a random order, which spreads a fleet of clients over the members. */
  shuffle?: boolean;
  /** The time limit of a call, including its retries. The default is 15 s. */
  timeout?: number;
  /** How long the locks and registrations of a dead process outlive it. The default is 30 s. */
  sessionTimeout?: number;
  /** A label for this client's sessions and jobs, which operators see. In Node, the default is HOST:PID. */
  name?: string;
  /** Receives problems that the client handles in the background. The default is console.warn. */
  onWarning?: (message: string) => void;
}

/** A client of one cluster. It connects when it is first used, and fails over between the endpoints. */
export class Client extends Znodes implements AsyncDisposable {
  readonly #cluster: Cluster;
  readonly #lifetime: Lifetime;
  readonly #closer: Closer;
  readonly #hub: Hub;
  readonly #worker: Worker;
  readonly #sessionTimeout: number;
  readonly #name: string | undefined;
  readonly #leases = new Set<Lease>();
  readonly #lostLeases = new Set<Lease>();

  constructor(options: ClientOptions = {}, platform: Platform = webPlatform) {
    if (typeof options !== "object" || Array.isArray(options)) throw new TypeError("expected options such as { endpoints }");
    const { timeout = 15_000, sessionTimeout = 30_000, onWarning = warnOnConsole } = options;
    if (![timeout, sessionTimeout].every((ms) => ms > 0 && ms <= MAX_TIMEOUT)) {
      throw new RangeError("timeout and sessionTimeout must be positive numbers of milliseconds, and at most one day");
    }
    if (platform === webPlatform && ("tls" in options || "tokenFile" in options)) {
      throw new TypeError('tls and tokenFile require the client from "holt-client/node"');
    }
    const endpoints = new Endpoints(options.endpoints ?? DEFAULT_ENDPOINT, platform, options.shuffle);
    const cluster = new Cluster(endpoints, new Credentials(options, timeout), platform, timeout, onWarning);
    const lifetime = new Lifetime();
    super(cluster, async <T>(request: Request) => (await cluster.call<T>({ ...request, lifetime })).json);
    this.#cluster = cluster;
    this.#lifetime = lifetime;
    this.#closer = new Closer(cluster);
    this.#hub = new Hub(cluster, lifetime);
    this.#sessionTimeout = sessionTimeout;
    this.#name = options.name;
    this.#worker = new Worker(() => this.#openLease(), options.name ?? platform.processName ?? "");
  }

  async #openLease(signal?: AbortSignal, timeout = this.#sessionTimeout): Promise<Lease> {
    const lease = await Lease.open(this.#closer, timeout, this.#name, { lifetime: this.#lifetime, signal });
    if (this.#lifetime.hasEnded()) await lease.close();
    this.#lifetime.check();
    this.#leases.add(lease);
    lease.onEnd(() => this.#retire(lease));
    return lease;
  }

  /** Remembers a session that has ended until it is closed. */
  #retire(lease: Lease): void {
    this.#leases.delete(lease);
    this.#lostLeases.add(lease);
    lease.unclosed.onEnd(() => this.#lostLeases.delete(lease));
    const [oldest] = this.#lostLeases;
    if (oldest && this.#lostLeases.size > MAX_LOST_SESSIONS) this.#lostLeases.delete(oldest);
  }

  /** Waits for a lock, in as many sessions as that takes. */
  async #acquire(lease: Lease | undefined, path: string, options: LockOptions): Promise<Lock> {
    const { timeout = Infinity, signal } = options;
    for (const began = new Stopwatch(); ; lease = undefined) {
      try {
        lease ??= await this.#openLease(signal);
        return await new QueueEntry(lease, true, path, { ...options, timeout: timeout - began.elapsed }).acquire();
      } catch (error) {
        if (!(error instanceof HoltError) || signal?.aborted) throw error;
        const deliberate = error.problem.reason === "killed" || error.problem.reason === "closed";
        const expired = error instanceof SessionExpired && (error.restored || !deliberate);
        const noRoute = !lease && error.code === HoltError.code;
        const outage = expired || noRoute || error instanceof Unavailable;
        if (!outage || !this.#cluster.reached || began.elapsed >= timeout) throw error;
        this.#cluster.warn(`still waiting for lock ${path}: ${error.message}`);
      }
      const pause = new Lifetime(this.#lifetime, signal);
      await pause.sleep(MAX_BACKOFF);
      pause.end();
    }
  }

  /**
   * Makes later reads include every write that any client has completed, and resolves to the zxid. It needs a quorum. A
   * short program should call it first, because a new client accepts any member's state.
   */
  sync({ signal }: Abortable = {}): Promise<number> {
    return this.#cluster.sync({ lifetime: this.#lifetime, signal });
  }

  /** Opens a session. The server adjusts the timeout to its limits. */
  async session(options: Abortable & { timeout?: number } = {}): Promise<Session> {
    return new Session(await this.#openLease(options.signal, options.timeout));
  }

  /**
   * Waits for a lock, in a session of its own. Waiters are served in order, and keep their place in a failover. If an
   * outage or a restore ends the waiter's session, it queues again with a new one.
   */
  async lock(path: string, options: LockOptions = {}): Promise<Lock> {
    return this.#acquire(await this.#openLease(options.signal), path, options);
  }

  /** Runs `work` under a lock and releases it. It fails with LockLost if the lock was lost in the meantime. */
  async withLock<T>(path: string, work: (lock: Lock) => T | Promise<T>, options: LockOptions = {}): Promise<T> {
    return runLocked(await this.lock(path, options), work);
  }

  /**
   * Waits until this client is the leader. It leads while it holds the returned lock. Observers see `data`. Unlike
   * `lock`, it also waits out an outage that has already begun, provided that the client has worked before.
   */
  elect(path: string, data: Data, options: Pick<LockOptions, "timeout" | "signal" | "acl"> = {}): Promise<Lock> {
    return this.#acquire(undefined, path, { ...options, data });
  }

  /** Adds an item to the end of a queue, which need not exist. */
  async enqueue(queue: string, data: Data, options: AclOptions & WriteOptions = {}): Promise<Enqueued> {
    const create = { sequential: true, parents: true, acl: options.acl };
    const [{ path, stat }] = (await this.transaction().create(`${queuePath(queue)}/item-`, data, create).commit(options)) as [Znode];
    return identify(path, stat.czxid);
  }

  /**
   * Waits for an item, runs `work` for it, and finishes it together with the ops in `job.onFinish`. If `work` throws, the
   * item is delayed or moved to the dead letters, and the error is passed on. The wait outlasts outages.
   */
  take<T>(queue: string, work: (job: Job) => T | Promise<T>, options: TakeOptions = {}): Promise<T> {
    return this.#worker.take(queue, work, options, new Wait(this.#cluster, this.#lifetime, options));
  }

  /** Returns a znode as soon as it exists, or with `absent` waits until it does not. The wait outlasts outages. */
  waitFor(path: string, options?: WaitOptions & { absent?: false }): Promise<Znode>;
  waitFor(path: string, options: WaitOptions & { absent: boolean }): Promise<Znode | undefined>;
  waitFor(path: string, options: WaitOptions & { absent?: boolean } = {}): Promise<Znode | undefined> {
    return waitForZnode(new Wait(this.#cluster, this.#lifetime, options), path, Boolean(options.absent));
  }

  /** Follows the leader of an election. */
  leader(path: string, { signal }: Abortable = {}): Promise<Live<Leader | undefined>> {
    return Live.start(this.#hub, path, leaders(this.#cluster, path), { signal, scope: "subtree" });
  }

  /** Keeps an ephemeral znode at `path`, replacing one that an earlier process has left there. */
  async register(path: string, data: Data = "", options: AclOptions = {}): Promise<Registration> {
    const [bytes, lease] = [toBytes(data), await this.#openLease()];
    return new Registration(lease, new Lifetime(this.#lifetime), path, bytes, options).start(() => this.#openLease());
  }

  /** Follows the names and text of a znode's children, such as registrations. The znode need not exist. */
  members(path: string, { signal }: Abortable = {}): Promise<Live<ReadonlyMap<string, string>>> {
    return Live.start(this.#hub, path, groupMembers(path), { signal, scope: "subtree" });
  }

  /** Follows the parsed text of an existing znode. The value stays if the znode is deleted or `parse` throws. */
  live<T>(path: string, parse: Parser<T>, { signal }: Abortable = {}): Promise<Live<T>> {
    return Live.start(this.#hub, path, parsedValues(path, parse), { signal, scope: "znode" });
  }

  /** Follows a subtree like `live`. `parse` gets the `value` of each document, and never part of a transaction. */
  liveDocument<T, D = Record<string, unknown>>(path: string, parse: (document: D) => T, { values, slashes, signal }: DocumentOptions = {}): Promise<Live<T>> {
    return Live.start(this.#hub, path, parsedDocuments(this.#cluster, path, parse, { values, slashes }), { signal, scope: "document" });
  }

  /** Watches a znode, which need not exist. The watch reports every change from when the promise resolves. */
  async watch(path: string, options: WatchOptions = {}): Promise<Watch> {
    const lifetime = new Lifetime(this.#lifetime, options.signal);
    const batches = follow(this.#cluster, lifetime, [path], options);
    try {
      return new Watch(lifetime, (await batches.next()).value ?? [], batches);
    } catch (error) {
      lifetime.end(error);
      throw error;
    }
  }

  /** Closes the client's sessions, locks, registrations, watches and connections. */
  async close(): Promise<void> {
    this.#lifetime.end(new Closed("the client is closed"));
    await Promise.all([...this.#leases, ...this.#lostLeases].map((lease) => lease.close()));
    await this.#closer.close();
    this.#cluster.platform.close?.();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}
