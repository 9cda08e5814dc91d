// Runs under Vitest.

import { startServer } from "holt-client/testing";
import { expect, test, vi } from "vitest";

test.concurrent.for(["a", "b"])("server %s has its own seed", async (name) => {
  await using server = await startServer({ seed: { name } });
  expect((await server.client().get("/name")).text).toBe(name);
});

test("a server starts under fake timers, and need not be closed", async () => {
  vi.useFakeTimers();
  const server = await startServer();
  vi.useRealTimers();
  expect(await server.client().children("/")).toEqual([]);
});
