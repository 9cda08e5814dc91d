"""Cancels every kind of call at random moments, and ends generators' readers. asyncio_test.go describes the steps."""

import asyncio
import collections
import contextlib
import gc
import itertools
import random
import sys
import threading
import traceback

import holt

SESSION_TIMEOUT = 600  # Nothing expires during the test.
TASKS = 8
STEPS = 3
READERS = list(itertools.product(["handed over", "cancelled", "left by break", "ended by an exception"], [False, True]))
"""The ways in which the reader of a generator ends, and whether another generator wraps that one."""

choices = random.Random(sys.argv[1])
client = holt.AsyncClient(timeout=120, session_timeout=SESSION_TIMEOUT, name="cancelled")
outcomes = collections.Counter()


async def within(opening):
    async with opening as opened:
        if hasattr(opened, "__aiter__"):
            async for _ in opened:
                pass
        await asyncio.sleep(choices.uniform(0, 0.01))


async def in_new_session():
    async with client.session() as session:
        await session.create("/test/ephemeral-", ephemeral=True, sequential=True)
        async with session.lock("/test/lock") as lock:
            await lock.transaction().put("/test/value", "fenced").commit()


def calls(session):
    return {
        "get": lambda: client.get("/test/value"),
        "exists": lambda: client.exists("/test/value", linearizable=True),
        "children": lambda: client.children("/test"),
        "document": lambda: client.document("/test/document"),
        "sync": client.sync,
        "put": lambda: client.put("/test/value", "put"),
        "update": lambda: client.update("/test/value", lambda old: old.data),
        "put_document": lambda: client.put_document("/test/document", {"n": choices.random()}),
        "enqueue": lambda: client.enqueue("/test/jobs", "job"),
        "wait_for": lambda: client.wait_for("/test/never"),
        "session": in_new_session,
        "session.lock": lambda: within(session.lock(choices.choice(["/test/lock", "/test/other"]))),
        "lock": lambda: within(client.lock(choices.choice(["/test/lock", "/test/third"]))),
        "elect": lambda: within(client.elect("/test/election", "candidate")),
        "take": lambda: within(client.take("/test/jobs")),
        "register": lambda: within(client.register(f"/test/instances/{choices.random()}")),
        "watch": lambda: within(client.watch("/test", recursive=True)),
        "live": lambda: within(client.live("/test/value", bytes)),
        "live_document": lambda: within(client.live_document("/test/document", dict)),
        "members": lambda: within(client.members("/test/instances")),
        "leader": lambda: within(client.leader("/test/election")),
    }


async def cancel_at_random(kinds, stopping):
    while not stopping.done():
        name = choices.choice(sorted(kinds))
        task = asyncio.create_task(kinds[name]())
        for _ in range(choices.randint(1, 3)):  # Later cancellations interrupt the cleanup after the first.
            await asyncio.wait([task], timeout=10 ** choices.uniform(-4, -0.5))
            task.cancel()
        with contextlib.suppress(asyncio.CancelledError):
            await task
        outcomes[name] += task.cancelled()
        if all(outcomes[each] for each in (*kinds, *READERS)):
            outcomes.clear()
            print("round", flush=True)
        await asyncio.sleep(0.01)


async def locked_steps(path, history):
    async with client.lock(path):
        for step in range(STEPS):
            history.append("step")
            yield step


async def wrap(source):
    async for step in source:
        yield step


async def read_one_step(steps, ending, began):
    cycle = [steps]  # A framework's objects keep a dropped generator until a collection.
    cycle.append(cycle)
    async for _ in steps:
        began.set()
        if ending == "left by break":
            break
        if ending == "ended by an exception":
            raise ValueError("the step cannot be sent")
        await asyncio.Future()


async def end_a_reader(path, ending, wrapped):
    """A generator holds a lock for which a rival waits. The lock lasts while it has a reader, and no longer."""

    async def contend():
        await began.wait()
        async with client.lock(path):
            history.append("rival")

    history, began = [], asyncio.Event()
    steps = wrap(locked_steps(path, history)) if wrapped else locked_steps(path, history)
    reader, rival = asyncio.create_task(read_one_step(steps, ending, began)), asyncio.create_task(contend())
    await began.wait()
    await asyncio.sleep(choices.uniform(0, 0.1))
    reader.cancel()
    await asyncio.gather(reader, return_exceptions=True)
    if ending == "handed over":
        async for _ in steps:
            await asyncio.sleep(choices.uniform(0.3, 1))
    del steps, reader
    for _ in range(120):
        if (await asyncio.wait([rival], timeout=1))[0]:
            break
        gc.collect()
    want = ["step"] * (STEPS if ending == "handed over" else 1) + ["rival"]
    assert history == want, f"a reader was {ending} (wrapped: {wrapped}), and the history is {history}, want {want}"
    await rival


async def end_readers(number, stopping):
    while not stopping.done():
        try:
            await end_a_reader(f"/generators/{number}", *READERS[number])
        except AssertionError:
            traceback.print_exc()  # asyncio.run would first wait for the thread that reads the input.
            raise
        outcomes[READERS[number]] += 1
        await asyncio.sleep(choices.uniform(0, 1))


async def threads_fall_to(count):
    """Waits until the client has only that many threads, and prints them if it gives up."""
    for _ in range(2400):
        names = [thread.name for thread in threading.enumerate() if thread.name.startswith("holt")]
        if len(names) <= count:
            return
        await asyncio.sleep(0.05)
    sys.exit(f"the client still has the threads {names}, want {count}")


async def main():
    await client.put_document("/test", {"value": "first", "document": {"n": 0}})
    await client.enqueue("/test/jobs", "job")
    await within(client.take("/test/jobs"))  # This opens the session that the client's claims share.
    session = await client.session()
    stopping = asyncio.ensure_future(asyncio.to_thread(sys.stdin.readline))
    await asyncio.gather(
        *(cancel_at_random(calls(session), stopping) for _ in range(TASKS)),
        *(end_readers(number, stopping) for number in range(len(READERS))),
    )
    await threads_fall_to(4)  # Each of the two sessions has two.
    print("quiet", flush=True)
    await asyncio.to_thread(sys.stdin.readline)
    await client.close()
    await threads_fall_to(0)


asyncio.run(main())
