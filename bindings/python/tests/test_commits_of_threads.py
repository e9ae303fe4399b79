"""Commits that other threads or greenlets are running when a blocking block ends."""

import contextlib
import os
import signal
import sys
import threading

import pytest
import redis

import tenure
from support import OPTIONS
from support.waits import in_thread, until

TONIGHT = tenure.Period.named("tonight")

# The value of a commit that the proxy keeps back.
LATE = b"a late value"


def in_block(client, key, work):
    with client.lock(key).acquire() as guard:
        work(guard)


def in_decorator(client, key, work):
    client.locked(key)(lambda: work(tenure.current_guard()))()


def in_multi_lock(client, key, work):
    with client.lock_all([key, f"{key}:other"]).acquire() as guard:
        work(guard)


def in_term(client, key, work):
    with client.election(key).campaign("us") as term:
        work(term)


def in_job(client, key, work):
    with client.lock(key).once(TONIGHT) as run:
        work(run)


def before_exit(client, key, work):
    with contextlib.suppress(SystemExit), client.lock(key).once(TONIGHT) as run:
        work(run)
        sys.exit()


def before_succeed(client, key, work):
    run = client.lock(key).once(TONIGHT)
    work(run)
    run.succeed()


JOBS = [in_job, before_exit, before_succeed]
each_hold = pytest.mark.parametrize("hold", [in_block, in_decorator, in_multi_lock, in_term, *JOBS])


@pytest.fixture
def proxied(proxy):
    """A client whose commits of `LATE` are kept back."""
    proxy.pause(only_with=LATE)
    with tenure.Client(proxy.url, **OPTIONS) as client:
        yield client
        proxy.resume()


@contextlib.contextmanager
def at_the_wait(action):
    """Calls ``action`` when this thread begins to wait for another one's commit."""

    def trace(frame, event, _):
        if event == "call" and frame.f_code.co_qualname == "RunningCommit.wait":
            sys.setprofile(None)
            action()

    sys.setprofile(trace)
    try:
        yield
    finally:
        sys.setprofile(None)


def leave_commit(proxy, guard, command):
    commit = in_thread(guard.data.commit, [command])
    until(lambda: LATE in proxy.requests)
    return commit


@each_hold
def test_the_end_waits_for_the_commit_of_another_thread(proxied, proxy, server, key, hold):
    with at_the_wait(proxy.resume):
        hold(proxied, key, lambda guard: leave_commit(proxy, guard, ("SET", f"{key}:v", LATE)))
    assert server.exists(f"{key}:v")
    assert server.is_clean(key)


@each_hold
def test_the_commit_of_another_thread_fails_its_hold(proxied, proxy, server, key, hold):
    server.set(f"{key}:v", "text")
    with at_the_wait(proxy.resume), pytest.raises(tenure.Invalid, match="command 1"):
        hold(proxied, key, lambda guard: leave_commit(proxy, guard, ("LPUSH", f"{key}:v", LATE)))
    assert server.is_clean(key)
    if hold in JOBS:
        assert proxied.lock(key).last_run().state == "failed"


def test_a_failure_before_the_end_reports_only_to_its_thread(blocking, key, failing):
    with blocking.lock(key).acquire() as guard:
        assert isinstance(in_thread(guard.data.commit, failing).exception(), tenure.Invalid)


def test_a_job_with_a_ticker_waits_only_for_its_running_commit(blocking, server, key):
    def tick(run):
        while True:
            run.data.commit([("INCR", f"{key}:progress")])

    with blocking.lock(key).once(TONIGHT) as run:
        ticker = in_thread(tick, run)
        until(lambda: server.exists(f"{key}:progress"))
    assert isinstance(ticker.exception(), tenure.Refused)
    assert blocking.lock(key).last_run().state == "succeeded"


def commit_over(proxy, guard, key):
    with redis.from_url(proxy.url, socket_timeout=None) as r, guard.commit(r) as writes:
        writes.set(f"{key}:v", LATE)


@pytest.mark.parametrize("end", ["error", "loss", "release", "interruption"])
def test_a_hold_that_ends_otherwise_waits_for_no_commit(blocking, proxy, server, key, end):
    def interrupt():
        raise KeyboardInterrupt

    proxy.pause(only_with=LATE)
    errors = {"error": KeyError, "loss": tenure.Lost, "interruption": KeyboardInterrupt}
    with (
        pytest.raises(errors[end]) if end in errors else contextlib.nullcontext(),
        at_the_wait(interrupt if end == "interruption" else lambda: pytest.fail("it waits")),
        blocking.lock(key).once(TONIGHT) as run,
    ):
        commit = in_thread(commit_over, proxy, run, key)
        until(lambda: LATE in proxy.requests)
        if end == "error":
            raise KeyError
        if end == "loss":
            blocking.lock(key).force_release()
            run.lost()
        if end == "release":
            run.withdraw()
    assert server.is_clean(key)
    proxy.resume()
    assert isinstance(commit.exception(), tenure.Refused)
    if end == "interruption":
        assert blocking.lock(key).last_run().state == "failed"


def test_the_wait_for_a_client_without_a_timeout_has_a_limit(blocking, proxy, server, key):
    proxy.pause(only_with=LATE)
    lock = blocking.lock(key, ttl=5, min_validity=0)
    with pytest.raises(tenure.Unavailable), lock.acquire() as guard:
        commit = in_thread(commit_over, proxy, guard, key)
        until(lambda: LATE in proxy.requests)
    assert server.is_clean(key)
    proxy.resume()
    assert isinstance(commit.exception(), tenure.Refused)


def test_a_signal_handler_may_end_the_block_whose_commit_it_interrupts(proxied, proxy, server, key):
    def end_block(*_):
        stack.close()
        proxy.resume()

    def interrupt():
        until(lambda: LATE in proxy.requests)
        signal.pthread_kill(threading.main_thread().ident, signal.SIGUSR1)

    stack = contextlib.ExitStack()
    guard = stack.enter_context(proxied.lock(key).acquire())
    previous = signal.signal(signal.SIGUSR1, end_block)
    try:
        in_thread(interrupt)
        with pytest.raises(tenure.Refused):
            guard.data.commit([("SET", f"{key}:v", LATE)])
    finally:
        signal.signal(signal.SIGUSR1, previous)
    assert server.is_clean(key)


def test_a_forked_child_waits_for_no_commit_of_its_parent(programs, proxy, server, key):
    def program(url, key, late):
        lock = tenure.Client(url, **OPTIONS).lock(key)
        child = None
        with contextlib.suppress(tenure.Lost), lock.once(tenure.Period.named("tonight")) as run:
            threading.Thread(target=run.data.commit, args=[[("SET", f"{key}:v", late)]]).start()
            input()
            if child := os.fork():
                os.waitpid(child, 0)
                print("the child has ended")
        if not child:
            os._exit(0)

    proxy.pause(only_with=LATE)
    parent = programs.start(program, proxy.url, key, LATE)
    until(lambda: LATE in proxy.requests)
    parent.proceed()
    parent.expect("the child has ended")
    proxy.resume()
    parent.finish()
    assert server.exists(f"{key}:v")


@pytest.mark.parametrize("patches_threads", [True, False])
@pytest.mark.parametrize("spawner", ["greenlet", "thread", "killed greenlet"])
def test_the_end_waits_for_commits_under_gevent(
    programs, proxy, server, key, patches_threads, spawner
):
    def program(url, key, late, patches_threads, spawner):
        import gevent.monkey

        gevent.monkey.patch_all(thread=patches_threads)
        spawn = gevent.get_hub().threadpool.spawn if spawner == "thread" else gevent.spawn

        def report_wait(other):
            print("waiting")
            if spawner == "killed greenlet":
                other.kill()

        with tenure.Client(url, **OPTIONS).lock(key).acquire() as guard:
            other = spawn(guard.data.commit, [("SET", f"{key}:v", late)])
            gevent.socket.wait_read(0)
            gevent.spawn(report_wait, other)

    proxy.pause(only_with=LATE)
    worker = programs.start(program, proxy.url, key, LATE, patches_threads, spawner)
    until(lambda: LATE in proxy.requests)
    worker.proceed()
    worker.expect("waiting")
    if spawner != "killed greenlet":
        assert server.exists(key)
        proxy.resume()
    worker.finish()
    assert server.exists(f"{key}:v") == (spawner != "killed greenlet")
