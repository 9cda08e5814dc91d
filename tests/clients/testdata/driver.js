// Drives the TypeScript client. driver_test.go describes the commands.

import { once } from "node:events";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";

import { Client, LockTimeout, OutcomeUnknown, Unavailable, WaitTimeout } from "holt-client";

const PAUSE = 50;

const [endpoints, timeout, sessionTimeout] = process.argv.slice(2);
const client = new Client({ endpoints, timeout: Number(timeout), sessionTimeout: Number(sessionTimeout) });
const say = (...words) => console.log(words.join(" "));
const now = () => Date.now() * 1000;
let stopped = false;
let latestLock;
let latestSession;
const followed = {};
const iterations = {};

function sayShown(value) {
  say("shown", ...(value instanceof Map ? [...value].map((entry) => entry.join("=")) : [value]));
}

async function show(live) {
  for (let printed; ; await sleep(PAUSE)) {
    const state = `${live.value} ${live.error ? "stale" : "current"}`;
    if (state !== printed) say("value", state);
    printed = state;
  }
}

const commands = {
  async session(path) {
    const session = await client.session();
    await session.create(path, "", { ephemeral: true });
    say("session");
    await once(session.signal, "abort");
    say("expired");
  },

  async watch(path) {
    const events = await client.watch(path, { recursive: true });
    say("watching");
    for await (const event of events) say(event.type, event.path);
  },

  async append(path) {
    say("appended", await client.create(`${path}/n-`, "", { sequential: true }));
  },

  async submit(key) {
    try {
      await client.create("/submitted/n-", "", { sequential: true, key: key === "new" ? undefined : key });
      say("submitted");
    } catch (error) {
      if (!(error instanceof OutcomeUnknown)) throw error;
      say("unsettled", error.key);
    }
  },

  async get(path) {
    say("got", (await client.get(path)).text);
  },

  async write(path) {
    for (let n = 0; !stopped; n++) {
      await sleep(PAUSE);
      try {
        const created = await client.create(`${path}/n-`, String(n), { sequential: true });
        say("wrote", n, created);
        if (!(await client.exists(created))) say("stale", n);
      } catch (error) {
        if (error instanceof OutcomeUnknown) say("unknown", n);
        else if (!(error instanceof Unavailable)) throw error;
      }
    }
    say("stopped");
  },

  async lock(path) {
    latestLock = await client.lock(path);
    say("held", latestLock.token);
    await once(latestLock.signal, "abort");
    say("lost", now(), latestLock.signal.reason.message);
  },

  async held() {
    say("holding", latestLock.held);
  },

  async release(path) {
    const lock = await (await client.session()).lock(path);
    await lock.release().catch(() => undefined);
    say("released");
  },

  async contend(path) {
    const session = await client.session();
    while (!stopped) {
      await session.withLock(path, async (lock) => {
        const start = now() + 999; // The clock has a resolution of one millisecond.
        await sleep(PAUSE);
        const end = now();
        lock.check();
        say("hold", lock.token, start, end);
      });
    }
    say("stopped");
  },

  async live(path) {
    await show(await client.live(path, String));
  },

  async document(path) {
    const parse = ({ a, b }) => {
      say(a === b ? "parsed" : "failed", a, b);
      return BigInt(a);
    };
    await show(await client.liveDocument(path, parse));
  },

  async many(path) {
    const paths = (await client.children(path)).map((name) => `${path}/${name}`);
    const values = await Promise.all(paths.map((child) => client.live(child, String)));
    say("following");
    while (values.some(({ value }, i) => value !== paths[i])) await sleep(PAUSE);
    say("updated");
  },

  async register(path) {
    await client.register(path);
    say("registered");
  },

  async elect(path) {
    const term = await client.elect(path, "typescript");
    const start = now() + 999;
    await sleep(PAUSE);
    say("elected", term.token, start, now());
    await term.release();
  },

  async leader(path) {
    for await (const leader of await client.leader(path)) say("leader", leader?.token ?? 0, leader?.text ?? "");
  },

  async members(path) {
    for await (const group of await client.members(path)) say("members", ...[...group].map((entry) => entry.join("=")));
  },

  async events(path) {
    const events = await client.watch(path, { recursive: true });
    say("subscribed");
    for await (const event of events) say("event", event.zxid, event.type, event.path, event.text ?? "?");
  },

  async put(path, data) {
    await client.put(path, data);
    say("done");
  },

  async remove(path) {
    await client.delete(path);
    say("done");
  },

  async join(path) {
    latestSession = await client.session();
    await latestSession.create(path, "", { ephemeral: true });
    say("done");
  },

  async leave() {
    await latestSession.close();
    say("done");
  },

  async echo(path) {
    await client.live(path, (text) => client.put(`${path}-echo`, text));
    say("done");
  },

  async follow(path) {
    followed.group = await client.members(`${path}/group`);
    followed.value = await client.live(`${path}/value`, String);
    followed.document = await client.liveDocument(`${path}/document`, ({ a }) => a);
    for (const [kind, live] of Object.entries(followed)) iterations[kind] = live[Symbol.asyncIterator]();
    say("done");
  },

  async peek(kind) {
    sayShown(followed[kind].value);
  },

  async fresh(kind) {
    sayShown(await followed[kind].catchUp());
  },

  async step(kind) {
    sayShown((await iterations[kind].next()).value);
  },

  async first(kind) {
    sayShown((await followed[kind][Symbol.asyncIterator]().next()).value);
  },

  async hurry(kind) {
    try {
      sayShown(await followed[kind].catchUp({ timeout: 100 }));
    } catch (error) {
      if (!(error instanceof WaitTimeout)) throw error;
      say("late");
    }
  },

  async attempt(path) {
    try {
      await client.lock(path, { timeout: 3000 });
    } catch (error) {
      if (!(error instanceof LockTimeout)) throw error;
      say("late");
    }
  },

  async stop() {
    stopped = true;
  },
};

for await (const line of createInterface({ input: process.stdin })) {
  const [name, ...words] = line.split(" ");
  commands[name](...words).catch((error) => {
    console.error(error);
    say("failed", name, error.code);
  });
}
process.exit();
