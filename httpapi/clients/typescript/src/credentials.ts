import { toBase64 } from "./encoding.js";
import { Unavailable } from "./errors.js";
import { type Background, Lifetime } from "./lifetime.js";

/** How long watches, lock waits and closes outlast a rejected token, because it may be about to be replaced. */
const ROTATION_GRACE = 60_000;

export interface Login {
  user?: string | undefined;
  password?: string | undefined;
  /** A token, or a function that returns the current one. It is called again when a member rejects the token. */
  token?: string | (() => string | Promise<string>) | undefined;
}

export function bearer(token: string, source = "the token"): string {
  if (!/^[!-~]+$/.test(token.trim())) throw new TypeError(`${source} must contain only the output of 'holt token create'`);
  return `Bearer ${token.trim()}`;
}

/** The Authorization header, and the rotation of tokens. */
export class Credentials {
  readonly #readToken: (() => string | Promise<string>) | undefined;
  #header: string | undefined;
  /** The call of the token function that is in flight, which all requests share. It ends with the function's error, if any. */
  #reading: { done: Lifetime; began: number } | undefined;
  readonly #timeout: number;
  #stale = false;
  #accepted = false;
  #rejectedAt: number | undefined;

  constructor({ user, password, token }: Login, timeout: number) {
    this.#timeout = timeout;
    if ((user === undefined) !== (password === undefined) || user?.includes(":")) {
      throw new TypeError("user and password must be given together, and the user must not contain a colon");
    }
    if (user !== undefined && token !== undefined) throw new TypeError("a token cannot be combined with a user");
    if (user !== undefined) this.#header = `Basic ${toBase64(`${user}:${password}`)}`;
    if (typeof token === "string") this.#header = bearer(token);
    if (typeof token === "function") this.#readToken = token;
  }

  /**
   * Waits for the token function for at most `limit` ms, or `patience` ms if there is an earlier token to fall back on.
   * A token that works is kept, because the members may not know a new one yet.
   */
  async header(lifetime: Lifetime, limit: number, patience: number, options: Background): Promise<string | undefined> {
    if (!this.#readToken || (this.#header && !this.#stale)) return this.#header;
    if (!this.#reading || this.#reading.done.hasEnded() || performance.now() - this.#reading.began >= this.#timeout / 2) {
      this.#reading = { done: new Lifetime(), began: performance.now() };
      void this.#read(this.#readToken, this.#reading.done);
    }
    const waiting = new Lifetime(lifetime, this.#reading.done);
    await waiting.sleep(this.#header ? Math.min(limit, patience) : limit, options);
    waiting.end(new Unavailable("the token function did not return in time"));
    lifetime.check();
    if (!this.#header) waiting.check(); // Otherwise a file may be in the middle of being replaced.
    return this.#header;
  }

  async #read(readToken: () => string | Promise<string>, done: Lifetime): Promise<void> {
    try {
      this.#header = bearer(await readToken());
      done.end();
    } catch (error) {
      done.end(error);
    }
    this.#stale = false;
  }

  observe(status: number): void {
    if (status === 401) this.#rejectedAt ??= performance.now();
    if (status < 300) [this.#accepted, this.#rejectedAt] = [true, undefined];
    if ([401, 403, 429].includes(status)) this.#stale = true; // Failed logins are rate-limited with 429.
  }

  /** Reports whether a rejected token is worth retrying. */
  mayBeRotating(): boolean {
    const recent = performance.now() - (this.#rejectedAt ?? Infinity) < ROTATION_GRACE;
    return this.#readToken !== undefined && this.#accepted && recent;
  }
}
