"""Runs the leader of the asyncio guide with a slow UPDATE in place of its pause. frameworks_test.go provides shop.py.

The arguments are PostgreSQL's own address, and that of a relay with a delay. The program fails with an exception.
"""

import asyncio
import sys
import types

import asyncpg
import holt
import shop
from sqlalchemy import text
from sqlalchemy.ext.asyncio import create_async_engine

RUNNING = "select count(*) from pg_stat_activity where state = 'active' and query like 'update%'"


async def eventually(condition):
    async with asyncio.timeout(60):
        while not await condition():
            await asyncio.sleep(0.05)


async def main():
    admin = await asyncpg.connect(f"postgresql://postgres@{sys.argv[1]}/postgres")
    await admin.execute("drop table if exists report; create table report as select 0 as term")
    engine = create_async_engine(f"postgresql+asyncpg://postgres@{sys.argv[2]}/postgres", isolation_level="AUTOCOMMIT")
    terms = asyncio.Queue()

    async def write_report(seconds):
        """Replaces asyncio.sleep in the guide's program. The statement of the first term would take ten minutes."""
        if seconds != "report":
            await asyncio.sleep(seconds)
            return
        term, duration = await terms.get()
        async with engine.connect() as connection:
            await connection.execute(text(f"update report set term = {term} where pg_sleep({duration}) is not null"))

    async def is_idle():
        return not await admin.fetchval(RUNNING)

    shop.asyncio = types.SimpleNamespace(sleep=write_report)
    failures = []
    shop.log.warning = lambda _, error: failures.append(error)
    async with holt.AsyncClient() as client, client.leader("/shop/leader") as election:
        config = types.SimpleNamespace(value=shop.Config("", "report"))
        leader = asyncio.create_task(shop.lead(client, config))
        terms.put_nowait((1, 600))
        await eventually(lambda: admin.fetchval(RUNNING))
        async for current in election:
            if current:
                await client.delete(current.path)
                break
        await eventually(is_idle)
        assert await admin.fetchval("select term from report") == 0, "the former leader's UPDATE was applied"
        terms.put_nowait((2, 0))
        await eventually(lambda: admin.fetchval("select term = 2 from report"))
        assert [type(error) for error in failures] == [holt.LockLost], failures
        leader.cancel()
        await asyncio.wait([leader])
    await engine.dispose()
    await admin.close()


asyncio.run(main())
