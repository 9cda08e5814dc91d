"""A service with the default settings. service_test.go describes it."""

import os
import sys
import threading
import time
import traceback

import holt

root, name = sys.argv[1:]
client = holt.Client()


def say(*words):
    os.write(1, " ".join(map(str, [time.time_ns() // 1000, *words])).encode() + b"\n")


def hold(role, held):
    with held:
        say("began", role)
        held.lost.wait()
        say("ended", role)


def work():
    with client.take(f"{root}/jobs"):
        pass


def repeat(step):
    while True:
        try:
            step()
        except holt.HoltError:
            traceback.print_exc(0)
            time.sleep(1)


def follow():
    for value in config:
        say("value", value)


client.register(f"{root}/instances/{name}")
config = client.live(f"{root}/config", bytes.decode)
threading.Thread(target=follow, daemon=True).start()
for step in [
    lambda: hold("election", client.elect(f"{root}/election", name)),
    lambda: hold("lock", client.lock(f"{root}/lock")),
    lambda: hold("claim", client.take(f"{root}/claim")),
    work,
]:
    threading.Thread(target=repeat, args=[step], daemon=True).start()
sys.stdin.read()
