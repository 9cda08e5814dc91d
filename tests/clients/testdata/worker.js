// Works on /jobs until it is killed. See queues_test.go.

import { setTimeout as sleep } from "node:timers/promises";

import { Client } from "holt-client";

const client = new Client({ timeout: 5000, sessionTimeout: 3000 });
async function work(job) {
  await sleep(300);
  job.onFinish.create(`/results/${job.uid}`).create(`/results/${job.uid}/${job.token}`);
}
for (;;) await client.take("/jobs", work).catch((error) => console.error(error.message));
