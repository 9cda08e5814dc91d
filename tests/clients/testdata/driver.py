"""Drives the Python client. driver_test.go describes the commands."""

import contextlib
import itertools
import logging
import sys
import threading
import time
import traceback

import holt

PAUSE = 0.05

logging.basicConfig(level=logging.DEBUG, format="%(asctime)s %(message)s")
client = holt.Client(sys.argv[1], timeout=int(sys.argv[2]) / 1000, session_timeout=int(sys.argv[3]) / 1000)
stopped = threading.Event()
locks = []
sessions = []
followed = {}
iterations = {}


def say(*words):
    sys.stdout.write(" ".join(map(str, words)) + "\n")


def now():
    return time.time_ns() // 1000


def session(path):
    with client.session() as opened:
        opened.create(path, ephemeral=True)
        say("session")
        opened.lost.wait()
        say("expired")


def watch(path):
    with client.watch(path, recursive=True) as events:
        say("watching")
        for event in events:
            say(event.type, event.path)


def append(path):
    say("appended", client.create(path + "/n-", sequential=True))


def submit(key):
    try:
        client.create("/submitted/n-", sequential=True, key=None if key == "new" else key)
        say("submitted")
    except holt.OutcomeUnknown as error:
        say("unsettled", error.key)


def get(path):
    say("got", client.get(path).text)


def write(path):
    for n in itertools.count():
        if stopped.wait(PAUSE):
            break
        try:
            created = client.create(path + "/n-", str(n), sequential=True)
            say("wrote", n, created)
            if not client.exists(created):
                say("stale", n)
        except holt.OutcomeUnknown:
            say("unknown", n)
        except holt.Unavailable:
            pass
    say("stopped")


def lock(path):
    locks.append(client.lock(path))
    say("held", locks[-1].token)
    locks[-1].lost.wait()
    try:
        locks[-1].check()
    except holt.LockLost as error:
        say("lost", now(), error)


def held():
    say("holding", str(locks[-1].held).lower())


def release(path):
    acquired = client.session().lock(path)
    with contextlib.suppress(holt.HoltError):
        acquired.release()
    say("released")


def contend(path):
    with client.session() as opened:
        while not stopped.is_set():
            with opened.lock(path) as acquired:
                start = now()
                time.sleep(PAUSE)
                end = now()
                acquired.check()
                say("hold", acquired.token, start, end)
    say("stopped")


def live(path):
    show(client.live(path, bytes.decode))


def document(path):
    def parse(release):
        say("parsed" if release["a"] == release["b"] else "failed", release["a"], release["b"])
        return int(release["a"])

    show(client.live_document(path, parse))


def show(value):
    printed = None
    while True:
        state = (value.value, "stale" if value.error else "current")
        if state != printed:
            say("value", *state)
            printed = state
        time.sleep(PAUSE)


def many(path):
    values = {f"{path}/{name}": client.live(f"{path}/{name}", bytes.decode) for name in client.children(path)}
    say("following")
    while any(value.value != child for child, value in values.items()):
        time.sleep(PAUSE)
    say("updated")


def register(path):
    client.register(path)
    say("registered")


def elect(path):
    with client.elect(path, "python") as term:
        start = now()
        time.sleep(PAUSE)
        say("elected", term.token, start, now())


def leader(path):
    for current in client.leader(path):
        say("leader", *((current.token, current.data.decode()) if current else (0, "")))


def members(path):
    for group in client.members(path):
        say("members", *(f"{name}={data.decode()}" for name, data in group.items()))


def events(path):
    with client.watch(path, recursive=True) as changes:
        say("subscribed")
        for event in changes:
            say("event", event.zxid, event.type, event.path, "?" if event.data is None else event.data.decode())


def put(path, data):
    client.put(path, data)
    say("done")


def remove(path):
    client.delete(path)
    say("done")


def join(path):
    sessions.append(client.session())
    sessions[-1].create(path, ephemeral=True)
    say("done")


def leave():
    sessions.pop().close()
    say("done")


def echo(path):
    client.live(path, lambda data: client.put(path + "-echo", data))
    say("done")


def follow(path):
    followed["group"] = client.members(path + "/group")
    followed["value"] = client.live(path + "/value", bytes.decode)
    followed["document"] = client.live_document(path + "/document", lambda document: document["a"])
    iterations.update({kind: iter(value) for kind, value in followed.items()})
    say("done")


def say_shown(value):
    words = [f"{name}={data.decode()}" for name, data in value.items()] if isinstance(value, dict) else [value]
    say("shown", *words)


def peek(kind):
    say_shown(followed[kind].value)


def fresh(kind):
    say_shown(followed[kind].catch_up())


def step(kind):
    say_shown(next(iterations[kind]))


def first(kind):
    say_shown(next(iter(followed[kind])))


def hurry(kind):
    try:
        say_shown(followed[kind].catch_up(timeout=0.1))
    except holt.WaitTimeout:
        say("late")


def attempt(path):
    try:
        client.lock(path, timeout=3)
    except holt.LockTimeout:
        say("late")


def stop():
    stopped.set()


def run(name, *arguments):
    try:
        globals()[name](*arguments)
    except holt.HoltError as error:
        traceback.print_exc()
        say("failed", name, error.code)


for line in sys.stdin:
    threading.Thread(target=run, args=line.split(), daemon=True).start()
