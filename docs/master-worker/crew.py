"""A master or a worker, as docs/guides/master-worker.md explains. Usage: python crew.py master|worker ROOT"""

import contextlib
import itertools
import logging
import socket
import sys
import threading
import time
from collections.abc import Iterable, Iterator

import holt

CHECK_INTERVAL = 10  # seconds between two searches for unreadable tasks


def run(name: str, task: bytes) -> bytes:
    """Does the work of one task, and returns its result."""
    print("running", name, flush=True)
    return task.upper()


def worker(client: holt.Client, root: str) -> None:
    with contextlib.suppress(holt.NodeExists):  # It must not get the ACL of the first result.
        client.create(f"{root}/status", parents=True)
    session = client.session()
    inbox = f"{root}/assign/{session.owner}"
    join = session.transaction().create(f"{root}/workers/{session.owner}", ephemeral=True, parents=True)
    join.create(inbox, parents=True).commit()
    assigned = client.members(inbox)

    def stop_when_unregistered() -> None:
        with contextlib.closing(assigned):
            for workers in client.members(f"{root}/workers"):
                if session.owner not in workers:
                    break

    threading.Thread(target=stop_when_unregistered, daemon=True).start()
    threading.Thread(target=report_unreadable, args=(client, inbox, assigned), daemon=True).start()
    for tasks in assigned:
        for name, task in tasks.items():
            with skipping_task(name):
                acl = without_hidden_hashes(client.acl(f"{inbox}/{name}"))
                result = run(name, task)
                record(session, f"{inbox}/{name}", f"{root}/status/{name}", result, acl)
    sys.exit("the worker is no longer registered")


def record(session: holt.Session, task: str, status: str, result: bytes, acl: list[str]) -> None:
    """Deletes a task and writes its result atomically. A put keeps an earlier ACL, so a protected result is created."""
    if acl == ["world:anyone:cdrwa"]:
        with contextlib.suppress(holt.NoAuth):  # An earlier result may be protected.
            session.transaction().delete(task).put(status, result, parents=True).commit()
            return
    replace = False
    while True:
        finish = session.transaction().delete(task)
        if replace:
            finish.delete(status)
        try:
            finish.create(status, result, parents=True, acl=acl).commit()
            return
        except holt.NodeExists:
            if replace:
                raise
            replace = True
        except holt.NoNode:
            if not replace:
                raise
            replace = False  # Its reader may have just deleted the earlier result.


def master(client: holt.Client, root: str) -> None:
    term = client.elect(f"{root}/master", socket.gethostname())
    workers = client.members(f"{root}/workers")
    tasks = client.members(f"{root}/tasks")
    with contextlib.suppress(holt.NodeExists):
        client.create(f"{root}/assign")
    changed = threading.Event()
    for live in workers, tasks:
        threading.Thread(target=signal_changes, args=(live, changed), daemon=True).start()
    threading.Thread(target=report_unreadable, args=(client, f"{root}/tasks", tasks), daemon=True).start()

    turns = itertools.count()
    while True:
        while not changed.wait(1):
            term.check()
        changed.clear()
        inboxes = client.children(f"{root}/assign")
        alive = list(workers.catch_up())  # It includes every live worker whose inbox has just been listed.
        for dead in set(inboxes) - set(alive):
            inbox = f"{root}/assign/{dead}"
            for name in client.children(inbox):
                with skipping_refusals(term):
                    move(client, term.transaction(), f"{inbox}/{name}", f"{root}/tasks/{name}")
            with skipping_refusals(term):
                term.transaction().delete(inbox).commit()
        if not alive:
            continue
        for name in tasks.catch_up():
            chosen = alive[next(turns) % len(alive)]
            while_alive = term.transaction().check(f"{root}/workers/{chosen}")
            with skipping_refusals(term):
                move(client, while_alive, f"{root}/tasks/{name}", f"{root}/assign/{chosen}/{name}")


def signal_changes(live: Iterable[object], changed: threading.Event) -> None:
    for _ in live:
        changed.set()


def report_unreadable(client: holt.Client, directory: str, readable: holt.Live[dict[str, bytes]]) -> None:
    """Names the tasks that a live list omits because this process may not read them."""
    while True:
        time.sleep(CHECK_INTERVAL)
        with contextlib.suppress(holt.HoltError):
            for name in set(client.children(directory)) - set(readable.value):
                with skipping_task(name):
                    client.get(f"{directory}/{name}")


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


def move(client: holt.Client, transaction: holt.Transaction, source: str, target: str) -> None:
    """Moves a task with its ACL atomically, so that it is never lost or in two places."""
    task = client.get(source)
    acl = without_hidden_hashes(client.acl(source))
    transaction.delete(source, if_match=task.stat).create(target, task.data, acl=acl).commit()


@contextlib.contextmanager
def skipping_refusals(term: holt.Lock) -> Iterator[None]:
    """Keeps a withdrawn task or a dead worker from stopping the master. An outage does stop it."""
    term.check()
    try:
        yield
    except (holt.Unavailable, holt.OutcomeUnknown):
        raise
    except holt.HoltError as error:
        logging.warning("skipping a step: %s", error)


if __name__ == "__main__":
    role = {"master": master, "worker": worker}[sys.argv[1]]
    with holt.Client.from_env(session_timeout=10) as connected:
        role(connected, sys.argv[2])
