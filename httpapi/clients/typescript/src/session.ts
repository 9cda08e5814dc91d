import type { Lease } from "./lease.js";
import { type Lock, type LockOptions, QueueEntry, runLocked } from "./lock.js";
import { Znodes } from "./znodes.js";

/**
 * A session that renews itself until it is closed. Its writes are applied only while it is alive.
 *
 * If no renewal is acknowledged in time, the session is lost for good, before the servers can delete its ephemeral
 * znodes or release its locks. Its calls then fail with SessionExpired.
 */
export class Session extends Znodes implements AsyncDisposable {
  /** The public name, which appears in the stat of the session's ephemeral znodes. */
  readonly owner: string;
  /** The timeout that the server granted, in milliseconds. */
  readonly timeout: number;
  /** Aborts with SessionExpired when the session is lost or closed. */
  readonly signal: AbortSignal;
  readonly #lease: Lease;

  /** @internal */
  constructor(lease: Lease) {
    super(lease.cluster, lease.send);
    this.owner = lease.owner;
    this.timeout = lease.timeout;
    this.signal = lease.signal;
    this.#lease = lease;
  }

  /** Whether the session is certain not to have expired. */
  get alive(): boolean {
    return !this.#lease.hasEnded();
  }

  /** Like Client.lock, but in this session. Each call queues separately, so the lock also excludes other tasks. */
  lock(path: string, options: LockOptions = {}): Promise<Lock> {
    return new QueueEntry(this.#lease, false, path, options).acquire();
  }

  /** Like Client.withLock, but in this session. */
  async withLock<T>(path: string, work: (lock: Lock) => T | Promise<T>, options: LockOptions = {}): Promise<T> {
    return runLocked(await this.lock(path, options), work);
  }

  /**
   * Ends the session, which deletes its ephemeral znodes and releases its locks. Close a lost session too, once its work
   * has stopped. Otherwise its locks outlast an outage by another timeout.
   */
  close(): Promise<void> {
    return this.#lease.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}
