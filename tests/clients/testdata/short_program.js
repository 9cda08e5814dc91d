// Runs the operation that its argument names below $P, and then prints $P/d/v. bad_member_test.go runs it.

import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";

import { Client } from "holt-client";

const { P: path, HOLT_USER: user, HOLT_PASSWORD_FILE, HOLT_CA } = process.env;
const client = new Client(user ? { user, password: readFileSync(HOLT_PASSWORD_FILE, "utf8"), tls: { ca: readFileSync(HOLT_CA) } } : {});
const action = process.argv[2];
if (action === "sync") await client.sync();
if (action === "put") await client.put(`${path}/x`, "1");
if (action === "lock") await client.lock(`${path}/l`);
if (action === "live") {
  const value = await client.live(`${path}/d/v`, String);
  while (value.value !== "new") await sleep(100);
}
console.log((await client.get(`${path}/d/v`)).text);
await client.close();
