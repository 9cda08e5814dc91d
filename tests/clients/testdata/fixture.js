// Checks holt-client/testing without a test framework. Then it prints the URL of a server and waits to be killed.

import assert from "node:assert/strict";
import { SessionExpired } from "holt-client";
import { startServer } from "holt-client/testing";

await assert.rejects(startServer({ binary: "./missing" }), /PATH/);
await assert.rejects(startServer({ seed: "missing.yaml" }), /missing\.yaml/);
const { platform } = process;
Object.defineProperty(process, "platform", { value: "win32" });
await assert.rejects(startServer(), /WSL 2.*Docker/);
Object.defineProperty(process, "platform", { value: platform });

const survivor = await startServer();
const server = await startServer({ seed: { app: { port: 8080, pin: "1234" } } });
const client = server.client();
assert.deepEqual((await client.document("/app")).value, { port: 8080, pin: "1234" });
assert.equal((await client.get("/app/port")).text, "8080");
assert.ok(!(await survivor.client().exists("/app")));
assert.match(server.zookeeper, /^127\.0\.0\.1:[1-9]/);
const session = await client.session();
await server.expireSession(session);
await assert.rejects(session.put("/late", ""), SessionExpired);
await assert.rejects(server.expireSession(session.owner), /"reason":"expired"/);
await server.close();
await assert.rejects(fetch(server.url));
await server.close();

console.log(survivor.url);
process.stdin.resume();
