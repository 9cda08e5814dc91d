// The entry point for Node, which adds token files, TLS settings and HOLT_ENDPOINTS.

import { readFileSync, statSync } from "node:fs";
import http from "node:http";
import https from "node:https";
import type { Socket } from "node:net";
import type { TLSSocket } from "node:tls";

import { Client as WebClient, type ClientOptions as WebOptions, DEFAULT_ENDPOINT } from "./client.js";
import { bearer } from "./credentials.js";
import { splitEndpoints } from "./endpoints.js";
import { type HttpRequest, type HttpResponse, NotSent, type Platform } from "./platform.js";

export * from "./index.js";

const CONNECT_TIMEOUT = 2000;
const HANDSHAKE_TIMEOUT = 5000;
const POOL = { keepAlive: true, maxFreeSockets: 8, timeout: 60_000 };

export interface ClientOptions extends WebOptions {
  /** A file whose first line is a token. It is read again when a member rejects the token. */
  tokenFile?: string | undefined;
  /** The CAs to trust and the client certificate, in PEM. The default trusts Node's CAs. */
  tls?: { ca?: string | Uint8Array; cert?: string | Uint8Array; key?: string | Uint8Array } | undefined;
}

/** A client of one cluster. `endpoints` defaults to the variable HOLT_ENDPOINTS. */
export class Client extends WebClient {
  constructor(options: ClientOptions = {}) {
    if (typeof options !== "object" || Array.isArray(options)) throw new TypeError("expected options such as { endpoints }");
    const { tokenFile, tls } = options;
    if (tokenFile !== undefined && options.token !== undefined) throw new TypeError("token and tokenFile cannot both be given");
    const listed = splitEndpoints(options.endpoints ?? (process.env.HOLT_ENDPOINTS || DEFAULT_ENDPOINT));
    const endpoints = listed.map((url) => (tls && !url.includes("://") ? `https://${url}` : url));
    if (tls && endpoints.some((url) => !/^https:/i.test(url))) throw new TypeError("all endpoints must use https, because tls is given");
    super({ ...options, endpoints, token: tokenFile === undefined ? options.token : tokenReader(tokenFile) }, nodePlatform(tls));
  }
}

/** Reads the file at once, so that a mistake is reported by the constructor. */
function tokenReader(path: string): () => string {
  const read = () => {
    const raw = readFileSync(path);
    const encoding = raw[0] === 0xff ? "utf-16le" : raw[0] === 0xfe ? "utf-16be" : "utf-8";
    const [line = ""] = new TextDecoder(encoding).decode(raw).split(/[\r\n]/);
    bearer(line, `the first line of ${path}`);
    return line;
  };
  const first = read();
  return statSync(path).isFile() ? read : () => first; // A second read of a pipe could block forever.
}

/** Uses node:http instead of fetch, which takes no TLS settings and does not reveal whether a request was sent. */
function nodePlatform(tls: ClientOptions["tls"]): Platform {
  const [plain, secure] = [new http.Agent(POOL), new https.Agent({ ...POOL, ...(tls as https.AgentOptions) })];
  return {
    send: (url, request) => send(url, request, url.startsWith("https:") ? secure : plain),
    close() {
      // Writes in flight keep their connections, so that their outcomes become known.
      for (const socket of [plain, secure].flatMap((agent) => Object.values(agent.freeSockets).flat())) socket?.destroy();
    },
  };
}

function send(url: string, { method, headers, body, signal }: HttpRequest, agent: http.Agent): Promise<HttpResponse> {
  return new Promise((resolve, reject) => {
    const secure = agent instanceof https.Agent;
    const request = (secure ? https : http).request(url, { method, headers, agent });
    let connected = false;
    let socket: Socket | undefined;
    const giveUp = () => request.destroy(new Error("the connection attempt timed out"));
    let timer = setTimeout(giveUp, CONNECT_TIMEOUT);
    const established = () => {
      connected = true;
      clearTimeout(timer);
      request.end(body);
    };
    const abort = () => request.destroy();
    signal.addEventListener("abort", abort);
    request.on("socket", (assigned) => {
      socket = assigned;
      if (request.reusedSocket) return established();
      assigned.once(secure ? "secureConnect" : "connect", established);
      if (!secure) return;
      assigned.once("connect", () => {
        clearTimeout(timer);
        timer = setTimeout(giveUp, HANDSHAKE_TIMEOUT);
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
