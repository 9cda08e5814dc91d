import { messageOf } from "./cluster.js";
import { BadVersion, NoAuth, NodeExists, NoNode } from "./errors.js";
import type { Lease } from "./lease.js";
import { type Lifetime, MAX_BACKOFF, Stopwatch } from "./lifetime.js";
import { DENIED_PAUSE } from "./lock.js";
import type { AclOptions } from "./options.js";
import { Session } from "./session.js";
import { follow } from "./watch.js";

const REMEMBERED_SESSIONS = 16;
const MAX_CONFLICTS = 8;
/** How often a registration that cannot watch its znode tries to create it. */
const UNWATCHED_INTERVAL = 5000;

/** An ephemeral znode that is created again whenever it disappears, until the registration is closed. */
export class Registration implements AsyncDisposable {
  readonly path: string;
  readonly #data: Uint8Array;
  readonly #options: AclOptions;
  readonly #lifetime: Lifetime;
  #lease: Lease;
  #lostLeases: Lease[] = [];

  /** @internal */
  constructor(lease: Lease, lifetime: Lifetime, path: string, data: Uint8Array, options: AclOptions) {
    this.path = path;
    this.#data = data;
    this.#options = { acl: options.acl };
    this.#lifetime = lifetime;
    this.#lease = lease;
  }

  /** @internal */
  async start(openLease: () => Promise<Lease>): Promise<this> {
    try {
      const created = await this.#create(); // This needs no read permission.
      if (!created) await this.#claim(true);
    } catch (error) {
      await this.close();
      throw error;
    }
    void this.#maintain(openLease);
    return this;
  }

  /** Creates the znode, or resolves to false if it exists. */
  async #create(): Promise<boolean> {
    try {
      await new Session(this.#lease).create(this.path, this.#data, { ...this.#options, ephemeral: true, parents: true });
      return true;
    } catch (error) {
      if (error instanceof NodeExists) return false;
      throw error;
    }
  }

  /** Creates the znode. It replaces that of an earlier session in one transaction, so observers see no gap. */
  async #claim(takeOver: boolean): Promise<void> {
    const session = new Session(this.#lease);
    for (let conflicts = 0; ; conflicts++) {
      const [transaction, old] = [session.transaction(), await session.exists(this.path)];
      if (old) {
        if (!old.ephemeralOwner) throw new NodeExists(`cannot register at ${this.path}, because that znode is not ephemeral`);
        // Only the first claim displaces another process. Otherwise, two with the same name would take turns.
        if (!takeOver && !this.#lostLeases.some(({ owner }) => owner === old.ephemeralOwner)) return;
        transaction.delete(this.path, { ifMatch: old });
      }
      try {
        await transaction.create(this.path, this.#data, { ...this.#options, ephemeral: true, parents: true }).commit();
        return;
      } catch (error) {
        if (conflicts === MAX_CONFLICTS || ![NodeExists, NoNode, BadVersion].some((kind) => error instanceof kind)) throw error;
      }
    }
  }

  async #maintain(openLease: () => Promise<Lease>): Promise<void> {
    do {
      try {
        if (this.#lease.hasEnded()) {
          const lost = this.#lease;
          this.#lease = await openLease();
          this.#lostLeases = [...this.#lostLeases, lost].slice(-REMEMBERED_SESSIONS);
          this.#lifetime.check();
        }
        await this.#keepWatched().catch((error: unknown) => {
          if (!(error instanceof NoAuth)) throw error;
          return this.#keepUnwatched();
        });
      } catch (error) {
        if (!this.#lifetime.hasEnded()) this.#lease.cluster.warn(`registering ${this.path} again: ${messageOf(error)}`);
      }
    } while (await this.#lifetime.sleep(MAX_BACKOFF));
    await this.close();
  }

  /** Claims the znode whenever it may be missing, until the session ends. */
  async #keepWatched(): Promise<void> {
    for await (const batch of follow(this.#lease.cluster, this.#lease, [this.path], { initial: true })) {
      if (batch.some(({ type }) => type === "reset" || type === "deleted")) await this.#claim(false);
    }
  }

  /** Takes the place of a denied watch for DENIED_PAUSE. */
  async #keepUnwatched(): Promise<void> {
    const denied = new Stopwatch();
    while (denied.elapsed < DENIED_PAUSE) {
      await this.#create();
      if (!(await this.#lease.sleep(UNWATCHED_INTERVAL))) this.#lease.check();
    }
  }

  /** Removes the znode. */
  close(): Promise<void> {
    this.#lifetime.end();
    for (const lost of this.#lostLeases) void lost.close(); // The znode may still belong to one of them.
    return this.#lease.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}
