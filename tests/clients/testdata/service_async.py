"""Is service.py for asyncio. Only a cancellation ends its roles."""

import asyncio
import os
import sys
import time
import traceback

import holt

root, name = sys.argv[1:]
client = holt.AsyncClient()


def say(*words):
    os.write(1, " ".join(map(str, [time.time_ns() // 1000, *words])).encode() + b"\n")


async def hold(role, acquisition):
    async with acquisition:
        say("began", role)
        try:
            await asyncio.Future()
        finally:
            say("ended", role)


async def work():
    async with client.take(f"{root}/jobs"):
        pass


async def repeat(step):
    while True:
        try:
            await step()
        except holt.HoltError:
            traceback.print_exc(0)
            await asyncio.sleep(1)


async def follow(config):
    async for value in config:
        say("value", value)


async def main():
    await client.register(f"{root}/instances/{name}")
    tasks = asyncio.gather(
        follow(await client.live(f"{root}/config", bytes.decode)),
        repeat(lambda: hold("election", client.elect(f"{root}/election", name))),
        repeat(lambda: hold("lock", client.lock(f"{root}/lock"))),
        repeat(lambda: hold("claim", client.take(f"{root}/claim"))),
        repeat(work),
    )
    await asyncio.to_thread(sys.stdin.read)
    tasks.cancel()


asyncio.run(main())
