"""Event loops: one that watches no sockets, as on Windows, and the end of a loop."""

import asyncio
import gc

import pytest

import tenure
from support.waits import eventually, forever, until


def refuse_readers():
    def refuse(*_):
        raise NotImplementedError

    asyncio.get_running_loop().add_reader = refuse


async def test_a_loop_without_add_reader_waits_cancels_and_sees_a_loss(aio, server, key):
    refuse_readers()
    lock = aio.lock(key)
    async with lock.acquire():
        first = asyncio.create_task(lock.acquire())
        second = asyncio.create_task(lock.acquire())
        await eventually(lambda: len(server.waiters(key)) == 2)
        first.cancel()
        await eventually(lambda: len(server.waiters(key)) == 1)
    with pytest.raises(tenure.Lost):
        async with await second:
            server.delete(key)
            await forever()
    await eventually(lambda: len(asyncio.all_tasks()) == 1)


async def test_a_loop_without_add_reader_releases_when_all_tasks_are_cancelled(aio, server, key):
    refuse_readers()
    entered = asyncio.Event()

    async def hold():
        async with aio.lock(key).acquire():
            entered.set()
            await forever()

    holder = asyncio.create_task(hold())
    await entered.wait()
    # As at the end of asyncio.run, in the order in which the release begins first.
    holder.cancel()
    for task in asyncio.all_tasks() - {asyncio.current_task(), holder}:
        task.cancel()
    await asyncio.wait([holder])
    assert server.is_clean(key)


def test_the_end_of_asyncio_run_ends_holds_and_waits(aio, server, key):
    async def hold():
        async with aio.lock(key).acquire():
            await forever()

    async def main():
        tasks = [asyncio.create_task(hold()) for _ in range(3)]
        await eventually(lambda: len(server.waiters(key)) == 2)
        return tasks

    assert all(task.cancelled() for task in asyncio.run(main()))
    until(lambda: server.is_clean(key))


@pytest.mark.filterwarnings("ignore:.*dropped without a release")
def test_tasks_that_a_closed_loop_leaves_behind_keep_no_lock(aio, server, key):
    async def hold():
        async with aio.lock(key).acquire():
            await forever()

    loop = asyncio.new_event_loop()
    tasks = [loop.create_task(hold()) for _ in range(2)]
    loop.run_until_complete(eventually(lambda: server.waiters(key)))
    loop.run_until_complete(aio.lock(key).inspect())
    # It would report the pending tasks, and the report would keep them.
    loop.set_exception_handler(lambda *_: None)
    loop.close()
    del tasks
    gc.collect()
    until(lambda: server.is_clean(key))


def test_a_guard_outlives_its_loop(aio, server, key):
    guard = asyncio.run(aio.lock(key).try_acquire())
    assert server.get(key) == guard.token
    asyncio.run(guard.release())
    assert server.is_clean(key)
