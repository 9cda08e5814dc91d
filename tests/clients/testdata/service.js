// A service with the default settings. service_test.go describes it.

import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";

import { Client } from "holt-client";

const [root, name] = process.argv.slice(2);
const client = new Client();
const say = (...words) => console.log([Date.now() * 1000, ...words].join(" "));

async function hold(role, { signal }) {
  say("began", role);
  if (!signal.aborted) await once(signal, "abort");
  say("ended", role);
}

async function repeat(step) {
  for (;;) {
    try {
      await step();
    } catch (error) {
      console.error(error.message);
      await sleep(1000);
    }
  }
}

process.stdin.on("end", () => process.exit()).resume();
await client.register(`${root}/instances/${name}`);
void repeat(async () => {
  const leadership = await client.elect(`${root}/election`, name);
  await hold("election", leadership);
  await leadership.release();
});
void repeat(() => client.withLock(`${root}/lock`, (lock) => hold("lock", lock)));
void repeat(() => client.take(`${root}/claim`, (job) => hold("claim", job)));
void repeat(() => client.take(`${root}/jobs`, () => {}));
for await (const value of await client.live(`${root}/config`, String)) say("value", value);
