"""The ways to run work under a lock of asyncio. Each raises what its hold reports."""

import pytest

import tenure
import tenure.asyncio

from . import PATIENCE

TONIGHT = tenure.Period.named("tonight")


async def in_block(client, key, work):
    async with client.lock(key).acquire() as guard:
        await work(guard)


async def before_release(client, key, work):
    guard = await client.lock(key).acquire()
    await work(guard)
    await guard.release()


async def before_downgrade(client, key, work):
    lock = client.rw_lock(key)
    guard = await lock.write().acquire()
    await work(guard)
    await (await lock.downgrade(guard)).release()


async def in_decorator(client, key, work):
    @client.locked(key)
    async def locked():
        await work(tenure.asyncio.current_guard())

    await locked()


async def in_multi_lock(client, key, work):
    async with client.lock_all([key, f"{key}:other"]).acquire() as guard:
        await work(guard)


async def in_term(client, key, work):
    async with client.election(key).campaign("us") as term:
        await work(term)


async def in_job(client, key, work):
    async with await client.lock(key).once(TONIGHT) as run:
        await work(run)


async def before_succeed(client, key, work):
    run = await client.lock(key).once(TONIGHT)
    await work(run)
    await run.succeed()


async def in_batch(client, key, work):
    async def serve(guard, _key, orders):
        await work(guard)
        return orders

    try:
        await tenure.asyncio.Batcher(client.lock, serve, wait=PATIENCE).submit(key, "id", 1)
    except tenure.asyncio.BatchError as error:
        raise error.__cause__ from None


JOBS = [in_job, before_succeed]
HOLDS = [in_block, before_release, before_downgrade, in_decorator, in_multi_lock, in_term, in_batch]
each_hold = pytest.mark.parametrize("hold", [*HOLDS, *JOBS])
