"""A holder and two waiters of a kazoo lock, which a test controls through standard input. Usage: takeover.py HOSTS"""

import os
import queue
import sys
import threading
import time

from kazoo.client import KazooClient, KazooState
from kazoo.retry import KazooRetry

PATIENCE = 180
NAMES = ["holder", "first waiter", "second waiter"]


def fail_if_lost(state):
    if state == KazooState.LOST:
        print("a session was lost")
        os._exit(1)


def await_condition(done):
    deadline = time.monotonic() + PATIENCE
    while not done():
        assert time.monotonic() < deadline, "timed out"
        time.sleep(0.01)


def acquire(lock, name):
    assert lock.acquire()
    acquired.put(name)


acquired, clients, locks = queue.Queue(), [], []
for name in NAMES:
    retry = {"max_tries": -1, "max_delay": 0.5}
    client = KazooClient(sys.argv[1], timeout=60, connection_retry=KazooRetry(**retry), command_retry=KazooRetry(**retry))
    client.add_listener(fail_if_lost)
    client.start(PATIENCE)
    lock = client.Lock("/lock", name)
    threading.Thread(target=acquire, args=(lock, name), daemon=True).start()
    clients.append(client)
    locks.append(lock)
    await_condition(lambda: client.exists("/lock") and len(client.get_children("/lock")) == len(locks))
assert acquired.get(timeout=PATIENCE) == NAMES[0]
sessions = [client.client_id[0] for client in clients]
print("ready")

while input() == "check":
    for client, lock, session in zip(clients, locks, sessions):
        stat = client.retry(client.exists, "/lock/" + lock.node)
        assert stat.ephemeralOwner == session, (stat, session)
        assert client.retry(lock.contenders) == NAMES
    assert acquired.empty()
    print("unchanged")

for lock, successor in zip(locks, NAMES[1:]):
    assert acquired.empty()
    assert lock.release()
    assert acquired.get(timeout=PATIENCE) == successor
print("passed")
