"""Commits and fences that the work of an asyncio guard does not await."""

import asyncio
import inspect
import sys
from unittest import mock

import pytest
import redis.asyncio

import tenure
import tenure.asyncio
from support import OPTIONS, PATIENCE
from support.holds import JOBS, before_release, each_hold, in_block, in_job
from support.waits import eventually

ORDERS = range(5)

# The value of a commit that the proxy keeps back.
LATE = b"a late value"


def adding(key, order):
    return [("SADD", f"{key}:orders", order)]


@each_hold
async def test_the_end_waits_for_commits_in_other_tasks(aio, server, key, spawn, hold):
    async def work(guard):
        for order in ORDERS:
            spawn(asyncio.wait_for(guard.data.commit(adding(key, order)), PATIENCE))

    await hold(aio, key, work)
    assert server.scard(f"{key}:orders") == len(ORDERS)


@each_hold
async def test_a_commit_in_another_task_fails_its_hold(aio, server, key, failing, spawn, hold):
    async def work(guard):
        spawn(guard.data.commit(failing))

    with pytest.raises(tenure.Invalid, match="command 1"):
        await hold(aio, key, work)
    assert server.is_clean(key)
    if hold in JOBS:
        assert (await aio.lock(key).last_run()).state == "failed"


@each_hold
async def test_a_commit_that_never_starts_fails_its_hold(aio, server, key, hold):
    commits = []

    async def work(guard):
        commits.append(guard.data.commit(adding(key, 1)))

    with pytest.raises(RuntimeError, match="never awaited"):
        await hold(aio, key, work)
    commits[0].close()
    assert server.is_clean(key)
    if hold in JOBS:
        assert (await aio.lock(key).last_run()).state == "failed"


@each_hold
async def test_what_the_work_has_handled_or_cancelled_is_no_failure(aio, key, failing, hold):
    async def handle(guard):
        with pytest.raises(tenure.Invalid):
            await guard.data.commit(failing)

    async def work(guard):
        await handle(guard)
        await asyncio.create_task(handle(guard))
        with pytest.raises(tenure.Invalid):
            await asyncio.create_task(guard.data.commit(failing))
        guard.data.commit(failing).close()
        asyncio.create_task(guard.data.commit(failing)).cancel()
        with pytest.raises(tenure.Invalid):
            await asyncio.gather(*(guard.data.commit(failing) for _ in ORDERS))

    await hold(aio, key, work)


@each_hold
async def test_the_first_failure_of_a_gather_stands_for_commits_that_begin_later(
    proxy, key, failing, hold
):
    async def work(guard):
        # The first commit fails before the second has begun, and the second only after the work.
        proxy.pause()
        with pytest.raises(tenure.Invalid, match="has no key"):
            await asyncio.gather(guard.data.commit([("FLUSHALL",)]), guard.data.commit(failing))
        asyncio.get_running_loop().call_soon(proxy.resume)

    async with tenure.asyncio.Client(proxy.url, **OPTIONS) as client:
        await hold(client, key, work)


async def test_a_task_that_has_failed_unseen_fails_the_block(aio, key, failing):
    async def work(guard):
        await asyncio.wait([asyncio.create_task(guard.data.commit(failing))])

    with pytest.raises(tenure.Invalid, match="command 1"):
        await in_job(aio, key, work)
    assert (await aio.lock(key).last_run()).state == "failed"


async def test_a_gather_that_nobody_awaits_fails_the_block(aio, key, failing):
    with pytest.raises(tenure.Invalid, match="command 1"):
        async with aio.lock(key).acquire() as guard:
            gathering = asyncio.gather(guard.data.commit(failing))
    assert gathering.exception()


@pytest.mark.parametrize("hold", [in_block, before_release])
async def test_a_task_that_starts_during_the_release_fails_its_hold(proxy, key, spawn, hold):
    async def store(guard):
        try:
            await guard.data.commit([("FLUSHALL",)])
        finally:
            proxy.resume()

    async def work(guard):
        proxy.pause()
        spawn(store(guard))

    async with tenure.asyncio.Client(proxy.url, **OPTIONS) as client:
        with pytest.raises((tenure.Invalid, tenure.Refused)):
            await hold(client, key, work)


@pytest.mark.parametrize("hold", [in_block, before_release])
async def test_a_task_that_reads_first_and_starts_during_the_release_fails_its_hold(
    aio, key, spawn, hold
):
    async def sell(guard):
        await guard.data.read("GET", f"{key}:stock")
        await guard.data.commit(adding(key, 1))

    async def work(guard):
        spawn(sell(guard))

    # The refusal and the answer to the release arrive in either order.
    for _ in range(50):
        with pytest.raises(tenure.Refused):
            await hold(aio, key, work)


async def test_a_poller_whose_next_read_meets_the_release_does_not_fail_its_hold(aio, key):
    has_read, may_go_on = asyncio.Event(), asyncio.Event()

    async def poll(guard):
        await guard.data.read("GET", f"{key}:stock")
        has_read.set()
        await may_go_on.wait()
        await guard.data.read("GET", f"{key}:stock")

    async with aio.lock(key).acquire() as guard:
        poller = asyncio.create_task(poll(guard))
        await has_read.wait()
        may_go_on.set()
    with pytest.raises(tenure.Refused):
        await poller


async def test_the_end_waits_for_the_later_commits_of_a_task(aio, server, key, url, spawn):
    async def store_all(guard):
        for order in ORDERS:
            async with guard.commit(r) as writes:
                writes.sadd(f"{key}:orders", order)

    async with redis.asyncio.from_url(url) as r, aio.lock(key).acquire() as guard:
        spawn(store_all(guard))
        await asyncio.sleep(0)
    assert server.scard(f"{key}:orders") == len(ORDERS)


async def test_commits_that_fail_together_take_linear_time(aio, key):
    # Count the calls of functions, since CPU time depends on the host.
    async def cost(count):
        def note(*_):
            nonlocal steps
            steps += 1

        steps = 0
        guard = await aio.lock(key).acquire()
        await aio.lock(key).force_release()
        loss = await guard.lost()
        commits = [guard.data.commit(adding(key, order)) for order in range(count)]
        sys.setprofile(note)
        try:
            errors = await asyncio.gather(*commits, return_exceptions=True)
        finally:
            sys.setprofile(None)
        assert {error.reason for error in errors} == {loss.reason}
        return steps

    assert await cost(1000) <= 15 * await cost(100)


@pytest.mark.parametrize("end", ["reply", "error", "cancellation"])
async def test_the_wait_for_a_slow_commit(proxy, url, server, key, end):
    commits = []

    async def commit(guard):
        async with guard.commit(r) as writes:
            writes.set(f"{key}:value", LATE)

    async def work(guard):
        commits.append(asyncio.create_task(commit(guard)))
        await eventually(lambda: LATE in proxy.requests)
        has_returned.set()
        if end == "error":
            raise KeyError

    has_returned = asyncio.Event()
    proxy.pause(only_with=LATE)
    async with (
        redis.asyncio.from_url(proxy.url) as r,
        tenure.asyncio.Client(url, **OPTIONS) as client,
    ):
        block = asyncio.create_task(in_block(client, key, work))
        await has_returned.wait()
        if end == "reply":
            proxy.resume()
        elif end == "cancellation":
            block.cancel()
        (outcome,) = await asyncio.gather(block, return_exceptions=True)
        assert server.is_clean(key)
        proxy.resume()
        await asyncio.gather(*commits, return_exceptions=True)
    expected = {"reply": type(None), "error": KeyError, "cancellation": asyncio.CancelledError}
    assert type(outcome) is expected[end]
    assert server.exists(f"{key}:value") == (end == "reply")


@pytest.mark.parametrize("hold", [before_release, *JOBS])
async def test_a_fence_that_never_starts_fails_its_hold(aio, key, hold):
    class Connection:
        """Passes for a connection of asyncpg."""

        fetchrow = None

    async def work(guard):
        guard.fence(Connection()).close()

    with pytest.raises(RuntimeError, match="was not fenced"):
        await hold(aio, key, work)
    if hold in JOBS:
        assert (await aio.lock(key).last_run()).state == "failed"


async def test_mocks_still_take_commit_for_a_coroutine_function(aio, key):
    async with aio.lock(key).acquire() as guard:
        assert inspect.iscoroutinefunction(guard.data.commit)
        for autospec in [None, True]:
            with mock.patch.object(tenure.asyncio.Data, "commit", autospec=autospec) as commit:
                await guard.data.commit(adding(key, 1))
            commit.assert_awaited_once()
        await guard.data.commit(adding(key, 1))
