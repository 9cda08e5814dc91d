"""Is worker.py for asyncio."""

import asyncio
import traceback

import holt


async def main():
    client = holt.AsyncClient(timeout=5, session_timeout=3)
    while True:
        try:
            async with client.take("/jobs") as job:
                await asyncio.sleep(0.3)
                job.on_finish.create(f"/results/{job.uid}").create(f"/results/{job.uid}/{job.token}")
        except holt.HoltError:
            traceback.print_exc(0)
            await asyncio.sleep(0.3)


asyncio.run(main())
