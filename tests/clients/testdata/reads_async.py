"""Prints the reads per second of the blocking client and of one asyncio task. The two take turns."""

import asyncio
import time

import holt

ROUNDS = 20
READS = 250


async def main():
    blocking = awaited = 0
    with holt.Client() as client:
        async with holt.AsyncClient() as async_client:
            for _ in range(ROUNDS):
                began = time.perf_counter()
                for _ in range(READS):
                    client.get("/")
                switched = time.perf_counter()
                for _ in range(READS):
                    await async_client.get("/")
                blocking += switched - began
                awaited += time.perf_counter() - switched
    print(ROUNDS * READS / blocking, ROUNDS * READS / awaited)


asyncio.run(main())
