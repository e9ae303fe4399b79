"""Reads, chains of calls and timers that outlive the work of an asyncio guard."""

import asyncio
import contextlib
import logging
import os
import sys

import pytest
import redis.asyncio

import tenure
import tenure.asyncio
from support import OPTIONS, PATIENCE, TTL
from support.holds import before_release, each_hold, in_block, in_job
from support.waits import eventually
from tenure.asyncio import _wind_down

ORDERS = range(5)

# A part of each request that the proxy keeps back.
STALLED = "stalled"


@pytest.fixture(autouse=True)
def _no_limit(monkeypatch):
    """Keeps the limit on reads and chains from passing, so that a test hangs if it needs that."""
    monkeypatch.setattr(_wind_down, "_PATIENCE", TTL)


@pytest.fixture
def pass_limit(monkeypatch):
    """Lets the limit pass without its timer, as under a frozen clock."""
    return lambda: monkeypatch.setattr(_wind_down, "_PATIENCE", 0)


@contextlib.asynccontextmanager
async def stalled_redis(proxy):
    proxy.pause(only_with=STALLED.encode())
    async with redis.asyncio.from_url(proxy.url) as r:
        yield r


async def commit_over(r, guard, key):
    async with guard.commit(r) as writes:
        writes.set(f"{key}:{STALLED}", 1)


def has_stalled(proxy):
    return eventually(lambda: STALLED.encode() in proxy.requests)


async def after_the_turn():
    """Returns when no call can pass for a link of a chain, as after a timer's pause."""
    for _ in range(3 * _wind_down._ITERATIONS):
        await asyncio.sleep(0)


async def sell(guard, key, order):
    await guard.data.read("GET", f"{key}:stock")
    await asyncio.gather(guard.data.read_all([("GET", f"{key}:price")]))
    async with asyncio.TaskGroup() as group, asyncio.timeout(PATIENCE):
        group.create_task(guard.data.read("GET", f"{key}:tax"))
    await guard.data.commit([("SADD", f"{key}:orders", order)])


@each_hold
async def test_a_forgotten_sale_that_reads_first_is_stored(aio, server, key, spawn, hold):
    async def work(guard):
        for order in ORDERS:
            spawn(sell(guard, key, order))
        await asyncio.sleep(0)

    await hold(aio, key, work)
    assert server.scard(f"{key}:orders") == len(ORDERS)


@each_hold
async def test_a_commit_that_fails_after_a_read_fails_its_hold(aio, key, failing, spawn, hold):
    async def store(guard):
        await guard.data.read("GET", f"{key}:stock")
        with contextlib.suppress(tenure.Invalid):
            await guard.data.commit(failing)

    async def work(guard):
        spawn(store(guard))
        await asyncio.sleep(0)

    with pytest.raises(tenure.Invalid, match="command 1"):
        await hold(aio, key, work)


@pytest.mark.parametrize("kind", ["commits", "polls"])
async def test_a_job_with_a_timer_ends_without_the_limit(proxy, url, key, kind):
    async def call(run, r):
        with contextlib.suppress(tenure.Lost):
            await (commit_over(r, run, key) if kind == "commits" else run.read(r, "GET", key))

    async def tick(run, r):
        # Each call begins before the last one may end, so one is always running.
        while not is_over.is_set():
            calls.create_task(call(run, r))
            await after_the_turn()
            await asyncio.sleep(0.002)

    async def work(run):
        calls.create_task(tick(run, r))
        await has_stalled(proxy)
        await after_the_turn()
        asyncio.get_running_loop().call_later(0.01, proxy.resume)

    is_over = asyncio.Event()
    key = f"{key}:{STALLED}"
    async with (
        stalled_redis(proxy) as r,
        tenure.asyncio.Client(url, **OPTIONS) as client,
        asyncio.TaskGroup() as calls,
    ):
        await in_job(client, f"{key}:lock", work)
        is_over.set()
        assert (await client.lock(f"{key}:lock").last_run()).state == "succeeded"


async def test_later_calls_are_not_awaited_and_report_only_to_their_callers(
    aio, proxy, url, key, failing
):
    guard = await aio.lock(key).acquire()
    async with stalled_redis(proxy) as r, redis.asyncio.from_url(url) as direct:
        first = asyncio.create_task(commit_over(r, guard, key))
        await has_stalled(proxy)
        release = asyncio.create_task(guard.release())
        await after_the_turn()

        failed = asyncio.create_task(guard.data.commit(failing))
        await asyncio.wait([failed])
        unstarted = guard.data.commit(failing)
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(direct, "execute_command", lambda *_: asyncio.Event().wait())
            endless = [
                asyncio.create_task(guard.read(direct, "GET", key + ":stock")),
                asyncio.create_task(commit_over(direct, guard, key)),
            ]
            await after_the_turn()
            proxy.resume()
            await release
        await first
        assert isinstance(failed.exception(), tenure.Invalid)
        unstarted.close()
        for task in endless:
            task.cancel()
        await asyncio.gather(*endless, return_exceptions=True)


@pytest.mark.parametrize("hold", [in_block, before_release])
async def test_a_later_commit_that_the_release_refuses_fails_only_its_task(proxy, key, hold):
    async def store(guard):
        await after_the_turn()
        try:
            await guard.data.commit([("FLUSHALL",)])
        finally:
            proxy.resume()

    async def work(guard):
        proxy.pause()
        tasks.append(asyncio.create_task(store(guard)))

    tasks = []
    async with tenure.asyncio.Client(proxy.url, **OPTIONS) as client:
        await hold(client, key, work)
    assert isinstance(tasks[0].exception(), tenure.Error)


async def test_a_read_that_fails_or_is_cancelled_does_not_fail_the_hold(aio, key, failing):
    async with aio.lock(key).acquire() as guard:
        failed = asyncio.create_task(guard.data.read("LLEN", f"{key}:text"))
        cancelled = asyncio.create_task(guard.data.read("GET", f"{key}:text"))
        await asyncio.sleep(0)
        cancelled.cancel()
    assert isinstance(failed.exception(), tenure.Invalid)


@pytest.mark.parametrize("has_timer", [False, True])
async def test_a_loop_that_commits_forever_fails_its_hold_at_the_limit(
    aio, server, key, pass_limit, has_timer
):
    async def count(guard):
        with contextlib.suppress(tenure.Lost):
            while True:
                if await guard.data.read("GET", f"{key}:count") == b"3":
                    guard._commits._wind_down._has_seen_timer = has_timer
                    pass_limit()
                await guard.data.commit([("INCR", f"{key}:count")])

    with pytest.raises(RuntimeError, match="keep coming"):
        async with aio.lock(key).acquire() as guard:
            counting = asyncio.create_task(count(guard))
            await asyncio.sleep(0)
    await counting
    assert server.is_clean(key)


async def test_a_chain_whose_first_commit_outlives_the_work_fails_its_hold(aio, key, pass_limit):
    async def scan(guard):
        with contextlib.suppress(tenure.Lost):
            await guard.data.commit([("SET", f"{key}:state", "started")])
            await guard.data.read("GET", f"{key}:page")
            pass_limit()
            while True:
                await guard.data.read("GET", f"{key}:page")

    with pytest.raises(RuntimeError, match="keep coming"):
        async with aio.lock(key).acquire() as guard:
            scanning = asyncio.create_task(scan(guard))
            while not guard._commits._running:
                await asyncio.sleep(0)
    await scanning


async def test_a_loop_that_only_reads_is_cut_off_without_an_error(aio, key, pass_limit):
    async def poll(guard):
        for _ in range(3):
            await guard.data.read("GET", f"{key}:cancelled")
        pass_limit()
        while True:
            await guard.data.read("GET", f"{key}:cancelled")

    async with aio.lock(key).acquire() as guard:
        polling = asyncio.create_task(poll(guard))
        await asyncio.sleep(0)
    with pytest.raises(tenure.Refused):
        await polling


@pytest.mark.parametrize("has_committed", [False, True])
async def test_a_stalled_read_is_cut_off_at_the_limit(aio, proxy, key, has_committed):
    async def chain(guard):
        if has_committed:
            await sell(guard, key, 1)
        await guard.read(r, "GET", f"{key}:{STALLED}")

    async with stalled_redis(proxy) as r:
        guard = await aio.lock(key).acquire()
        reading = asyncio.create_task(chain(guard))
        release = asyncio.create_task(guard.release())
        await has_stalled(proxy)
        await after_the_turn()
        assert not release.done()
        guard._commits._wind_down._timer._run()
        (outcome,) = await asyncio.gather(release, return_exceptions=True)
        proxy.resume()
        await asyncio.gather(reading, return_exceptions=True)
    assert type(outcome) is (RuntimeError if has_committed else type(None))


async def test_a_timer_that_hits_a_turn_after_the_limit_does_not_fail_the_hold(
    aio, proxy, server, key, pass_limit
):
    async def tick():
        with contextlib.suppress(tenure.Lost):
            await guard.data.commit([("INCR", f"{key}:progress")])

    async with stalled_redis(proxy) as r:
        guard = await aio.lock(key).acquire()
        slow = asyncio.create_task(commit_over(r, guard, key))
        release = asyncio.create_task(guard.release())
        await has_stalled(proxy)
        await after_the_turn()
        await tick()
        pass_limit()
        proxy.resume()
        await slow
        await tick()
        await release
    assert server.exists(f"{key}:{STALLED}")


async def test_two_releases_share_one_wait(aio, key, failing):
    guard = await aio.lock(key).acquire()
    commit = asyncio.create_task(guard.data.commit(failing))
    outcomes = await asyncio.gather(guard.release(), guard.release(), return_exceptions=True)
    assert outcomes == [commit.exception()] * 2


@pytest.mark.parametrize("is_reading", [False, True])
def test_a_forked_child_exits_through_the_block(programs, url, key, is_reading):
    async def program(url, key, is_reading):
        logging.disable()
        try:
            async with tenure.asyncio.Client(url, **OPTIONS).lock(key).acquire() as guard:
                if is_reading:
                    reading = asyncio.create_task(guard.data.read("GET", f"{key}:stock"))
                    await asyncio.sleep(0)
                if (child := os.fork()) == 0:
                    sys.exit()
                os.waitpid(child, 0)
        except BaseException as error:
            print(type(error).__name__)
            os._exit(0)
        if is_reading:
            await reading

    assert programs.run(program, url, key, is_reading) == ["SystemExit"]
