/// <reference lib="esnext.disposable" preserve="true" />
// A throwaway holt server for tests in Node. It runs the real binary on free ports, with its data in a temporary directory.

import { spawn } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { request, type IncomingMessage } from "node:http";
import type { Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";

import { Client, type ClientOptions } from "./node.js";

const POLL_INTERVAL = 5;
const START_TIMEOUT = 30_000;
const REQUEST_TIMEOUT = 15_000;
const LOG_LINES = 200;
const SETTINGS = {
  HOLT_NAME: "test",
  HOLT_HTTP_ADDR: "127.0.0.1:0",
  HOLT_RAFT_ADDR: "127.0.0.1:0",
  HOLT_ZOOKEEPER_ADDR: "127.0.0.1:0",
  HOLT_DISK_RESERVE: "0",
};
const LOG_SETTINGS = { HOLT_LOG_FORMAT: "json", HOLT_LOG_LEVEL: "info" }; // The log reports the chosen ports.

// The supervisor is the server's parent. Its input ends when the test runner does, even after SIGKILL.
const SUPERVISOR = `
const [, binary, directory] = process.argv;
const server = require("node:child_process").spawn(binary, ["serve"], { stdio: ["ignore", "ignore", "inherit"], windowsHide: true });
const kill = () => server.kill("SIGKILL");
process.on("SIGINT", kill).on("SIGTERM", kill).stdin.on("close", kill).resume();
server.on("error", (error) => console.error(error.message + ": put holt on the PATH, or pass { binary }"));
server.on("close", () => {
  require("node:fs").rmSync(directory, { recursive: true, force: true });
  process.exit();
});
`;

export interface ServerOptions {
  /**
   * The first data: an object, or the location of a file or directory that `holt apply` can read. The strings of an object
   * stay strings, unless `env` has HOLT_SEED_VALUES.
   */
  seed?: Record<string, unknown> | string | URL | undefined;
  /** The location of the program. The default is `holt` on the PATH. */
  binary?: string | undefined;
  /** Further settings. The HOLT_ variables of this process are not passed on. */
  env?: Record<string, string> | undefined;
  /** The time limit of the start, in milliseconds. */
  timeout?: number | undefined;
}

/** A cluster of one member. It does not keep the process alive, and ends with it at the latest. */
export interface Server extends AsyncDisposable {
  /** The endpoint for clients. */
  readonly url: string;
  /** The host and port for clients of ZooKeeper's protocol. */
  readonly zookeeper: string;
  /** The last lines of the server's log. */
  readonly log: string;
  /** Returns a new client, which is closed with the server. */
  client(options?: Omit<ClientOptions, "endpoints">): Client;
  /** Ends a session as if it had expired. It also accepts an owner, such as that of an ephemeral znode. */
  expireSession(session: { owner: string } | string): Promise<void>;
  /** Stops the server and deletes its data. */
  close(): Promise<void>;
}

/** Starts a server and waits until it is ready. */
export async function startServer(options: ServerOptions = {}): Promise<Server> {
  if (typeof options !== "object") throw new TypeError("expected options such as { seed }");
  // Another binary may be a wrapper.
  if (process.platform === "win32" && options.binary === undefined) {
    throw new Error("holt's server does not run on Windows: run the tests in WSL 2, or start holt in Docker");
  }
  const directory = mkdtempSync(join(tmpdir(), "holt-test-"));
  let server: SupervisedServer | undefined;
  try {
    server = new SupervisedServer(directory, options);
    await server.awaitReady(options.timeout ?? START_TIMEOUT);
    return server;
  } catch (error) {
    await server?.close();
    rmSync(directory, { recursive: true, force: true });
    throw error;
  }
}

class SupervisedServer implements Server {
  url = "";
  zookeeper = "";
  readonly #lines: string[] = [];
  readonly #clients: Client[] = [];
  readonly #supervisor;
  readonly #exit: Promise<void>;
  #hasExited = false;

  constructor(directory: string, { seed, binary = "holt", env }: ServerOptions) {
    // Variables such as NODE_OPTIONS would load the runner's debugger or instrumentation into the supervisor.
    const inherited = Object.fromEntries(Object.entries(process.env).filter(([name]) => !/^(HOLT|NODE)_/.test(name)));
    const files = { HOLT_DATA_DIR: join(directory, "data"), ...seedSettings(seed, directory) };
    this.#supervisor = spawn(process.execPath, ["--eval", SUPERVISOR, "--", binary, directory], {
      env: { ...inherited, ...SETTINGS, ...files, ...env, ...LOG_SETTINGS },
      stdio: ["pipe", "ignore", "pipe"],
      detached: true, // It must outlive a signal to the runner's process group.
      windowsHide: true,
    });
    this.#supervisor.on("error", (error) => this.#record(error.message));
    this.#exit = new Promise((resolve) => {
      this.#supervisor.on("close", () => {
        this.#hasExited = true;
        resolve();
      });
    });
    createInterface(this.#supervisor.stderr).on("line", (line) => this.#record(line));
    this.#supervisor.unref();
    (this.#supervisor.stderr as Socket).unref();
  }

  get log(): string {
    return this.#lines.join("\n");
  }

  client(options?: ClientOptions): Client {
    const client = new Client({ ...options, endpoints: this.url });
    this.#clients.push(client);
    return client;
  }

  async expireSession(session: { owner: string } | string): Promise<void> {
    const owner = typeof session === "string" ? session : session.owner;
    const { status, body } = await this.#request("DELETE", `/v1/sessions/${encodeURIComponent(owner)}?expire=true`);
    if (status !== 204) throw new Error(`cannot expire session ${JSON.stringify(owner)}: ${body}`);
  }

  async close(): Promise<void> {
    await Promise.allSettled(this.#clients.splice(0).map((client) => client.close()));
    this.#supervisor.ref();
    (this.#supervisor.stderr as Socket).ref();
    this.#supervisor.stdin.destroy();
    await this.#exit;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async awaitReady(timeout: number): Promise<void> {
    const deadline = performance.now() + timeout;
    while (!this.#hasExited) {
      const response = this.url ? await this.#request("GET", "/readyz").catch(() => undefined) : undefined;
      if (response?.status === 200) return;
      if (performance.now() > deadline) throw new Error(`holt was not ready within ${timeout} ms:\n${this.log}`);
      await sleep(POLL_INTERVAL);
    }
    throw new Error(`holt exited before it was ready:\n${this.log}`);
  }

  #record(line: string): void {
    if (this.#lines.push(line) > LOG_LINES) this.#lines.shift();
    if (!line.includes('"msg":"serving')) return;
    const { http, zookeeper } = JSON.parse(line) as { http?: string; zookeeper?: string };
    if (http) this.url = `http://${http}`;
    if (zookeeper) this.zookeeper = zookeeper;
  }

  /** Avoids `fetch`, which tests often replace. */
  async #request(method: string, target: string): Promise<{ status: number | undefined; body: string }> {
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      const sent = request(this.url + target, { method, agent: false, timeout: REQUEST_TIMEOUT }, resolve);
      sent.on("timeout", () => sent.destroy(new Error("holt did not respond")));
      sent.on("error", reject).end();
    });
    return { status: response.statusCode, body: await text(response) };
  }
}

/** Returns the variables that describe a seed. An object is written to a file in the directory. */
function seedSettings(seed: ServerOptions["seed"], directory: string): Record<string, string | undefined> {
  if (seed === undefined || typeof seed === "string") return { HOLT_SEED: seed };
  if (seed instanceof URL) return { HOLT_SEED: fileURLToPath(seed.href) };
  const path = join(directory, "seed.json");
  writeFileSync(path, JSON.stringify(seed));
  return { HOLT_SEED: path, HOLT_SEED_VALUES: "typed" };
}
