// A master or a worker, as docs/guides/master-worker.md explains. Usage: node crew.mjs master|worker ROOT

import { hostname } from "node:os";

import { Client, HoltError, type Lock, NoAuth, NodeExists, NoNode, OutcomeUnknown, type Session, type Transaction, Unavailable } from "holt-client/node";

/** The time between two searches for unreadable tasks, in milliseconds. */
const CHECK_INTERVAL = 10_000;

const holt = Client.fromEnv({ sessionTimeout: 10_000 });
const [role, root] = process.argv.slice(2);

/** Does the work of one task, and returns its result. */
async function run(name: string, task: string): Promise<string> {
  console.log("running", name);
  return task.toUpperCase();
}

async function worker(): Promise<void> {
  await createIfMissing(`${root}/status`); // It must not get the ACL of the first result.
  const session = await holt.session();
  const inbox = `${root}/assign/${session.owner}`;
  const join = session.transaction().create(`${root}/workers/${session.owner}`, "", { ephemeral: true, parents: true });
  await join.create(inbox, "", { parents: true }).commit();
  await Promise.race([runTasks(session, inbox), failWhenUnregistered(session)]);
}

async function failWhenUnregistered(session: Session): Promise<void> {
  for await (const workers of await holt.members(`${root}/workers`, { signal: session.signal })) {
    if (!workers.has(session.owner)) throw new Error("the worker is no longer registered");
  }
}

async function runTasks(session: Session, inbox: string): Promise<void> {
  const assigned = await holt.members(inbox, { signal: session.signal });
  reportUnreadable(inbox, (name) => assigned.value.has(name));
  const finish = async (name: string, task: string) => {
    const acl = await copyAcl(`${inbox}/${name}`);
    const result = await run(name, task);
    await record(session, `${inbox}/${name}`, `${root}/status/${name}`, result, acl);
  };
  for await (const tasks of assigned) {
    for (const [name, task] of tasks) await skipTask(name, finish(name, task));
  }
}

/** Deletes a task and writes its result atomically. A put keeps an earlier ACL, so a protected result is created. */
async function record(session: Session, task: string, status: string, result: string, acl: string[]): Promise<void> {
  if (acl.join() === "world:anyone:cdrwa") {
    try {
      await session.transaction().delete(task).put(status, result, { parents: true }).commit();
      return;
    } catch (error) {
      if (!(error instanceof NoAuth)) throw error; // An earlier result may be protected.
    }
  }
  let replace = false;
  while (true) {
    const finish = session.transaction().delete(task);
    if (replace) finish.delete(status);
    try {
      await finish.create(status, result, { parents: true, acl }).commit();
      return;
    } catch (error) {
      if (error instanceof NodeExists && !replace) {
        replace = true;
      } else if (error instanceof NoNode && replace) {
        replace = false; // Its reader may have just deleted the earlier result.
      } else {
        throw error;
      }
    }
  }
}

/** Keeps a task that was withdrawn, or whose ACL is an obstacle, from stopping the others. */
async function skipTask(name: string, step: Promise<unknown>): Promise<void> {
  try {
    await step;
  } catch (error) {
    if (error instanceof NoNode) return;
    if (!(error instanceof HoltError) || !["no_auth", "invalid_acl", "not_empty"].includes(error.code)) throw error;
    console.warn(`task ${name} is stuck: ${error.message}`);
  }
}

/** Keeps naming the tasks that a live list omits because this process may not read them. */
function reportUnreadable(directory: string, isListed: (name: string) => boolean): void {
  const search = async () => {
    for (const name of await holt.children(directory)) {
      if (!isListed(name)) await skipTask(name, holt.get(`${directory}/${name}`));
    }
  };
  setInterval(() => void search().catch(() => undefined), CHECK_INTERVAL).unref(); // The next search follows a failed one.
}

async function createIfMissing(path: string): Promise<void> {
  await holt.create(path, "", { parents: true }).catch((error: unknown) => {
    if (!(error instanceof NodeExists)) throw error;
  });
}

async function master(): Promise<void> {
  const term = await holt.elect(`${root}/master`, hostname());
  const workers = await holt.members(`${root}/workers`, { signal: term.signal });
  const tasks = await holt.members(`${root}/tasks`, { signal: term.signal });
  await createIfMissing(`${root}/assign`);
  reportUnreadable(`${root}/tasks`, (name) => tasks.value.has(name));

  let turn = 0;
  for await (const _ of changesOf(workers, tasks)) {
    const inboxes = await holt.children(`${root}/assign`);
    const alive = [...(await workers.catchUp()).keys()]; // It includes every live worker whose inbox has just been listed.
    for (const dead of inboxes.filter((name) => !alive.includes(name))) {
      const inbox = `${root}/assign/${dead}`;
      for (const name of await holt.children(inbox)) {
        await skipRefusal(term, move(term.transaction(), `${inbox}/${name}`, `${root}/tasks/${name}`));
      }
      await skipRefusal(term, term.transaction().delete(inbox).commit());
    }
    if (alive.length === 0) continue;
    for (const name of (await tasks.catchUp()).keys()) {
      const chosen = alive[turn++ % alive.length];
      const whileAlive = term.transaction().check(`${root}/workers/${chosen}`);
      await skipRefusal(term, move(whileAlive, `${root}/tasks/${name}`, `${root}/assign/${chosen}/${name}`));
    }
  }
}

/** Yields whenever one of the live values has changed. It fails once their signal has aborted. */
async function* changesOf(...lives: AsyncIterable<unknown>[]): AsyncGenerator<void> {
  let changed = true;
  let failure: unknown;
  let wake = (): void => {};
  const follow = async (live: AsyncIterable<unknown>) => {
    for await (const _ of live) {
      changed = true;
      wake();
    }
  };
  Promise.all(lives.map(follow)).catch((error: unknown) => {
    failure = error;
    wake();
  });
  while (!failure) {
    if (changed) {
      changed = false;
      yield;
    } else {
      await new Promise<void>((resolve) => (wake = resolve));
    }
  }
  throw failure;
}

/** Moves a task with its ACL atomically, so that it is never lost or in two places. */
async function move(transaction: Transaction, source: string, target: string): Promise<void> {
  const task = await holt.get(source);
  const acl = await copyAcl(source);
  await transaction.delete(source, { ifMatch: task.stat }).create(target, task.data, { acl }).commit();
}

/** Omits the entries that only an administrator can copy, unless that leaves none, which would open the task. */
async function copyAcl(path: string): Promise<string[]> {
  const entries = await holt.acl(path);
  const visible = entries.filter((entry) => !/^digest:.*:x:/.test(entry));
  return visible.length > 0 ? visible : entries;
}

/** Keeps a withdrawn task or a dead worker from stopping the master. An outage does stop it. */
async function skipRefusal(term: Lock, step: Promise<unknown>): Promise<void> {
  try {
    await step;
  } catch (error) {
    if (!(error instanceof HoltError) || error instanceof Unavailable || error instanceof OutcomeUnknown) throw error;
    term.check();
    console.warn(`skipping a step: ${error.message}`);
  }
}

try {
  if (role === "master" && root) await master();
  else if (role === "worker" && root) await worker();
  else throw new Error("usage: node crew.mjs master|worker ROOT");
} finally {
  await holt.close();
}
