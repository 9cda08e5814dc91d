// The entry point for Node, which adds token files, TLS settings and the environment.

import dns from "node:dns";
import { statSync } from "node:fs";
import http from "node:http";
import https from "node:https";
import type { LookupFunction, Socket } from "node:net";
import timers from "node:timers/promises";
import nodeTls, { type TLSSocket } from "node:tls";

import { Client as WebClient, type ClientOptions as WebOptions, DEFAULT_ENDPOINT, warnOnConsole } from "./client.js";
import { bearer } from "./credentials.js";
import { splitEndpoints } from "./endpoints.js";
import { firstLine, loginFromEnv, processName, tlsFromEnv, type TlsOptions, warnOfIgnoredSecrets } from "./environment.js";
import { startTimer } from "./lifetime.js";
import { type HttpRequest, type HttpResponse, LookupPending, NotSent, type Platform } from "./platform.js";

export * from "./index.js";

const CONNECT_TIMEOUT = 2000;
const HANDSHAKE_TIMEOUT = 5000;
/** How long a lookup may take before connections use the addresses that are already known. */
const KNOWN_ADDRESS_DELAY = 500;
/** The pause between connection attempts in the background, in which an otherwise idle process exits. */
const BACKGROUND_GAP = 10;
const POOL = { keepAlive: true, maxFreeSockets: 8, timeout: 60_000 };

/** TLS settings that apply to the https endpoints and permit others, as those of the `holt` command do. */
const optionalTls = new WeakSet<object>();

export interface ClientOptions extends WebOptions {
  /** A file whose first line is a token. It is read again when a member rejects the token. */
  tokenFile?: string | undefined;
  /** The CAs to trust and the client certificate, in PEM. The default trusts Node's CAs. */
  tls?: TlsOptions | undefined;
}

/**
 * A client of one cluster. `endpoints` defaults to the variable HOLT_ENDPOINTS. If HOLT_SYNC is "required", as it is under
 * `holt lock`, the client calls `sync` before its first read.
 */
export class Client extends WebClient {
  constructor(options: ClientOptions = {}) {
    if (typeof options !== "object" || Array.isArray(options)) throw new TypeError("expected options such as { endpoints }");
    const { tokenFile, tls } = options;
    if (tokenFile !== undefined && options.token !== undefined) throw new TypeError("token and tokenFile cannot both be given");
    const listed = splitEndpoints(options.endpoints ?? (process.env.HOLT_ENDPOINTS || DEFAULT_ENDPOINT));
    const requiresTls = tls && !optionalTls.has(tls);
    const endpoints = listed.map((url) => (requiresTls && !url.includes("://") ? `https://${url}` : url));
    if (requiresTls && endpoints.some((url) => !/^https:/i.test(url))) throw new TypeError("all endpoints must use https, because tls is given");
    super({ ...options, endpoints, token: tokenFile === undefined ? options.token : tokenReader(tokenFile) }, nodePlatform(tls));
  }

  /**
   * Returns a client that connects as the `holt` command would, also under `holt lock`. The endpoints, the login and the TLS
   * files come from the command's variables, unless an option replaces them.
   */
  static fromEnv(options: ClientOptions = {}): Client {
    if (typeof options !== "object" || Array.isArray(options)) throw new TypeError("expected options such as { endpoints }");
    const listed = (process.env.HOLT_ENDPOINTS ?? "").split(",").filter((url) => url.trim());
    const endpoints = options.endpoints ?? (listed.length > 0 ? listed : DEFAULT_ENDPOINT);
    const login = options.token === undefined && options.tokenFile === undefined ? loginFromEnv(options) : {};
    if ("token" in login && login.token === undefined) warnOfIgnoredSecrets(options.onWarning ?? warnOnConsole);
    const tls = tlsFromEnv(options.tls);
    if (tls && !options.tls) optionalTls.add(tls);
    return new this({ ...options, ...login, endpoints, tls });
  }
}

/** Reads the file at once, so that a mistake is reported by the constructor. */
function tokenReader(path: string): () => string {
  const read = () => {
    const line = firstLine(path);
    bearer(line, `the first line of ${path}`);
    return line;
  };
  const first = read();
  return statSync(path).isFile() ? read : () => first; // A second read of a pipe could block forever.
}

/** Uses node:http instead of fetch, which takes no TLS settings and does not reveal whether a request was sent. */
function nodePlatform(tls: ClientOptions["tls"]): Platform {
  const sync = process.env.HOLT_SYNC?.trim();
  if (sync && sync !== "required") throw new TypeError(`HOLT_SYNC must be "required" or empty, not ${JSON.stringify(sync)}`);
  const pools = new Map<string, Pool>();
  // Node would otherwise build a context for each connection, which blocks the event loop during a failover.
  let shared: https.AgentOptions | undefined;
  const settings = { ...(tls as https.AgentOptions | undefined) };
  const tlsOptions = () => {
    try {
      // Packages that add CAs replace this function, which a named import would not notice.
      return (shared ??= { ...settings, secureContext: settings.secureContext ?? nodeTls.createSecureContext(settings) });
    } catch (error) {
      throw new NotSent(error as Error, true);
    }
  };
  return {
    processName: processName(),
    requiresSync: Boolean(sync),
    send(url, request) {
      const { origin } = new URL(url);
      const pool = pools.get(origin) ?? new Pool(origin.startsWith("https:") ? tlsOptions() : undefined);
      pools.set(origin, pool);
      return send(url, request, pool);
    },
    discard: (origin, sent) => pools.get(origin)?.discard(sent),
    async backgroundTurn() {
      while (backgroundDials.size > 0) await Promise.all(backgroundDials);
    },
    runTimers: () => timers.setImmediate(),
    close() {
      for (const pool of pools.values()) pool.discard(Infinity);
    },
  };
}

/** Waits without keeping the process alive. */
function idleSleep(ms: number): Promise<void> {
  return timers.setTimeout(ms, undefined, { ref: false });
}

function rotated<T>(list: T[], n: number): T[] {
  const first = n % Math.max(1, list.length);
  return [...list.slice(first), ...list.slice(0, first)];
}

interface Lookup {
  finished: Promise<void>;
  /** Resolves once connections should no longer wait for the lookup. */
  usable: Promise<void>;
}

/** The connections to one endpoint. They all lead to one address of its host, until that address fails. */
class Pool {
  agent: http.Agent;
  #addresses: dns.LookupAddress[] = [];
  /** The lookup in flight, which all connections share, because Node runs only two lookups at a time. */
  #resolving: Lookup | undefined;
  /** Why the latest lookup failed. */
  #lookupError: Error | null = null;
  #discardedAt = -Infinity;

  constructor(readonly tls: https.AgentOptions | undefined) {
    this.agent = this.#newAgent();
  }

  #newAgent(lookup = this.#lookup): http.Agent {
    const options = { ...POOL, lookup, autoSelectFamily: true, autoSelectFamilyAttemptTimeout: CONNECT_TIMEOUT / 2 };
    return this.tls ? new https.Agent({ ...options, ...this.tls }) : new http.Agent(options);
  }

  /** Finds the host's addresses. If the name servers are slow or out of order, it reports the last ones. */
  readonly #lookup: LookupFunction = (host, options, done) => {
    if (!this.#resolving) {
      const finished = this.#refresh(host, options).finally(() => (this.#resolving = undefined));
      const fallback = this.#addresses.length > 0 ? idleSleep(KNOWN_ADDRESS_DELAY) : finished;
      this.#resolving = { finished, usable: Promise.race([finished, fallback]) };
    }
    // With autoSelectFamily, Node expects all addresses.
    void this.#resolving.usable.then(() => done(this.#addresses.length > 0 ? null : this.#lookupError, this.#addresses));
  };

  /** Known addresses keep their order, whatever the order of the resolver. */
  async #refresh(host: string, options: dns.LookupOptions): Promise<void> {
    try {
      const found = await new Promise<dns.LookupAddress[]>((resolve, reject) => {
        dns.lookup(host, { ...options, all: true }, (error, addresses) => (error ? reject(error) : resolve(addresses)));
      });
      const known = this.#addresses.filter(({ address }) => found.some((other) => other.address === address));
      this.#addresses = [...new Map([...known, ...found].map((entry) => [entry.address, entry])).values()];
      this.#lookupError = null;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === "ENOTFOUND") this.#addresses = [];
      this.#lookupError = error as Error;
    }
  }

  async awaitLookup(): Promise<void> {
    await this.#resolving?.finished;
  }

  /** Explains why a connection has not been established in time. */
  timeoutError(): Error {
    if (!this.#resolving || this.#addresses.length > 0) return new Error("the connection attempt timed out");
    const earlier = this.#lookupError ? `; the previous one failed: ${this.#lookupError.message}` : "";
    return new LookupPending(`the name lookup has not finished${earlier}`);
  }

  /** Returns an agent for one request, which tries the first `n` addresses last. */
  detour(n: number): http.Agent {
    const agent = this.#newAgent((host, options, done) => this.#lookup(host, options, (error) => done(error, rotated(this.#addresses, n))));
    agent.maxFreeSockets = 0;
    return agent;
  }

  /** Records the address that has accepted a connection of the agent. */
  connected(agent: http.Agent, socket: Socket): void {
    const index = this.#addresses.findIndex(({ address }) => address === socket.remoteAddress);
    if (agent === this.agent && index > 0) this.#addresses = rotated(this.#addresses, index);
  }

  /** Writes in flight keep their connections, so that their outcomes become known. */
  discard(sent: number): void {
    if (sent < this.#discardedAt) return;
    this.#discardedAt = performance.now();
    this.#addresses = rotated(this.#addresses, 1);
    this.agent.maxFreeSockets = 0;
    for (const socket of Object.values(this.agent.freeSockets).flat()) socket?.destroy();
    this.agent = this.#newAgent();
  }
}

/**
 * The connection attempts that all clients make in the background. Node cannot exit during a lookup or a TCP handshake,
 * even of an unreferenced socket, so new attempts wait for these. Overlapping ones could keep the process alive forever.
 */
const backgroundDials = new Set<Promise<unknown>>();

function trackBackgroundDial(socket: Socket, pool: Pool): void {
  const dial: Promise<unknown> = new Promise((resolve) => socket.once("connect", resolve).once("close", resolve))
    .then(() => pool.awaitLookup())
    .then(() => idleSleep(BACKGROUND_GAP))
    .then(() => backgroundDials.delete(dial));
  backgroundDials.add(dial);
}

function send(url: string, options: HttpRequest, pool: Pool): Promise<HttpResponse> {
  const { method, headers, body, signal, last, detour, background } = options;
  return new Promise((resolve, reject) => {
    const secure = pool.tls !== undefined;
    const agent = detour ? pool.detour(detour) : pool.agent;
    const length = body && { "Content-Length": body.length }; // Node would send the body of a DELETE without it.
    const request = (secure ? https : http).request(url, { method, headers: { ...headers, ...length }, agent });
    if (last) request.setHeader("Connection", "close");
    let connected = false;
    let socket: Socket | undefined;
    // After the event loop was blocked, timers run before the news that the connection has been established.
    const giveUp = () => setImmediate(() => connected || request.destroy(pool.timeoutError()));
    let timer = startTimer(giveUp, CONNECT_TIMEOUT, options);
    const established = () => {
      connected = true;
      clearTimeout(timer);
      request.end(body);
    };
    const abort = () => request.destroy();
    signal.addEventListener("abort", abort);
    request.on("socket", (assigned) => {
      socket = assigned;
      if (background) assigned.unref(); // The agent references the socket again when it reuses it.
      if (request.reusedSocket) return established();
      if (background && assigned.connecting) trackBackgroundDial(assigned, pool);
      assigned.once(secure ? "secureConnect" : "connect", established);
      assigned.once("lookup", () => timer.refresh());
      assigned.once("connect", () => {
        pool.connected(agent, assigned);
        if (background) assigned.unref(); // Each address that is tried gets a new handle.
      });
      if (!secure) return;
      assigned.once("connect", () => {
        clearTimeout(timer);
        timer = startTimer(giveUp, HANDSHAKE_TIMEOUT, options);
      });
    });
    request.on("error", (error) => {
      clearTimeout(timer);
      reject(connected ? error : new NotSent(error, Boolean((socket as TLSSocket | undefined)?.authorizationError)));
    });
    request.on("response", (response) => {
      const parts = response[Symbol.asyncIterator]() as AsyncIterator<Uint8Array, undefined>;
      response.on("error", () => undefined); // The next read reports it.
      response.on("end", () => signal.removeEventListener("abort", abort)); // The connection returns to the pool.
      resolve({
        status: response.statusCode ?? 0,
        header: (name) => response.headers[name]?.toString(),
        read: async () => (await parts.next()).value,
      });
    });
    if (signal.aborted) abort();
  });
}
