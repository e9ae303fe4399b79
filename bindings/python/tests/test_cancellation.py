"""asyncio: a cancelled call leaves nothing behind, and a loss cancels its block."""

import asyncio
import contextlib
import sys

import pytest

import tenure
import tenure.asyncio
from support import OPTIONS, PATIENCE, TTL
from support.waits import eventually, forever, until


async def queued(server, key, work):
    """Starts a task, and returns it when it is in the queue."""
    task = asyncio.create_task(work)
    await eventually(lambda: server.waiters(key))
    return task


async def assert_not_cancelled():
    """No cancellation is left over, for the next await or for an outer timeout."""
    await asyncio.sleep(0)
    assert asyncio.current_task().cancelling() == 0


async def test_a_cancelled_wait_leaves_the_queue(aio, rival, server, key):
    with rival.lock(key).acquire():
        waiter = await queued(server, key, aio.lock(key).acquire())
        waiter.cancel()
        with pytest.raises(asyncio.CancelledError):
            await waiter
        server.await_waiters(key, 0)
    assert server.is_clean(key)


async def test_a_grant_that_arrives_with_the_cancellation_is_returned(aio, rival, server, key):
    with rival.lock(key).acquire():
        waiter = await queued(server, key, aio.lock(key).acquire())
    # This blocks the loop until the engine has the lease, and has given it its whole TTL.
    until(lambda: server.holder(key) == "us" and server.ttl(key) > TTL / 2)
    waiter.cancel()
    with pytest.raises(asyncio.CancelledError):
        await waiter
    until(lambda: server.is_clean(key))


@pytest.mark.parametrize("steps", range(1, 5))
async def test_a_cancellation_at_any_step_leaves_no_key(aio, server, key, steps):
    async def work():
        async with aio.lock(key).acquire():
            await forever()

    task = asyncio.create_task(work())
    await asyncio.sleep(0)
    until(lambda: server.exists(key))
    for _ in range(steps):
        await asyncio.sleep(0)
    while not task.done():
        task.cancel()
        await asyncio.sleep(0)
    assert task.cancelled()
    until(lambda: server.is_clean(key))


async def test_a_release_goes_on_when_its_task_is_cancelled(proxy, server, key):
    async with tenure.asyncio.Client(proxy.url, **OPTIONS) as client:
        guard = await client.lock(key).acquire()
        proxy.pause()
        release = asyncio.create_task(guard.release())
        await eventually(lambda: guard.token.encode() in proxy.requests)
        release.cancel()
        with pytest.raises(asyncio.CancelledError):
            await release
        assert server.exists(key)
        proxy.resume()
        until(lambda: server.is_clean(key))


async def test_a_cancelled_block_has_released_when_its_task_ends(aio, server, key):
    async def work():
        async with aio.lock(key).acquire():
            asyncio.current_task().cancel()
            await forever()

    with pytest.raises(asyncio.CancelledError):
        await asyncio.create_task(work())
    assert server.is_clean(key)


async def test_a_loss_cancels_the_block_and_raises_lost(aio, server, key):
    with pytest.raises(tenure.Lost) as raised:
        async with aio.lock(key).acquire():
            server.delete(key)
            await forever()
    assert raised.value.reason == "gone"
    await assert_not_cancelled()


async def test_a_block_that_swallows_the_cancellation_still_raises_lost(aio, server, key):
    with pytest.raises(tenure.Lost):
        async with aio.lock(key).acquire():
            server.delete(key)
            with contextlib.suppress(asyncio.CancelledError):
                await forever()
    await assert_not_cancelled()


async def test_an_error_of_the_work_comes_before_the_loss(aio, server, key):
    with pytest.raises(ZeroDivisionError):
        async with aio.lock(key).acquire():
            server.delete(key)
            try:
                await forever()
            finally:
                raise ZeroDivisionError
    await assert_not_cancelled()


async def test_a_loss_in_a_block_that_never_awaits_cancels_nothing_later(aio, server, key):
    with pytest.raises(tenure.Lost):
        async with aio.lock(key).acquire() as guard:
            server.delete(key)
            until(lambda: guard.valid_for() is None)
    await assert_not_cancelled()


async def test_a_loss_while_the_block_is_entered_cancels_nothing_later(aio, server, key):
    guard = await aio.lock(key).acquire()

    def lose_after_the_first_check(frame, event, function):
        if event == "c_return" and function.__name__ == "lost":
            sys.setprofile(None)
            server.delete(key)
            until(lambda: guard.valid_for() is None)

    sys.setprofile(lose_after_the_first_check)
    with pytest.raises(tenure.Lost):
        async with guard:
            pytest.fail("the block ran without the lock")
    await assert_not_cancelled()


async def test_two_lost_blocks_in_one_task_raise_lost(aio, server, key):
    with pytest.raises(tenure.Lost):
        async with aio.lock(key).acquire() as outer, aio.lock(f"{key}:2").acquire() as inner:
            server.delete(outer.key, inner.key)
            until(lambda: outer.valid_for() is None and inner.valid_for() is None)
            await forever()
    await assert_not_cancelled()


async def test_a_release_inside_the_block_cancels_nothing(aio, key):
    async with aio.lock(key).acquire() as guard:
        await guard.release()
        await aio.lock(key).inspect()
    await assert_not_cancelled()


async def test_wait_for_ends_a_wait_or_returns_the_guard(aio, rival, server, key):
    with rival.lock(key).acquire():
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(aio.lock(key).acquire(), 0.02)
        await aio.lock(key).inspect()
        server.await_waiters(key, 0)
    async with await asyncio.wait_for(aio.lock(key).acquire(), PATIENCE) as guard:
        assert server.get(key) == guard.token


async def test_a_cancellation_from_outside_is_not_hidden_by_a_loss(aio, server, key):
    async def work():
        async with aio.lock(key).acquire():
            server.delete(key)
            try:
                await forever()
            except asyncio.CancelledError:
                asyncio.current_task().cancel()
                await forever()

    with pytest.raises(asyncio.CancelledError):
        await asyncio.create_task(work())


async def test_a_timeout_around_a_block_releases_the_lock(aio, server, key):
    with pytest.raises(TimeoutError):
        async with asyncio.timeout(None) as timeout, aio.lock(key).acquire():
            timeout.reschedule(0)
            await forever()
    assert server.is_clean(key)
    await assert_not_cancelled()


async def test_a_timeout_inside_a_block_does_not_hide_a_loss(aio, server, key):
    with pytest.raises(tenure.Lost):
        async with aio.lock(key).acquire(), asyncio.timeout(TTL):
            server.delete(key)
            await forever()


async def test_a_loss_ends_a_task_group_with_its_holders_and_waiters(aio, server, key):
    other = f"{key}:other"

    async def hold(key):
        async with aio.lock(key).acquire():
            await forever()

    with pytest.raises(ExceptionGroup) as raised:
        async with asyncio.TaskGroup() as group:
            for one in [key, other, other]:
                group.create_task(hold(one))
            await eventually(lambda: server.exists(key) and server.waiters(other))
            server.delete(key)
    assert [type(error) for error in raised.value.exceptions] == [tenure.Lost]
    until(lambda: server.is_clean(other))


async def test_a_job_that_is_cancelled_before_it_has_its_run_stays_due(proxy, rival, key):
    period = tenure.Period.named("v1")
    async with tenure.asyncio.Client(proxy.url, **OPTIONS) as client:
        proxy.pause(only_with=b" started ")
        call = asyncio.create_task(client.lock(key).once(period))
        await eventually(lambda: b" started " in proxy.requests)
        call.cancel()
        with pytest.raises(asyncio.CancelledError):
            await call
        proxy.resume()
        with rival.lock(key).once(period, wait=PATIENCE) as run:
            assert run.attempt == 1
