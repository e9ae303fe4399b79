"""A job whose work ends without an error, although a loss or a signal has cut it off."""

import asyncio
import contextlib
import functools
import signal
import sys

import pytest
import redis.asyncio

import tenure
from support import OPTIONS
from support.waits import eventually, until

TONIGHT = tenure.Period.named("tonight")

# The lease ends soon, while the server keeps the key and would accept a result.
BRIEF = {"max_hold": 2, "min_validity": 0}


def has_ended(run):
    """Looks at the lease in a way that no work can."""
    return run._held.valid_for() is None


def is_refused(call):
    try:
        call()
    except tenure.Lost:
        return True
    return False


@pytest.mark.parametrize(
    "must_stop",
    [
        lambda run: run.lost(0),
        lambda run: run.valid_for() is None,
        lambda run: is_refused(run.ensure_held),
        lambda run: is_refused(lambda: run.extend(1)),
        lambda run: is_refused(lambda: run.data.commit([("SET", f"{run.key}:sent", 1, "EX", 60)])),
    ],
    ids=["lost", "valid_for", "ensure_held", "extend", "commit"],
)
def test_a_job_that_stops_at_a_loss_is_no_success(blocking, server, key, must_stop):
    with pytest.raises(tenure.Lost), blocking.lock(key, **BRIEF).once(TONIGHT) as run:
        until(lambda: must_stop(run))
    until(lambda: not server.exists(key))
    assert blocking.lock(key).once(TONIGHT).reason == "failed"


async def test_an_async_job_that_stops_at_a_loss_is_no_success(aio, server, key):
    run = await aio.lock(key, **BRIEF).once(TONIGHT)
    with pytest.raises(tenure.Lost):
        async with run.without_cancellation():
            await run.lost()
    until(lambda: not server.exists(key))
    assert (await aio.lock(key).once(TONIGHT)).reason == "failed"


def test_a_job_that_finishes_unaware_of_its_loss_is_a_success(blocking, key):
    with blocking.lock(key, **BRIEF).once(TONIGHT) as run:
        run.ensure_held()
        assert run.lost(0) is None
        assert run.lost(0.001) is None
        until(lambda: has_ended(run))
    assert blocking.lock(key).once(TONIGHT).reason == "done"


async def test_an_async_job_that_finishes_unaware_of_its_loss_is_a_success(aio, key):
    run = await aio.lock(key, **BRIEF).once(TONIGHT)
    async with run.without_cancellation():
        run.ensure_held()
        await eventually(lambda: has_ended(run))
    assert (await aio.lock(key).once(TONIGHT)).reason == "done"


def test_a_job_that_waits_for_its_loss_is_no_success(blocking, key):
    with pytest.raises(tenure.Lost), blocking.lock(key, **BRIEF).once(TONIGHT) as run:
        run.lost()
    assert blocking.lock(key).last_run().state != "succeeded"


def test_a_job_that_stops_by_the_time_that_it_had_left_is_no_success(blocking, key):
    with pytest.raises(tenure.Lost), blocking.lock(key, **BRIEF).once(TONIGHT) as run:
        assert run.valid_for() > 0
        until(lambda: has_ended(run))
    assert blocking.lock(key).last_run().state != "succeeded"


async def test_a_loss_after_the_end_of_the_work_leaves_its_success(aio, proxy, key):
    async def resume_after_the_loss():
        await run.lost()
        proxy.resume()

    proxy.pause(only_with=b":stalled")
    async with redis.asyncio.from_url(proxy.url) as r, asyncio.TaskGroup() as group:
        async with await aio.lock(key, **BRIEF).once(TONIGHT) as run:
            group.create_task(resume_after_the_loss())
            reading = asyncio.create_task(run.read(r, "GET", f"{key}:stalled"))
            await asyncio.sleep(0)
        await asyncio.gather(reading, return_exceptions=True)
    assert (await aio.lock(key).once(TONIGHT)).reason == "done"


def test_a_job_that_watches_a_lasting_lease_is_a_success(blocking, key):
    with blocking.lock(key).once(TONIGHT) as run:
        assert run.lost(0) is None
    assert blocking.lock(key).once(TONIGHT).reason == "done"


def test_a_job_may_declare_its_success_after_a_loss(blocking, key):
    with blocking.lock(key, **BRIEF).once(TONIGHT) as run:
        run.lost()
        run.succeed()
    assert blocking.lock(key).once(TONIGHT).reason == "done"


def test_a_scheduled_run_that_stops_at_a_loss_is_logged(blocking, key, caplog):
    def errors():
        return [record.exc_info[0] for record in caplog.records if record.exc_info]

    lock = blocking.lock(key, **BRIEF)
    with tenure.ScheduledJob(lock, tenure.Period.every(1), lambda run: run.lost()):
        until(errors)
    assert errors()[0] is tenure.Lost
    assert lock.last_run().state != "succeeded"


def shut_down(number=None, frame=None):
    sys.exit()


def shut_down_once(number, frame):
    signal.signal(number, signal.SIG_IGN)
    shut_down()


def shut_down_without_arguments(number, frame):
    del number, frame
    sys.exit()


class Service:
    def shut_down(self, reason, number, frame):
        raise SystemExit(0)


@contextlib.contextmanager
def handling(handler):
    previous = signal.signal(signal.SIGUSR1, handler)
    try:
        yield
    finally:
        signal.signal(signal.SIGUSR1, previous)


@pytest.mark.parametrize(
    "handler",
    [
        lambda *_: sys.exit(),
        shut_down,
        shut_down_once,
        shut_down_without_arguments,
        functools.partial(Service().shut_down, "a deploy"),
    ],
)
def test_the_exit_of_a_signal_handler_is_a_failure(blocking, key, handler):
    with handling(handler), pytest.raises(SystemExit), blocking.lock(key).once(TONIGHT):
        signal.raise_signal(signal.SIGUSR1)
    assert blocking.lock(key).last_run().state == "failed"


def test_the_exit_of_a_signal_handler_is_a_failure_in_asyncio(aio, blocking, key):
    async def main():
        async with await aio.lock(key).once(TONIGHT):
            signal.raise_signal(signal.SIGUSR1)

    with handling(shut_down), pytest.raises(SystemExit):
        asyncio.run(main())
    assert blocking.lock(key).last_run().state == "failed"


def test_finished_work_may_call_the_signal_handler_itself(blocking, key):
    with handling(shut_down), pytest.raises(SystemExit), blocking.lock(key).once(TONIGHT):
        shut_down(signal.SIGUSR1, None)
    assert blocking.lock(key).last_run().state == "succeeded"


def test_finished_work_may_delete_its_own_arguments(blocking, key):
    with pytest.raises(SystemExit), blocking.lock(key).once(TONIGHT):
        shut_down_without_arguments(1, 2)
    assert blocking.lock(key).last_run().state == "succeeded"


def test_a_job_inside_a_signal_handler_may_exit_by_itself(blocking, key):
    def handler(number, frame):
        with blocking.lock(key).once(TONIGHT):
            sys.exit()

    with handling(handler), pytest.raises(SystemExit):
        signal.raise_signal(signal.SIGUSR1)
    assert blocking.lock(key).last_run().state == "succeeded"


@pytest.mark.parametrize(("name", "code"), [("SIGTERM", 0), ("SIGHUP", 3), ("SIGINT", 4)])
def test_a_signal_in_a_scheduled_job_ends_a_gevent_service(
    programs, url, blocking, key, name, code
):
    def program(url, key, name):
        import gevent.monkey

        gevent.monkey.patch_all()
        signal.signal(signal.SIGTERM, lambda *_: sys.exit())
        signal.signal(signal.SIGHUP, lambda *_: sys.exit(3))
        signal.signal(signal.SIGINT, signal.default_int_handler)
        lock = tenure.Client(url, **OPTIONS).lock(key)

        def work(run):
            signal.raise_signal(signal.Signals[name])

        try:
            with tenure.ScheduledJob(lock, tenure.Period.every(1), work):
                gevent.sleep(OPTIONS["ttl"])
        except KeyboardInterrupt:
            sys.exit(4)

    assert programs.start(program, url, key, name).wait() == (code, [])
    assert blocking.lock(key).last_run().state == "failed"


@pytest.mark.parametrize("installer", ["signal", "gevent"])
def test_a_signal_during_a_wait_of_gevent_is_a_failure(programs, url, blocking, key, installer):
    def program(url, key, installer):
        import gevent.monkey

        gevent.monkey.patch_all()
        if installer == "gevent":
            gevent.signal_handler(signal.SIGALRM, sys.exit)
        else:
            signal.signal(signal.SIGALRM, lambda *_: sys.exit())
        with tenure.Client(url, **OPTIONS).lock(key).once(tenure.Period.named("tonight")):
            signal.setitimer(signal.ITIMER_REAL, 0.05)
            while True:
                gevent.sleep(0.2)

    assert programs.start(program, url, key, installer).wait() == (0, [])
    assert blocking.lock(key).last_run().state == "failed"
