"""Holds a lock while a second session waits for it. Arguments: HOSTS USER:PASSWORD CA_FILE STOP_FILE.

It prints "held" once both sessions are in place. When STOP_FILE appears, it exits with status 0 only if both sessions
have survived, the waiter has not acquired the lock, and it does acquire it after a release.
"""

import os
import sys
import threading
import time

from kazoo.client import KazooClient, KazooState
from kazoo.retry import KazooRetry

hosts, login, ca, stop_file = sys.argv[1:]
lost = []


def connect(name):
    client = KazooClient(
        hosts,
        timeout=30,
        auth_data=[("digest", login)],
        use_ssl=True,
        ca=ca,
        connection_retry=KazooRetry(max_tries=-1, max_delay=1),
    )

    def on_state(state):
        print(name, state)
        if state == KazooState.LOST:
            lost.append(name)

    client.add_listener(on_state)
    client.start(timeout=60)
    return client


holder, waiter = connect("holder"), connect("waiter")
lock = holder.Lock("/lock", "holder")
assert lock.acquire(timeout=60)
waiting = waiter.Lock("/lock", "waiter")
threading.Thread(target=waiting.acquire, daemon=True).start()
while len(lock.contenders()) < 2:
    time.sleep(0.1)
print("held")

while not os.path.exists(stop_file):
    assert not waiting.is_acquired, "the waiter has the lock too"
    time.sleep(0.1)

assert not lost, lost
assert holder.retry(lock.contenders) == ["holder", "waiter"]
lock.release()
deadline = time.time() + 60
while not waiting.is_acquired:
    assert time.time() < deadline, "the waiter did not get the lock"
    time.sleep(0.1)
