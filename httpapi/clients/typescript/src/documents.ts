// The types and the encoding of documents, which are subtrees as nested objects.

import { type Data, toBytes } from "./encoding.js";
import { BadArguments } from "./errors.js";
import type { Abortable, AclOptions, WriteOptions } from "./znodes.js";

/** A subtree as it was read. */
export interface Document<T = Record<string, unknown>> {
  value: T;
  /** Covers all keys and values. */
  etag: string;
}

export interface DocumentOptions extends Abortable {
  /** With "text", every value is a string. By default, text that looks like a boolean, a number or a list becomes one. */
  values?: "typed" | "text";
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
}

/** The result of `putDocument`. */
export interface DocumentWritten {
  zxid: number;
  /** Missing if the first response was lost and the client had to ask again. */
  changes?: { action: "add" | "change" | "remove"; path: string }[];
  warnings?: string[];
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
