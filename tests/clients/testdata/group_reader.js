// Follows a group, and prints the CPU seconds until it has the member "last". See BenchmarkBurstInAGroup.

import { setTimeout as sleep } from "node:timers/promises";

import { Client } from "holt-client";

const [path, reader] = process.argv.slice(2);
const client = new Client();
const group = await client.members(path);

async function awaitMember(name) {
  if (reader === "iterates") {
    for await (const value of group) if (value.has(name)) return;
  }
  while (!group.value.has(name)) await sleep(10);
}

await client.create(`${path}/first`);
await awaitMember("first");
console.log("following");
const began = process.cpuUsage();
await awaitMember("last");
const { user, system } = process.cpuUsage(began);
console.log((user + system) / 1e6);
await client.close();
