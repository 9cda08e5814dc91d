/// <reference lib="esnext.disposable" preserve="true" />

export { Client, type ClientOptions } from "./client.js";
export type { Document, DocumentOptions, DocumentWritten, PutDocumentOptions } from "./documents.js";
export type { Data } from "./encoding.js";
export * from "./errors.js";
export type { Enqueued, Job, TakeOptions } from "./jobs.js";
export type { Leader, Live } from "./live.js";
export type { Lock, LockOptions } from "./lock.js";
export type { ReadOptions, WriteOptions } from "./options.js";
export type { Registration } from "./registration.js";
export type { Session } from "./session.js";
export type { WaitOptions } from "./wait.js";
export type { Watch, WatchEvent, WatchOptions } from "./watch.js";
export type { CreateOptions, Result, Stat, Transaction, Znode } from "./znodes.js";
