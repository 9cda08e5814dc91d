"""crew.py for asyncio. Usage: python crew_async.py master|worker ROOT"""

import asyncio
import contextlib
import itertools
import logging
import socket
import sys
from collections.abc import AsyncIterable, Iterator

import holt

CHECK_INTERVAL = 10  # seconds between two searches for unreadable tasks


async def run(name: str, task: bytes) -> bytes:
    """Does the work of one task, and returns its result."""
    print("running", name, flush=True)
    return task.upper()


async def worker(client: holt.AsyncClient, root: str) -> None:
    with contextlib.suppress(holt.NodeExists):  # It must not get the ACL of the first result.
        await client.create(f"{root}/status", parents=True)
    session = await client.session()
    inbox = f"{root}/assign/{session.owner}"
    join = session.transaction().create(f"{root}/workers/{session.owner}", ephemeral=True, parents=True)
    await join.create(inbox, parents=True).commit()
    assigned = await client.members(inbox)

    async def stop_when_unregistered() -> None:
        try:
            async for workers in await client.members(f"{root}/workers"):
                if session.owner not in workers:
                    break
        finally:
            await assigned.close()

    stopper = asyncio.create_task(stop_when_unregistered())
    reporter = asyncio.create_task(report_unreadable(client, inbox, assigned))
    async for tasks in assigned:
        for name, task in tasks.items():
            with skipping_task(name):
                acl = without_hidden_hashes(await client.acl(f"{inbox}/{name}"))
                result = await run(name, task)
                await record(session, f"{inbox}/{name}", f"{root}/status/{name}", result, acl)
    reporter.cancel()
    await stopper
    sys.exit("the worker is no longer registered")


async def record(session: holt.AsyncSession, task: str, status: str, result: bytes, acl: list[str]) -> None:
    """Deletes a task and writes its result atomically. A put keeps an earlier ACL, so a protected result is created."""
    if acl == ["world:anyone:cdrwa"]:
        with contextlib.suppress(holt.NoAuth):  # An earlier result may be protected.
            await session.transaction().delete(task).put(status, result, parents=True).commit()
            return
    replace = False
    while True:
        finish = session.transaction().delete(task)
        if replace:
            finish.delete(status)
        try:
            await finish.create(status, result, parents=True, acl=acl).commit()
            return
        except holt.NodeExists:
            if replace:
                raise
            replace = True
        except holt.NoNode:
            if not replace:
                raise
            replace = False  # Its reader may have just deleted the earlier result.


async def master(client: holt.AsyncClient, root: str) -> None:
    async with (
        client.elect(f"{root}/master", socket.gethostname()) as term,  # Its loss cancels this block.
        client.members(f"{root}/workers") as workers,
        client.members(f"{root}/tasks") as tasks,
    ):
        with contextlib.suppress(holt.NodeExists):
            await client.create(f"{root}/assign")
        changed = asyncio.Event()
        await asyncio.gather(
            signal_changes(workers, changed),
            signal_changes(tasks, changed),
            report_unreadable(client, f"{root}/tasks", tasks),
            assign(client, root, term, workers, tasks, changed),
        )


async def signal_changes(live: AsyncIterable[object], changed: asyncio.Event) -> None:
    async for _ in live:
        changed.set()


async def assign(
    client: holt.AsyncClient,
    root: str,
    term: holt.AsyncLock,
    workers: holt.AsyncLive[dict[str, bytes]],
    tasks: holt.AsyncLive[dict[str, bytes]],
    changed: asyncio.Event,
) -> None:
    turns = itertools.count()
    while True:
        await changed.wait()
        changed.clear()
        inboxes = await client.children(f"{root}/assign")
        alive = list(await workers.catch_up())  # It includes every live worker whose inbox has just been listed.
        for dead in set(inboxes) - set(alive):
            inbox = f"{root}/assign/{dead}"
            for name in await client.children(inbox):
                with skipping_refusals():
                    await move(client, term.transaction(), f"{inbox}/{name}", f"{root}/tasks/{name}")
            with skipping_refusals():
                await term.transaction().delete(inbox).commit()
        if not alive:
            continue
        for name in await tasks.catch_up():
            chosen = alive[next(turns) % len(alive)]
            while_alive = term.transaction().check(f"{root}/workers/{chosen}")
            with skipping_refusals():
                await move(client, while_alive, f"{root}/tasks/{name}", f"{root}/assign/{chosen}/{name}")


async def report_unreadable(
    client: holt.AsyncClient, directory: str, readable: holt.AsyncLive[dict[str, bytes]]
) -> None:
    """Names the tasks that a live list omits because this process may not read them."""
    while True:
        await asyncio.sleep(CHECK_INTERVAL)
        with contextlib.suppress(holt.HoltError):
            for name in set(await client.children(directory)) - set(readable.value):
                with skipping_task(name):
                    await client.get(f"{directory}/{name}")


@contextlib.contextmanager
def skipping_task(name: str) -> Iterator[None]:
    """Keeps a task that was withdrawn, or whose ACL is an obstacle, from stopping the others."""
    try:
        yield
    except holt.NoNode:
        pass
    except holt.HoltError as error:
        if error.code not in ("no_auth", "invalid_acl", "not_empty"):
            raise
        logging.warning("task %s is stuck: %s", name, error)


def without_hidden_hashes(acl: list[str]) -> list[str]:
    """Omits the entries that only an administrator can copy, unless that leaves none, which would open the task."""
    return [entry for entry in acl if not (entry.startswith("digest:") and entry.split(":")[2] == "x")] or acl


async def move(client: holt.AsyncClient, transaction: holt.AsyncTransaction, source: str, target: str) -> None:
    """Moves a task with its ACL atomically, so that it is never lost or in two places."""
    task = await client.get(source)
    acl = without_hidden_hashes(await client.acl(source))
    await transaction.delete(source, if_match=task.stat).create(target, task.data, acl=acl).commit()


@contextlib.contextmanager
def skipping_refusals() -> Iterator[None]:
    """Keeps a withdrawn task or a dead worker from stopping the master. An outage does stop it."""
    try:
        yield
    except (holt.Unavailable, holt.OutcomeUnknown):
        raise
    except holt.HoltError as error:
        logging.warning("skipping a step: %s", error)


async def main() -> None:
    role = {"master": master, "worker": worker}[sys.argv[1]]
    async with holt.AsyncClient.from_env(session_timeout=10) as client:
        await role(client, sys.argv[2])


if __name__ == "__main__":
    asyncio.run(main())
