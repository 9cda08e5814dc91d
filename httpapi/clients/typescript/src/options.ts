// The options that calls of several kinds share.

export interface Abortable {
  signal?: AbortSignal | undefined;
}

export interface ReadOptions extends Abortable {
  /** Also sees every write that any other client has completed. */
  linearizable?: boolean;
}

/** A write that is aborted after it was sent fails with OutcomeUnknown. */
export interface WriteOptions extends Abortable {
  /** Replaces the random idempotency key; see OutcomeUnknown. */
  key?: string | undefined;
}

export interface AclOptions {
  /** Entries such as "user:ann:cdrwa" that protect the new znodes. */
  acl?: readonly string[] | undefined;
}
