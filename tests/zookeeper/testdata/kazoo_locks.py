"""Contends for each of kazoo's lock recipes, and prints the clients that kazoo lets in. Usage: kazoo_locks.py HOSTS

The clients a to d ask in turn. Each line of output is "holds PATH CLIENT". The program prints "ready" when all of them
hold or wait, and keeps its sessions until standard input ends.
"""

import sys
import threading
import time

from kazoo.client import KazooClient

clients = {name: KazooClient(sys.argv[1], timeout=60) for name in "abcd"}
for client in clients.values():
    client.start(60)


def entries(path):
    return len(clients["a"].get_children(path)) if clients["a"].exists(path) else 0


def contend(path, name, acquire, queue):
    """Starts a contender. It returns once the contender has joined the queue or, without a queue, holds the lock."""
    held = threading.Event()

    def hold():
        sys.stdout.write(f"holds {path} {name}\n")
        held.set()
        threading.Event().wait()

    before = entries(queue) if queue else 0
    threading.Thread(target=acquire, args=(hold,), daemon=True).start()
    while not held.is_set() and not (queue and entries(queue) > before):
        time.sleep(0.01)


def lock(path, name, recipe, queue=None, **options):
    made = getattr(clients[name], recipe)(path, name, **options)
    contend(path, name, lambda hold: made.acquire() and hold(), queue)


lock("/kazoo/lock", "a", "Lock")
lock("/kazoo/lock", "b", "Lock", "/kazoo/lock")
lock("/kazoo/rw", "a", "ReadLock")
lock("/kazoo/rw", "b", "ReadLock")
lock("/kazoo/rw", "c", "WriteLock", "/kazoo/rw")
lock("/kazoo/rw", "d", "ReadLock", "/kazoo/rw")
for name, queue in (("a", None), ("b", "/kazoo/election")):
    contend("/kazoo/election", name, clients[name].Election("/kazoo/election", name).run, queue)
for name in "abcd":
    lock("/kazoo/semaphore", name, "Semaphore", "/kazoo/semaphore-__lock__" if name > "b" else None, max_leases=2)
clients["a"].Party("/kazoo/party", "a").join()
contend("/kazoo/barrier", "a", lambda _: clients["a"].DoubleBarrier("/kazoo/barrier", 2).enter(), "/kazoo/barrier")
print("ready")
sys.stdin.read()
