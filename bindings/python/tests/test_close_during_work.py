"""A close never hands over a lock whose block is still running."""

import asyncio
import contextlib
import logging
import os
import signal
import sys
import threading
from collections.abc import Callable
from contextlib import AbstractContextManager
from pathlib import Path
from typing import Any

import pytest

import tenure
import tenure.asyncio
from support import OPTIONS, PATIENCE
from support.programs import Programs
from support.server import Server
from support.waits import eventually, forever, in_thread

TODAY = tenure.Period.named("today", retries=1)

KINDS: dict[str, Callable[[Any, str], AbstractContextManager[Any]]] = {
    "lock": lambda client, key: client.lock(key).acquire(),
    "set": lambda client, key: client.lock_all([key, f"{key}:2"]).acquire(),
    "permit": lambda client, key: client.semaphore(key, 2).permit().acquire(),
    "term": lambda client, key: client.election(key).campaign("me"),
}


@pytest.mark.parametrize("kind", KINDS)
def test_a_block_keeps_its_key_through_a_close_and_releases_it(
    blocking: tenure.Client, server: Server, key: str, kind: str
) -> None:
    bare = blocking.lock(f"{key}:bare").acquire()
    with pytest.raises(tenure.Lost), KINDS[kind](blocking, key) as guard:
        blocking.close()
        assert guard.lost().reason == "stopped"
        assert server.exists(key)
        assert not server.exists(bare.key)
    assert server.is_clean(key)


def test_a_block_in_another_thread_outlasts_the_close(tmp_path: Path, key: str) -> None:
    address = f"file://{tmp_path}/locks.db"
    with tenure.Client(address, **OPTIONS) as client, tenure.Client(address, **OPTIONS) as rival:
        with pytest.raises(tenure.Lost), client.lock(key).acquire():
            in_thread(client.close).result()
            assert rival.lock(key).try_acquire() is None
        rival.lock(key).acquire(wait=0).release()


def test_the_reader_of_a_downgrade_keeps_its_share_through_a_close(
    blocking: tenure.Client, server: Server, key: str
) -> None:
    lock = blocking.rw_lock(key)
    with lock.write().acquire() as writer:
        reader = lock.downgrade(writer)
        blocking.close()
        assert server.exists(key)
        with pytest.raises(tenure.Lost):
            reader.release()
    assert server.is_clean(key)


def test_a_job_that_outlasts_the_close_is_recorded(
    blocking: tenure.Client, rival: tenure.Client, key: str
) -> None:
    with blocking.lock(key).once(TODAY):
        blocking.close()
        assert rival.lock(key).once(TODAY).reason == "running"
    assert rival.lock(key).once(TODAY).reason == "done"


def test_a_run_outside_a_block_is_released_at_once(
    blocking: tenure.Client, server: Server, key: str
) -> None:
    run = blocking.lock(key).once(TODAY)
    blocking.close()
    assert not server.exists(key)
    with pytest.raises(tenure.Lost):
        run.succeed()


async def test_a_cancelled_block_cleans_up_under_its_key(
    aio: tenure.asyncio.Client, server: Server, key: str
) -> None:
    began, may_end = asyncio.Event(), asyncio.Event()

    async def work() -> None:
        async with aio.lock(key).acquire():
            try:
                began.set()
                await forever()
            finally:
                await may_end.wait()

    task = asyncio.create_task(work())
    await began.wait()
    await aio.close()
    assert server.exists(key)
    may_end.set()
    with pytest.raises(tenure.Lost):
        await task
    assert server.is_clean(key)


async def test_a_block_that_closes_its_own_client_releases_its_key(
    aio: tenure.asyncio.Client, server: Server, key: str
) -> None:
    with pytest.raises(tenure.Lost):
        async with aio.lock(key).acquire():
            await aio.close()
    assert server.is_clean(key)


async def test_a_batch_keeps_its_key_until_its_work_has_ended(
    aio: tenure.asyncio.Client, server: Server, key: str
) -> None:
    seen: list[int] = []

    async def work(*_: object) -> None:
        seen.append(server.exists(key))
        try:
            await forever()
        finally:
            await asyncio.to_thread(lambda: seen.append(server.exists(key)))

    batcher = tenure.asyncio.Batcher(aio.lock, work, wait=PATIENCE)
    order = asyncio.create_task(batcher.submit(key, "a", 1))
    await eventually(lambda: seen)
    await aio.close()
    await asyncio.gather(order, return_exceptions=True)
    assert seen == [1, 1]
    assert server.is_clean(key)


def test_a_close_in_a_signal_handler_leaves_the_release_to_the_block(
    programs: Programs, url: str, server: Server, key: str
) -> None:
    def program(url: str, key: str) -> None:
        client = tenure.Client(url, **OPTIONS)

        def stop(*_: object) -> None:
            client.close()
            print("closed")
            input()
            sys.exit()

        signal.signal(signal.SIGTERM, stop)
        with contextlib.suppress(SystemExit), client.lock(key).acquire():
            signal.raise_signal(signal.SIGTERM)
        # A worker of Celery or multiprocessing ends like this, without the release at the exit.
        os._exit(0)

    holder = programs.start(program, url, key)
    holder.expect("closed")
    assert server.exists(key)
    holder.proceed()
    assert holder.wait() == (0, [])
    assert server.is_clean(key)


def test_the_exit_releases_a_block_that_has_outlasted_the_close(
    programs: Programs, url: str, server: Server, key: str
) -> None:
    def program(url: str, key: str) -> None:
        client = tenure.Client(url, **OPTIONS)
        began = threading.Event()

        def hang() -> None:
            with client.lock(key).acquire():
                began.set()
                threading.Event().wait()

        threading.Thread(target=hang, daemon=True).start()
        began.wait()
        client.close()
        # The exit of a forked child must leave its parent's key alone.
        if os.fork() == 0:
            sys.exit()
        os.wait()
        print("closed")
        input()

    holder = programs.start(program, url, key)
    holder.expect("closed")
    assert server.exists(key)
    holder.proceed()
    assert holder.wait() == (0, [])
    assert server.is_clean(key)


def test_a_close_waits_for_the_block_of_another_greenlet(
    programs: Programs, url: str, key: str
) -> None:
    def program(url: str, key: str) -> None:
        import gevent.event
        import gevent.monkey

        gevent.monkey.patch_all()
        import tenure

        logging.getLogger("tenure").disabled = True
        client = tenure.Client(url, **OPTIONS)
        began = gevent.event.Event()

        def work() -> None:
            with contextlib.suppress(tenure.Lost), client.lock(key).acquire() as guard:
                began.set()
                guard.lost()
                gevent.sleep(0.1)
                print("step")

        worker = gevent.spawn(work)
        began.wait()
        client.close()
        print("closed")
        worker.join()

    assert programs.run(program, url, key) == ["step", "closed"]
