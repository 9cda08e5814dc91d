"""Drives the asyncio client. driver_test.go describes the commands."""

import asyncio
import contextlib
import itertools
import logging
import sys
import time
import traceback

import holt

PAUSE = 0.05

logging.basicConfig(level=logging.DEBUG, format="%(asctime)s %(message)s")
client = holt.AsyncClient(sys.argv[1], timeout=int(sys.argv[2]) / 1000, session_timeout=int(sys.argv[3]) / 1000)
stopped = asyncio.Event()
locks = []
sessions = []
followed = {}
iterations = {}


def say(*words):
    sys.stdout.write(" ".join(map(str, words)) + "\n")


def now():
    return time.time_ns() // 1000


async def session(path):
    async with client.session() as opened:
        await opened.create(path, ephemeral=True)
        say("session")
        await opened.lost.wait()
        say("expired")


async def watch(path):
    async with client.watch(path, recursive=True) as events:
        say("watching")
        async for event in events:
            say(event.type, event.path)


async def append(path):
    say("appended", await client.create(path + "/n-", sequential=True))


async def submit(key):
    try:
        await client.create("/submitted/n-", sequential=True, key=None if key == "new" else key)
        say("submitted")
    except holt.OutcomeUnknown as error:
        say("unsettled", error.key)


async def get(path):
    say("got", (await client.get(path)).text)


async def write(path):
    for n in itertools.count():
        await asyncio.sleep(PAUSE)
        if stopped.is_set():
            break
        try:
            created = await client.create(path + "/n-", str(n), sequential=True)
            say("wrote", n, created)
            if not await client.exists(created):
                say("stale", n)
        except holt.OutcomeUnknown:
            say("unknown", n)
        except holt.Unavailable:
            pass
    say("stopped")


async def lock(path):
    await hold(client.lock(path))


async def lead(path):
    await hold(client.elect(path, "asyncio"))


async def hold(acquisition):
    """Reports the time at which the body is cancelled. The body itself never looks at the lock."""
    cancelled_at = None
    try:
        async with acquisition as acquired:
            locks.append(acquired)
            say("held", acquired.token)
            try:
                await asyncio.Future()
            finally:
                cancelled_at = now()
    except holt.LockLost as error:
        say("lost", cancelled_at, error)


async def held():
    say("holding", str(locks[-1].held).lower())


async def release(path):
    acquired = await (await client.session()).lock(path)
    with contextlib.suppress(holt.HoltError):
        await acquired.release()
    say("released")


async def contend(path):
    async with client.session() as opened:
        while not stopped.is_set():
            async with opened.lock(path) as acquired:
                start = now()
                await asyncio.sleep(PAUSE)
                end = now()
                acquired.check()
                say("hold", acquired.token, start, end)
    say("stopped")


async def live(path):
    await show(await client.live(path, bytes.decode))


async def document(path):
    def parse(release):
        say("parsed" if release["a"] == release["b"] else "failed", release["a"], release["b"])
        return int(release["a"])

    await show(await client.live_document(path, parse))


async def show(value):
    printed = None
    while True:
        state = (value.value, "stale" if value.error else "current")
        if state != printed:
            say("value", *state)
            printed = state
        await asyncio.sleep(PAUSE)


async def many(path):
    values = {
        f"{path}/{name}": await client.live(f"{path}/{name}", bytes.decode) for name in await client.children(path)
    }
    say("following")
    while any(value.value != child for child, value in values.items()):
        await asyncio.sleep(PAUSE)
    say("updated")


async def register(path):
    await client.register(path)
    say("registered")


async def elect(path):
    async with client.elect(path, "asyncio") as term:
        start = now()
        await asyncio.sleep(PAUSE)
        say("elected", term.token, start, now())


async def leader(path):
    async for current in await client.leader(path):
        say("leader", *((current.token, current.data.decode()) if current else (0, "")))


async def members(path):
    async for group in await client.members(path):
        say("members", *(f"{name}={data.decode()}" for name, data in group.items()))


async def events(path):
    async with client.watch(path, recursive=True) as changes:
        say("subscribed")
        async for event in changes:
            say("event", event.zxid, event.type, event.path, "?" if event.data is None else event.data.decode())


async def put(path, data):
    await client.put(path, data)
    say("done")


async def remove(path):
    await client.delete(path)
    say("done")


async def join(path):
    sessions.append(await client.session())
    await sessions[-1].create(path, ephemeral=True)
    say("done")


async def leave():
    await sessions.pop().close()
    say("done")


async def echo(path):
    loop = asyncio.get_running_loop()
    await client.live(path, lambda data: asyncio.run_coroutine_threadsafe(client.put(path + "-echo", data), loop))
    say("done")


async def follow(path):
    followed["group"] = await client.members(path + "/group")
    followed["value"] = await client.live(path + "/value", bytes.decode)
    followed["document"] = await client.live_document(path + "/document", lambda document: document["a"])
    iterations.update({kind: aiter(value) for kind, value in followed.items()})
    say("done")


def say_shown(value):
    words = [f"{name}={data.decode()}" for name, data in value.items()] if isinstance(value, dict) else [value]
    say("shown", *words)


async def peek(kind):
    say_shown(followed[kind].value)


async def fresh(kind):
    say_shown(await followed[kind].catch_up())


async def step(kind):
    say_shown(await anext(iterations[kind]))


async def first(kind):
    say_shown(await anext(aiter(followed[kind])))


async def hurry(kind):
    try:
        say_shown(await followed[kind].catch_up(timeout=0.1))
    except holt.WaitTimeout:
        say("late")


async def attempt(path):
    try:
        await client.lock(path, timeout=3)
    except holt.LockTimeout:
        say("late")


async def stop():
    stopped.set()


async def run(name, *arguments):
    try:
        await globals()[name](*arguments)
    except holt.HoltError as error:
        traceback.print_exc()
        say("failed", name, error.code)


async def main():
    tasks = []
    while line := await asyncio.to_thread(sys.stdin.readline):
        tasks.append(asyncio.create_task(run(*line.split())))


asyncio.run(main())
