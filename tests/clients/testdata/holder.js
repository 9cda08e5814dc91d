// A client that is configured by its environment. certificates_test.go describes the commands.

import { readFileSync } from "node:fs";
import { createInterface } from "node:readline";

import { Client } from "holt-client";

class Subclass extends Client {
  constructor(options) {
    if (process.env.EXTRA_CA) options.tls.ca += `\n${readFileSync(process.env.EXTRA_CA, "utf8")}`;
    super(options);
  }
}

const client = Subclass.fromEnv({ timeout: 60_000, sessionTimeout: 60_000 });
process.chdir("/"); // The variables may have relative paths.
const locks = [];

for await (const line of createInterface({ input: process.stdin })) {
  const [command, path, data, key] = line.split(" ");
  try {
    if (command === "lock") locks.push(await client.lock(path));
    else await client.create(`${path}/n-`, data, { sequential: true, key });
    console.log(locks.every((lock) => lock.held) ? "ok" : "lost");
  } catch (error) {
    console.log(error.code, JSON.stringify(error.message));
  }
}
process.exit(0);
