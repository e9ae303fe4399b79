"""A job's loop with a blocked event loop, in an outage, and at a time that gets no run.

The engine's scenarios cover the rules. These tests show that they hold through Python's layers.
"""

import asyncio
import contextlib
import logging
import threading
import time

import pytest

import tenure
import tenure.asyncio
from support import OPTIONS, PATIENCE
from support.jobs import YEAR, job_of, last_run, missed_job, store_run
from support.waits import eventually, until

EACH_SECOND = tenure.Period.every(1)

# A lease that ends within a test, unless it is renewed.
BRIEF = {"ttl": 2, "min_validity": 0}


def never(run):
    raise AssertionError("the work has run")


def complaints_in(caplog):
    return [record.getMessage() for record in caplog.records if record.levelno >= logging.WARNING]


@contextlib.asynccontextmanager
async def started(job):
    """Starts and stops a job of either API."""
    job.start()
    try:
        yield
    finally:
        if isinstance(job, tenure.ScheduledJob):
            await asyncio.to_thread(job.stop)
        else:
            await job.stop()


@pytest.fixture
def lock(api, blocking, aio, key):
    """A lock of each API in turn."""
    return (blocking if api == "blocking" else aio).lock(key)


async def test_a_blocked_waiter_leaves_the_job_to_another_instance(aio, rival, server, key, caplog):
    guard = rival.lock(key).acquire()
    ran = threading.Event()
    async with missed_job(server, aio.lock(key, **BRIEF), never):
        await eventually(lambda: server.waiters(key))
        # The event loop is blocked from here on, while its job is first in the queue.
        guard.release()
        with missed_job(server, rival.lock(key), lambda run: ran.set()):
            assert ran.wait(PATIENCE)
        assert last_run(server, key) == "1 succeeded"
    await aio.close()
    assert complaints_in(caplog) == []


@pytest.mark.parametrize("is_queued", [False, True])
async def test_two_jobs_run_although_one_blocks_for_two_ttls(
    aio, rival, server, key, caplog, is_queued
):
    keys = [f"{key}:blocking", f"{key}:brief"]
    guard = rival.lock(keys[1]).acquire() if is_queued else None
    ran = []

    async def block(run):
        if guard:
            await eventually(lambda: server.waiters(keys[1]))
            guard.release()
        time.sleep(2 * BRIEF["ttl"])
        ran.append(run.key)

    async def note(run):
        ran.append(run.key)

    async with (
        missed_job(server, aio.lock(keys[0]), block),
        missed_job(server, aio.lock(keys[1], **BRIEF), note),
    ):
        await eventually(lambda: len(ran) == 2)
    await aio.close()
    assert [last_run(server, one) for one in keys] == ["1 succeeded"] * 2
    assert complaints_in(caplog) == []


async def test_a_result_outlasts_an_outage_that_a_queued_loop_reports_twice(
    proxy, server, key, caplog
):
    def reports():
        return sum("cannot begin" in text for text in complaints_in(caplog))

    begun = threading.Event()

    def work(run):
        begun.set()
        server.await_waiters(key, 1)
        proxy.vanish()

    with tenure.Client(proxy.url, **OPTIONS) as runner:
        async with tenure.asyncio.Client(proxy.url, **OPTIONS) as waiter:
            waiting = missed_job(server, waiter.lock(key), never, retries=1)
            with missed_job(server, runner.lock(key), work, retries=1):
                assert begun.wait(PATIENCE)
                async with waiting:
                    try:
                        # The second report comes after twice the time that a start is retried.
                        await eventually(lambda: reports() >= 2)
                    finally:
                        proxy.come_back()
                    await eventually(lambda: server.is_clean(key))
    assert last_run(server, key) == "1 succeeded"


async def test_a_close_does_not_wait_a_ttl_for_a_result(api, proxy, server, key, caplog):
    client = (tenure if api == "blocking" else tenure.asyncio).Client(proxy.url, **OPTIONS)
    async with started(missed_job(server, client.lock(key), lambda run: proxy.pause())):
        await eventually(lambda: b"succeeded" in proxy.requests)
        proxy.vanish()
        with contextlib.suppress(tenure.Unavailable):
            await (asyncio.to_thread(client.close) if api == "blocking" else client.close())
    assert any("has ended with an error" in text for text in complaints_in(caplog))


async def first_warning(caplog, job, text):
    """Runs the job until it has logged this warning, and checks that it has logged no error."""

    def warnings():
        return [record for record in caplog.records if text in record.getMessage()]

    async with started(job):
        await eventually(warnings)
    assert max(record.levelno for record in caplog.records) == logging.WARNING
    return warnings()[0]


async def test_a_lock_that_stays_held_is_logged_with_its_holder(lock, rival, key, caplog):
    with rival.lock(key).acquire():
        job = job_of(lock, EACH_SECOND, never)
        warning = await first_warning(caplog, job, "lock was held, or not confirmed")
    assert warning.tenure_key == key
    assert "rival" in warning.tenure_holder


async def test_an_overrun_is_logged(lock, server, key, caplog):
    def overrun(run):
        until(lambda: server.time()[0] >= run.scheduled.timestamp() + 3)

    job = job_of(lock, EACH_SECOND, overrun)
    warning = await first_warning(caplog, job, "its previous run had not ended")
    assert warning.tenure_event == "a scheduled time passed without a run on this instance"
    assert warning.tenure_key == key


async def test_a_killed_last_attempt_is_logged(lock, server, key, caplog):
    store_run(server, key, YEAR, periods_ago=0, result="started -")
    job = job_of(lock, tenure.Period.every(YEAR), never)
    warning = await first_warning(caplog, job, "did not finish, and no retry is left")
    assert (warning.tenure_key, warning.tenure_attempt) == (key, 1)
    assert "other" in warning.tenure_holder
