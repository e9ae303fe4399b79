"""A job that keeps its own schedule. The engine's scenarios cover which times it runs."""

import asyncio
import atexit
import functools
import logging
import os
import queue
import signal
import sys
import threading

import pytest

import tenure
import tenure.asyncio
from support import OPTIONS, PATIENCE
from support.jobs import YEAR, job_of, last_run, missed_job, store_run
from support.waits import eventually, in_thread, until

EACH_SECOND = tenure.Period.every(1)


@pytest.fixture
def due_job(server, key):
    """Makes jobs of the same API as their client, which are due as soon as they start."""
    return lambda client, work, **options: missed_job(server, client.lock(key), work, **options)


def errors_in(caplog):
    return [record for record in caplog.records if record.levelno == logging.ERROR]


def never(run):
    pytest.fail("the work has run")


@pytest.mark.parametrize("setup", ["PASSWORD", "CLUSTER", "SENTINEL", "QUORUM", "memory"])
async def test_instances_of_both_apis_share_the_scheduled_times(setup, key):
    address = "memory://jobs" if setup == "memory" else os.environ[f"TENURE_TEST_{setup}_URL"]
    options = {"ttl": 30, "min_validity": 1}
    runs = queue.SimpleQueue()

    async def work(run):
        runs.put(run.scheduled)

    with tenure.Client(address, **options) as blocking:
        if setup == "QUORUM":
            blocking.open_new(options["ttl"])
        async with tenure.asyncio.Client(address, **options) as aio:
            job = tenure.ScheduledJob(
                blocking.lock(key), EACH_SECOND, lambda run: runs.put(run.scheduled)
            )
            with job:
                async with tenure.asyncio.ScheduledJob(aio.lock(key), EACH_SECOND, work):
                    times = [await asyncio.to_thread(runs.get, timeout=PATIENCE) for _ in range(3)]
    assert times == sorted(set(times))
    assert all(time.microsecond == 0 for time in times)


def test_a_missed_time_is_left_out_without_a_catch_up(blocking, server, key):
    server.set(f"{{{key}}}:tenure.run.every.1000", "7 1 1 succeeded 5 - other")
    began = server.time()[0]
    runs = queue.SimpleQueue()
    with tenure.ScheduledJob(blocking.lock(key), EACH_SECOND, runs.put, catch_up=0):
        assert runs.get(timeout=PATIENCE).scheduled.timestamp() > began


def test_a_time_that_was_missed_minutes_ago_is_caught_up_by_default(blocking, server, key):
    # The latest multiple of this interval is eight to nine minutes old.
    missed = server.time()[0] - 480
    length = missed // (missed // YEAR + 1)
    store_run(server, key, length, periods_ago=1)
    runs = queue.SimpleQueue()
    with tenure.ScheduledJob(blocking.lock(key), tenure.Period.every(length), runs.put):
        assert runs.get(timeout=PATIENCE).scheduled.timestamp() == missed // length * length


def test_stop_waits_for_a_running_job_that_takes_another_lock(due_job, blocking, server, key):
    begun, proceed = threading.Event(), threading.Event()

    def work(run):
        begun.set()
        proceed.wait()
        with blocking.lock(f"{key}:other").acquire():
            run.data.commit([("SET", f"{key}:sent", 1)])

    job = due_job(blocking, work)
    job.start()
    job.start()
    assert begun.wait(PATIENCE)
    stopping = in_thread(job.stop)
    assert not stopping.done()
    proceed.set()
    stopping.result()
    assert last_run(server, key) == "1 succeeded"
    assert server.get(f"{key}:sent") == "1"
    assert not any(thread.name == f"tenure-job-{key}" for thread in threading.enumerate())


async def test_a_cancelled_block_or_stop_lets_the_job_finish(due_job, aio, server, key):
    begun, proceed = asyncio.Event(), asyncio.Event()

    async def work(run):
        begun.set()
        await proceed.wait()
        async with aio.lock(f"{key}:other").acquire():
            pass

    async def serve():
        async with job:
            await asyncio.Event().wait()

    job = due_job(aio, work)
    service = asyncio.create_task(serve())
    await begun.wait()
    # The first cancellation ends the block, and the second its wait for the job.
    for _ in range(2):
        assert not service.done()
        service.cancel()
        await asyncio.sleep(0)
    await asyncio.wait([service])
    proceed.set()
    await job.stop()
    assert last_run(server, key) == "1 succeeded"


def test_stop_inside_the_work_returns_and_ends_the_loop(due_job, blocking, server, key):
    stopped = threading.Event()

    def work(run):
        job.stop()
        stopped.set()
        raise OSError("out of paper")

    job = due_job(blocking, work, retries=1)
    job.start()
    assert stopped.wait(PATIENCE)
    job.stop()
    assert last_run(server, key) == "1 failed"


async def test_stop_in_a_task_of_the_work_returns_and_the_job_can_start_again(due_job, aio):
    attempts = asyncio.Queue()

    async def work(run):
        await asyncio.create_task(job.stop())
        attempts.put_nowait(run.attempt)
        raise OSError("out of paper")

    job = due_job(aio, work, retries=5)
    for attempt in (1, 2):
        job.start()
        assert await attempts.get() == attempt
        await job.stop()
        assert attempts.empty()


def test_a_stop_without_a_wait_lets_the_job_finish_and_begins_no_retry(
    due_job, blocking, server, key
):
    begun, proceed = threading.Event(), threading.Event()

    def work(run):
        begun.set()
        proceed.wait()
        raise OSError("out of paper")

    job = due_job(blocking, work, retries=1)
    job.start()
    assert begun.wait(PATIENCE)
    (thread,) = [thread for thread in threading.enumerate() if key in thread.name]
    job.stop(wait=False)
    assert last_run(server, key) == "1 started"
    with pytest.raises(TypeError, match="wait: "):
        job.stop(wait=5)
    proceed.set()
    thread.join()
    assert last_run(server, key) == "1 failed"


def test_two_jobs_stop_each_other_without_a_wait(blocking, server, key):
    all_have_come = threading.Barrier(3)

    def work(run):
        all_have_come.wait()
        for job in jobs:
            job.stop(wait=False)
        all_have_come.wait()

    keys = [f"{key}:report", f"{key}:export"]
    jobs = [missed_job(server, blocking.lock(one), work) for one in keys]
    for job in jobs:
        job.start()
    for _ in range(2):
        all_have_come.wait(PATIENCE)
    for job in jobs:
        job.stop()
    assert [last_run(server, one) for one in keys] == ["1 succeeded"] * 2


async def test_a_job_that_is_restarted_during_its_run_goes_on(due_job, aio):
    attempts = []
    proceed = asyncio.Event()

    async def work(run):
        attempts.append(run.attempt)
        await proceed.wait()
        raise OSError("out of paper")

    job = due_job(aio, work, retries=1)
    job.start()
    await eventually(lambda: attempts)
    stopping = asyncio.create_task(job.stop())
    await asyncio.sleep(0)
    async with job:
        proceed.set()
        await eventually(lambda: attempts == [1, 2])
    await stopping


async def test_work_that_stops_another_job_waits_for_its_run(due_job, aio, server, key):
    begun, is_stopping = asyncio.Event(), asyncio.Event()
    found = []

    async def export(run):
        begun.set()
        await is_stopping.wait()

    async def stop_export(run):
        await begun.wait()
        is_stopping.set()
        await exports.stop()
        found.append(last_run(server, key))

    exports = due_job(aio, export)
    async with exports, missed_job(server, aio.lock(f"{key}:other"), stop_export):
        await eventually(lambda: found)
    assert found == ["1 succeeded"]


async def hidden(run):
    pytest.fail("the coroutine has run")


def raising(error):
    def work(run):
        raise error

    return work


@pytest.mark.parametrize(
    ("work", "kind"),
    [
        (raising(OSError("out of paper")), OSError),
        (raising(SystemExit(3)), SystemExit),
        (lambda run: hidden(run), TypeError),
        (lambda run: (line for line in "report"), TypeError),
    ],
)
def test_a_failed_run_is_logged_and_retried(due_job, blocking, server, key, caplog, work, kind):
    with due_job(blocking, work, retries=1):
        until(lambda: len(errors_in(caplog)) == 2)
    assert [record.exc_info[0] for record in errors_in(caplog)] == [kind, kind]
    assert last_run(server, key) == "2 failed"


@pytest.mark.parametrize("kind", [OSError, asyncio.CancelledError])
async def test_a_failed_run_in_asyncio_is_logged_and_retried(
    due_job, aio, server, key, caplog, kind
):
    retried = asyncio.Event()

    async def work(run):
        if run.attempt == 1:
            raise kind
        retried.set()

    async with due_job(aio, work, retries=1):
        await retried.wait()
    assert [record.exc_info[0] for record in errors_in(caplog)] == [kind]
    assert last_run(server, key) == "2 succeeded"


async def test_a_loss_cancels_the_work_and_not_the_loop(due_job, aio, server, key, caplog):
    retried = asyncio.Event()

    async def work(run):
        if run.attempt == 1:
            server.delete(key)
            await asyncio.Event().wait()
        retried.set()

    async with due_job(aio, work, retries=1):
        await retried.wait()
    assert tenure.Lost in [record.exc_info and record.exc_info[0] for record in caplog.records]


async def test_a_faulty_log_filter_ends_no_loop(blocking, aio, server, key, faulty_filter, capsys):
    work = raising(OSError("out of paper"))
    with missed_job(server, blocking.lock(key), work, retries=1):
        async with missed_job(server, aio.lock(f"{key}:aio"), work, retries=1):
            await eventually(lambda: sum("attempt 2" in text for text in faulty_filter) == 2)
    printed = capsys.readouterr().err
    assert printed.count("LookupError: no request") >= 4
    assert printed.count("OSError: out of paper") == 4


async def test_a_faulty_log_filter_ends_no_loop_at_an_error_of_the_lock(url, key, faulty_filter):
    address = url.replace("//", "//nobody:wrong@")
    with tenure.Client(address, **OPTIONS) as blocking:
        async with tenure.asyncio.Client(address, **OPTIONS) as aio:
            with job_of(blocking.lock(key), EACH_SECOND, never):
                async with job_of(aio.lock(key), EACH_SECOND, hidden):
                    # Each loop reports its error twice.
                    await eventually(lambda: sum("cannot begin" in m for m in faulty_filter) >= 4)


@pytest.mark.parametrize(
    ("cause", "code", "result"),
    [("work", 3, "1 failed"), ("success", 0, "1 succeeded"), ("signal", 0, "1 failed")],
)
def test_an_exit_in_asyncio_is_logged_and_ends_the_process(
    programs, url, server, key, cause, code, result
):
    async def program(url, key, cause, code):
        async def work(run):
            if cause == "signal":
                signal.raise_signal(signal.SIGTERM)
            await asyncio.to_thread(sys.exit, code)

        signal.signal(signal.SIGTERM, lambda *_: sys.exit())
        lock = tenure.asyncio.Client(url, **OPTIONS).lock(key)
        async with tenure.asyncio.ScheduledJob(lock, tenure.Period.every(1), work):
            await asyncio.Event().wait()

    service = programs.start(program, url, key, cause, code)
    assert service.wait() == (code, [])
    assert f"the job {key!r} has ended with an error that stops the event loop" in service.errors
    assert "SystemExit" in service.errors
    assert last_run(server, key) == result


def test_an_error_of_the_lock_is_logged_and_a_stop_ends_its_pause(url, key, caplog):
    with tenure.Client(url.replace("//", "//nobody:wrong@"), **OPTIONS) as client:
        with tenure.ScheduledJob(client.lock(key), EACH_SECOND, never):
            until(lambda: errors_in(caplog))
    assert "cannot begin" in errors_in(caplog)[0].getMessage()


async def test_a_closed_client_ends_the_loop(blocking, aio, key, caplog):
    period = tenure.Period.every(YEAR)
    jobs = [
        tenure.ScheduledJob(blocking.lock(key), period, never),
        tenure.asyncio.ScheduledJob(aio.lock(key), period, hidden),
    ]
    for job in jobs:
        job.start()
    tasks = [task for task in asyncio.all_tasks() if key in task.get_name()]
    threads = [thread for thread in threading.enumerate() if key in thread.name]
    assert len(tasks) == len(threads) == 1
    blocking.close()
    closing = asyncio.create_task(aio.close())
    # Awaiting the task would usually let its callbacks run first.
    while not tasks[0].done():
        await asyncio.sleep(0)
    threads[0].join()
    for job in jobs:
        with pytest.raises(tenure.Closed):
            job.start()
    await closing
    assert errors_in(caplog) == []


async def test_bad_arguments_fail_at_once(blocking, aio):
    def generator(run):
        yield

    for api, client, other in [(tenure, blocking, aio), (tenure.asyncio, aio, blocking)]:
        lock = client.lock("job")
        for kind, text, arguments, options in [
            (TypeError, "lock: ", (other.lock("job"), EACH_SECOND, never), {}),
            (TypeError, "period: ", (lock, "0 3 * * *", never), {}),
            (TypeError, "work: ", (lock, EACH_SECOND, None), {}),
            (TypeError, "generator", (lock, EACH_SECOND, generator), {}),
            (tenure.Invalid, "named", (lock, tenure.Period.named("v7"), never), {}),
            (tenure.Invalid, "forced", (lock, tenure.Period.every(1, force=True), never), {}),
            (tenure.Invalid, "1 s to", (lock, tenure.Period.every(0.1), never), {}),
            (tenure.Invalid, "catch_up: ", (lock, EACH_SECOND, never), {"catch_up": -1}),
        ]:
            with pytest.raises(kind, match=text):
                api.ScheduledJob(*arguments, **options)
        with pytest.raises(tenure.Invalid):
            api.ScheduledJob(client.rw_lock("job").read(), EACH_SECOND, never).start()
    with pytest.raises(TypeError, match=r"tenure\.asyncio\.ScheduledJob"):
        tenure.ScheduledJob(blocking.lock("job"), EACH_SECOND, hidden)


class Reports:
    def without_run(self): ...

    def with_run(self, run): ...


class FunctionProxy:
    """Looks like the function that it wraps, as wrapt's proxies do, but passes it no run."""

    def __init__(self, function):
        self.__wrapped__ = function

    @property
    def __class__(self):
        return type(self.__wrapped__)

    def __getattr__(self, name):
        return getattr(self.__wrapped__, name)

    def __call__(self, run):
        return self.__wrapped__()


@pytest.mark.parametrize(
    "work",
    [
        lambda: None,
        lambda **options: None,
        lambda run, day: None,
        lambda run, *, day: None,
        Reports().without_run,
    ],
)
def test_work_that_cannot_take_the_run_is_refused(blocking, aio, work):
    for client in (blocking, aio):
        with pytest.raises(TypeError, match="the run as its only argument"):
            job_of(client.lock("job"), EACH_SECOND, work)


@pytest.mark.parametrize(
    "work",
    [
        lambda run, /: None,
        lambda run=None: None,
        lambda *arguments: None,
        lambda run, day=1, *, zone="UTC": None,
        Reports().with_run,
        functools.partial(lambda day, run: None, 1),
        functools.wraps(Reports().without_run)(lambda run: None),
        FunctionProxy(lambda: None),
    ],
)
def test_any_work_that_can_take_the_run_is_run(due_job, blocking, server, key, work):
    with due_job(blocking, work):
        until(lambda: server.exists(f"{{{key}}}:tenure.run.last"))
        until(lambda: last_run(server, key) == "1 succeeded")


def test_an_exit_lets_the_running_job_finish_before_earlier_hooks(programs, url, server, key):
    def program(url, key):
        client = tenure.Client(url, **OPTIONS)
        atexit.register(print, "closing the database")
        begun, exiting = threading.Event(), threading.Event()

        def work(run):
            begun.set()
            exiting.wait()
            with client.lock(f"{key}:other").acquire():
                print("sent")

        tenure.ScheduledJob(client.lock(key), tenure.Period.every(1), work).start()
        atexit.register(exiting.set)
        begun.wait()
        sys.exit(3)

    lines = programs.start(program, url, key).wait()
    assert lines == (3, ["sent", "closing the database"])
    assert last_run(server, key) == "1 succeeded"


def test_an_exit_stops_all_jobs_before_it_waits_for_a_run(programs, url, server, key):
    def program(url, idle_keys, busy_keys, length, patience):
        client = tenure.Client(url, **OPTIONS)
        period = tenure.Period.every(length)
        for key in idle_keys:
            tenure.ScheduledJob(client.lock(key), period, print).start()
        idle = [thread for thread in threading.enumerate() if ":idle:" in thread.name]
        assert len(idle) == len(idle_keys)
        all_have_begun = threading.Barrier(len(busy_keys) + 1)

        def work(run):
            all_have_begun.wait()
            for thread in idle:
                thread.join(patience)
                if thread.is_alive():
                    print(f"{thread.name} was not stopped")
                    os._exit(1)

        for key in busy_keys:
            tenure.ScheduledJob(client.lock(key), period, work, catch_up=None).start()
        all_have_begun.wait()

    # The exit takes the jobs in no fixed order, so there are several of each kind.
    idle_keys = [f"{key}:idle:{number}" for number in range(8)]
    busy_keys = [f"{key}:busy:{number}" for number in range(4)]
    for one in busy_keys:
        store_run(server, one, YEAR, periods_ago=1)
    assert programs.start(program, url, idle_keys, busy_keys, YEAR, PATIENCE).wait() == (0, [])
    assert [last_run(server, one) for one in busy_keys] == ["1 succeeded"] * len(busy_keys)


@pytest.mark.skipif(not hasattr(signal, "setitimer"), reason="needs signals")
def test_an_exit_lets_the_job_finish_after_a_signal_has_interrupted_stop(
    programs, url, server, key
):
    def program(url, key):
        client = tenure.Client(url, **OPTIONS)
        begun, exiting = threading.Event(), threading.Event()

        def work(run):
            begun.set()
            exiting.wait()
            with client.lock(f"{key}:other").acquire():
                print("sent")

        def exit_once_stop_waits(_, frame):
            if frame.f_code.co_name in ("wait", "join", "_wait_for_tstate_lock"):
                signal.setitimer(signal.ITIMER_REAL, 0)
                sys.exit(3)

        signal.signal(signal.SIGALRM, exit_once_stop_waits)
        with tenure.ScheduledJob(client.lock(key), tenure.Period.every(1), work):
            atexit.register(exiting.set)
            begun.wait()
            signal.setitimer(signal.ITIMER_REAL, 0.01, 0.01)

    assert programs.start(program, url, key).wait() == (3, ["sent"])
    assert last_run(server, key) == "1 succeeded"


@pytest.mark.skipif(not hasattr(os, "fork"), reason="needs fork")
def test_a_forked_child_has_a_loop_only_after_its_own_start(programs, url, key):
    def program(url, key):
        ran = threading.Event()
        lock = tenure.Client(url, **OPTIONS).lock(key)
        job = tenure.ScheduledJob(lock, tenure.Period.every(1), lambda run: ran.set())
        idle = tenure.ScheduledJob(lock, tenure.Period.every(366 * 86_400), print)
        idle.start()
        if child := os.fork():
            print(os.waitpid(child, 0)[1])
            return
        idle.stop()
        with job:
            ran.wait()

    assert programs.start(program, url, key).wait() == (0, ["0"])


@pytest.mark.skipif(not hasattr(os, "fork"), reason="needs fork")
def test_a_forked_child_can_start_a_job_that_its_parent_had_started(programs, url, server, key):
    def program(url, key, year):
        ran = threading.Event()
        lock = tenure.Client(url, **OPTIONS).lock(key)
        period = tenure.Period.every(year)
        job = tenure.ScheduledJob(lock, period, lambda run: ran.set(), catch_up=None)
        job.start()
        if child := os.fork():
            job.stop()
            print("stopped")
            sys.exit(os.waitpid(child, 0)[1])
        input()
        with job:
            assert any(key in thread.name for thread in threading.enumerate())
            ran.wait()

    parent = programs.start(program, url, key, YEAR)
    parent.expect("stopped")
    store_run(server, key, YEAR, periods_ago=1)
    parent.proceed()
    assert parent.finish() == []
    assert last_run(server, key) == "1 succeeded"


def test_a_job_runs_and_stops_under_gevent_that_patches_after_the_import(programs, url, key):
    def program(url, key):
        import gevent.event
        import gevent.monkey

        gevent.monkey.patch_all()
        ran = gevent.event.Event()
        lock = tenure.Client(url, **OPTIONS).lock(key)
        with tenure.ScheduledJob(lock, tenure.Period.every(1), lambda run: ran.set()):
            ran.wait()
        print("stopped")

    assert programs.run(program, url, key) == ["stopped"]
