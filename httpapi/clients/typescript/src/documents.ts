// The types and the encoding of documents, which are subtrees as nested objects.

import type { Cluster } from "./cluster.js";
import { type Data, toBytes } from "./encoding.js";
import { BadArguments } from "./errors.js";
import type { Abortable, AclOptions, WriteOptions } from "./options.js";

/** A subtree as it was read. */
export interface Document<T = Record<string, unknown>> {
  value: T;
  /** Covers all keys and values. */
  etag: string;
}

export interface DocumentOptions extends Abortable {
  /** With "text", every value is a string. By default, each value has its recorded or inferred type. */
  values?: "typed" | "text";
  /** With "escape", restores the slashes in the keys that were written with that option. */
  slashes?: "split" | "escape";
}

export interface PutDocumentOptions extends AclOptions, WriteOptions {
  /** The `etag` of a read. The write fails with BadVersion if any key has been added, changed or removed since. */
  ifMatch?: string;
  /** Deletes the znodes that the document lacks, except for ephemerals and their ancestors. */
  prune?: boolean;
  /** Reports the changes without making them. */
  dryRun?: boolean;
  /** Stores a list as JSON in one znode, or as the children 0, 1 and so on. */
  lists?: "json" | "children";
  /** With "typed", a string such as "1234" even replaces a number. Use "text" to write back a document that was read as text. */
  values?: "typed" | "text";
  /** Stores a key such as "text/html" as several levels, or as one znode. Reads need "escape" too. By default, it is refused. */
  slashes?: "split" | "escape";
}

/** The result of `putDocument`. */
export interface DocumentWritten {
  zxid: number;
  /** Missing if the first response was lost and the client had to ask again. */
  changes?: { action: "add" | "change" | "remove"; path: string }[];
  /** The first warnings for each of up to 100 paths also go to `onWarning`. */
  warnings?: string[];
  /** The zxid to undo. Missing if nothing was written. */
  transaction?: number;
}

/** For how many documents a client logs warnings. */
const MAX_WARNED_PATHS = 100;
const warnedPaths = new WeakMap<Cluster, Set<string>>();

/** @internal Logs the first warnings about a document. A client and its sessions share one cluster. */
export function warnOnce(cluster: Cluster, path: string, warnings: string[] = []): void {
  const paths = warnedPaths.get(cluster) ?? new Set();
  if (warnings.length === 0 || paths.has(path) || paths.size >= MAX_WARNED_PATHS) return;
  warnedPaths.set(cluster, paths.add(path));
  try {
    for (const warning of warnings) cluster.warn(`the document at ${path}: ${warning}`);
  } catch {
    // A failing logger must not make an applied write look rejected.
  }
}

export function encodeDocument(document: object | Data): Uint8Array {
  if (typeof document === "string" || document instanceof Uint8Array) return toBytes(document);
  const rejectLosses = (key: string, value: unknown) => {
    if (value instanceof Map || value instanceof Set || (typeof value === "number" && !Number.isFinite(value))) {
      throw new BadArguments(`JSON cannot represent the value of ${JSON.stringify(key)}`);
    }
    return value;
  };
  return toBytes(JSON.stringify(document, rejectLosses));
}
