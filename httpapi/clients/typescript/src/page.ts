// The back/forward cache. A page in it keeps its connections, and a browser has only six for each member, so a page that
// is left gives up its streams and long polls. They resume when the page returns, as they do after any broken connection.

import { Lifetime } from "./lifetime.js";

let listening = false;
/** Ends when the page enters the cache. */
let shown = new Lifetime();
/** Ends when the page returns from the cache. */
let cached: Lifetime | undefined;
let restoredAt = -Infinity;

function listen(): void {
  if (listening || typeof addEventListener !== "function") return;
  listening = true;
  addEventListener("pagehide", ({ persisted }) => {
    if (!persisted || cached) return;
    cached = new Lifetime();
    shown.end(new Error("the page was left"));
  });
  addEventListener("pageshow", () => {
    if (!cached) return;
    restoredAt = performance.now();
    shown = new Lifetime();
    cached.end();
    cached = undefined;
  });
}

/** Waits while the page is in the cache. The result aborts with `signal`, or when the page enters the cache again. */
export async function whileShown(signal: AbortSignal): Promise<AbortSignal> {
  listen();
  if (cached) await new Promise<void>((resolve) => new Lifetime(cached, signal).onEnd(resolve));
  return new Lifetime(shown, signal).signal;
}

/** Reports whether the page has been in the cache since the given time. A timeout then says nothing about the cluster. */
export function wasCachedSince(time: number): boolean {
  return cached !== undefined || restoredAt > time;
}
