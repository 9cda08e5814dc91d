"""Cancels every kind of call at random moments. asyncio_test.go describes the steps."""

import asyncio
import collections
import contextlib
import random
import sys
import threading

import holt

SESSION_TIMEOUT = 600  # Nothing expires during the test.
TASKS = 8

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
        if outcomes.keys() == kinds.keys() and min(outcomes.values()) > 0:
            outcomes.clear()
            print("round", flush=True)
        await asyncio.sleep(0.01)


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
    await asyncio.gather(*(cancel_at_random(calls(session), stopping) for _ in range(TASKS)))
    await threads_fall_to(4)  # Each of the two sessions has two.
    print("quiet", flush=True)
    await asyncio.to_thread(sys.stdin.readline)
    await client.close()
    await threads_fall_to(0)


asyncio.run(main())
