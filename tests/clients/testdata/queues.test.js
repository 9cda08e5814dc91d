// Tests the queues of the installed TypeScript package. queues_test.go provides the members.

import assert from "node:assert/strict";
import { subscribe } from "node:diagnostics_channel";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";

import * as holt from "holt-client";

const API = `${process.env.HOLT_ENDPOINTS}/v1`;
const status = async (queue) => (await fetch(`${API}/queues${queue}`)).json();
const text = (job) => job.text;
// The client is never closed, so the tests also show that it lets a program exit.
const client = new holt.Client({ onWarning() {} });
let onResponse;
subscribe("http.client.response.finish", ({ request }) => onResponse?.(request));

// Enqueuing, claiming and finishing an item take one request each, after one request to open the session. Of three
// takes from the empty queue, only the first sends a POST.
test("an item costs three requests, and repeated polls of an empty queue only read", async () => {
  const methods = [];
  onResponse = ({ method, path }) => /keepalive|watch|readyz/.test(path) || methods.push(method);
  for (let i = 0; i < 5; i++) await client.enqueue("/cost", "sweep");
  for (let i = 0; i < 5; i++) await client.take("/cost", (job) => job.onFinish.create(`/cost/result-${job.uid}`));
  for (let i = 0; i < 3; i++) await assert.rejects(client.take("/cost", text, { timeout: 0 }), holt.WaitTimeout, `take ${i} from the empty queue must fail with WaitTimeout`);
  assert.deepEqual(methods, [...Array(1 + 5 * 3 + 1).fill("POST"), "GET", "GET"]);
});

test("enqueue derives the item UIDs that item_uids.json lists", async (t) => {
  const commit = t.mock.method(Object.getPrototypeOf(client.transaction()), "commit");
  for (const { id, path, uid } of JSON.parse(readFileSync(new URL("item_uids.json", import.meta.url), "utf8"))) {
    commit.mock.mockImplementation(async () => [{ path, stat: { czxid: id } }]);
    assert.deepEqual(await client.enqueue("/vectors", ""), { path, id, uid });
  }
});

test("returning an item to its queue is retried until the ACL allows it", async ({ signal }) => {
  const { path } = await client.enqueue("/denied", "sweep");
  const allow = (perms) => {
    const body = JSON.stringify({ acl: [{ scheme: "world", id: "anyone", perms }] });
    return fetch(`${API}/acl${path}`, { method: "PUT", headers: { "Content-Type": "application/json" }, body });
  };
  const other = client.take("/keeper", text, { signal }); // It keeps the session open.
  await assert.rejects(client.take("/denied", () => allow("ra"), { backoff: 0 }), holt.NoAuth);
  let attempts = 0;
  onResponse = ({ method }) => method === "DELETE" && attempts++;
  for (let tries = 0; attempts < 2; tries++) {
    assert.ok(tries < 3000, `the client sent ${attempts} more requests to return the item, want at least 2`);
    await sleep(20);
  }
  await allow("cdrwa");
  assert.equal(await client.take("/denied", text, { timeout: 60_000 }), "sweep");
  await Promise.all([other, client.enqueue("/keeper", "")]);
});

test("an item whose onFinish transaction fails stays queued with the reason", async () => {
  await client.enqueue("/rejected", "sweep");
  await assert.rejects(client.take("/rejected", (job) => job.onFinish.create("/missing/result"), { backoff: 300_000 }), holt.NoNode);
  assert.match((await status("/rejected")).items[0].reason, /missing/);
});

test("a job whose claim was replaced fails with ClaimLost and does not commit its onFinish transaction", async () => {
  await client.enqueue("/lost", "sweep");
  const work = async (job) => {
    job.onFinish.create("/lost/result");
    await Promise.all([once(job.signal, "abort"), client.transaction().delete(`${job.path}/taken`).create(`${job.path}/taken`).commit()]);
  };
  await assert.rejects(client.take("/lost", work), holt.ClaimLost);
  assert.deepEqual(await client.children("/lost"), ["item-0000000000"]);
});

// A queue at its hard quota can be emptied, even if its items have children or must move to the dead-letter queue.
test("a full queue drains with children and dead letters", async () => {
  for (const data of ["bad", "abandoned", "good"]) await client.create(`${(await client.enqueue("/full/jobs", data)).path}/progress`);
  await fetch(`${API}/quotas/full`, { method: "PUT", headers: { "Content-Type": "application/json" }, body: '{"count":8,"bytes":16,"hard":true}' });
  await assert.rejects(client.enqueue("/full/jobs", ""), { code: "quota_exceeded" }, "enqueue() on a full queue must fail with quota_exceeded");
  const take = (work) => client.take("/full/jobs", work, { backoff: 0, deadLetter: "/full/failed", maxAttempts: 2 });
  for (let i = 0; i < 2; i++) await assert.rejects(take((job) => JSON.parse(job.text)), SyntaxError, `take ${i} of the bad item must fail with SyntaxError`);
  for (let i = 0; i < 2; i++) await assert.rejects(take((job) => client.delete(`${job.path}/taken`)), holt.ClaimLost, `take ${i} of the abandoned item must fail with ClaimLost`);
  assert.equal(await take(text), "good");
  assert.deepEqual(await client.children("/full/jobs"), []);
  for (const data of ["bad", "abandoned"]) assert.equal(await client.take("/full/failed", text), data);
});

// If take() is aborted just after it has claimed an item, the item becomes ready again, and the attempt is counted.
test("an abandoned claim is returned", async () => {
  for (const data of "ab") await client.enqueue("/abandoned", data);
  const other = client.take("/other", text); // It keeps the session open.
  const controller = new AbortController();
  onResponse = ({ path }) => path === "/v1/claims/abandoned" && controller.abort();
  await assert.rejects(client.take("/abandoned", text, { signal: controller.signal }), { name: "AbortError" });
  for (let tries = 0, ready; (ready = (await status("/abandoned")).ready) < 2; tries++) {
    assert.ok(tries < 3000, `${ready} items are ready after the aborted take(), want 2`);
    await sleep(20);
  }
  assert.deepEqual((await status("/abandoned")).items.map((item) => item.attempt), [1, 0]);
  await Promise.all([other, client.enqueue("/other", "")]);
});

test("enqueue succeeds while 80 waitFor and take calls of the same client are waiting, and they all finish", async () => {
  const names = Array.from({ length: 40 }, (_, i) => `/many/${i}`);
  const waits = names.flatMap((name) => [client.waitFor(name), client.take("/many", (job) => job.onFinish.create(job.text))]);
  await sleep(100);
  await Promise.all([...waits, ...names.map((name) => client.enqueue("/many", name))]);
});

test("waitFor and take end at their timeout or signal, and take rejects invalid options", async () => {
  await assert.rejects(client.waitFor("/awaited", { timeout: 50 }), holt.WaitTimeout);
  await client.create("/awaited");
  await assert.rejects(client.waitFor("/awaited", { absent: true, timeout: 50 }), holt.WaitTimeout);
  await Promise.all([client.waitFor("/awaited", { absent: true }), sleep(100).then(() => client.delete("/awaited"))]);
  await assert.rejects(client.take("/empty", text, { signal: AbortSignal.timeout(100) }), { name: "TimeoutError" });
  for (const rules of [{ backoff: -1 }, { maxAttempts: 2 }, { deadLetter: "/empty/" }, { acl: [""] }]) {
    await assert.rejects(client.take("/empty", text, rules), holt.BadArguments, `take() must reject the options ${JSON.stringify(rules)}`);
  }
});
