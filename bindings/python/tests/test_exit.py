"""An orderly exit ends all waits, and then releases all locks."""

import asyncio
import atexit
import sys
import threading

import pytest

import tenure
import tenure.asyncio
from support import OPTIONS


@pytest.mark.parametrize(("ending", "code"), [("return", 0), ("exit", 3), ("error", 1)])
def test_held_guards_of_every_kind_are_released(programs, url, server, key, ending, code):
    def program(url, key, ending):
        client = tenure.Client(url, prefix=key, **OPTIONS)
        aio = tenure.asyncio.Client(url, prefix=key, **OPTIONS)
        sys.guards = [
            client.lock("a").acquire(),
            client.semaphore("b", 2).permit().acquire(),
            client.lock_all(["c", "d"]).acquire(),
            client.lock("e").once(tenure.Period.named("job")),
            asyncio.run(aio.lock("f").try_acquire()),
        ]
        print("held")
        input()
        if ending == "exit":
            sys.exit(3)
        if ending == "error":
            raise ZeroDivisionError

    keys = [key + name for name in "abcdef"]
    holder = programs.start(program, url, key, ending)
    holder.expect("held")
    assert server.exists(*keys) == len(keys)
    holder.proceed()
    assert holder.wait() == (code, [])
    assert server.exists(*keys) == 0


def test_a_dropped_guard_of_a_dropped_client_is_released(programs, url, server, key):
    def program(url, key):
        tenure.Client(url, **OPTIONS).lock(key).acquire()

    holder = programs.start(program, url, key)
    assert holder.wait() == (0, [])
    assert "RuntimeWarning" in holder.errors
    assert server.is_clean(key)


@pytest.mark.parametrize("holder", ["a daemon thread", "the main thread"])
@pytest.mark.parametrize("clients", [1, 4])
def test_daemon_threads_that_wait_and_hold_leave_nothing(
    programs, url, server, key, holder, clients
):
    def program(url, key, holder, clients):
        locks = [tenure.Client(url, **OPTIONS).lock(key) for _ in range(clients)]

        def hold(lock):
            with lock.acquire():
                threading.Event().wait()

        if holder == "the main thread":
            sys.guard = locks[0].acquire()
        for number in range(8):
            threading.Thread(target=hold, args=[locks[number % clients]], daemon=True).start()
        input()

    dying = programs.start(program, url, key, holder, clients)
    server.await_waiters(key, 8 if holder == "the main thread" else 7)
    dying.proceed()
    dying.finish()
    assert server.is_clean(key)


def test_daemon_threads_that_take_turns_leave_nothing(programs, url, server, key):
    def program(url, key):
        lock = tenure.Client(url, **OPTIONS).lock(key)
        turns = threading.Semaphore(0)

        def work():
            while True:
                with lock.acquire():
                    turns.release()

        for _ in range(4):
            threading.Thread(target=work, daemon=True).start()
        for _ in range(50):
            turns.acquire()

    programs.run(program, url, key)
    assert server.is_clean(key)


def test_locks_are_still_held_and_usable_during_atexit(programs, url, server, key):
    def program(url, key):
        def last():
            guard.revalidate()
            with client.lock(f"{key}:last").acquire():
                print("held")

        atexit.register(last)
        client = tenure.Client(url, **OPTIONS)
        guard = sys.guard = client.lock(key).acquire()

    assert programs.run(program, url, key) == ["held"]
    assert server.is_clean(key)


def test_a_detached_lease_and_a_minimum_hold_outlast_the_exit(programs, url, server, key):
    def program(url, key):
        client = tenure.Client(url, **OPTIONS)
        client.lock(key).acquire().detach()
        sys.guard = client.lock(f"{key}:least", min_hold=300).acquire()

    programs.run(program, url, key)
    assert server.exists(key, f"{key}:least") == 2


def test_a_server_that_does_not_answer_lets_the_process_end(programs, proxy, server, key):
    def program(url, key):
        sys.guard = tenure.Client(url, ttl=600, node_limit=600).lock(key).acquire()
        print("held")
        input()

    holder = programs.start(program, proxy.url, key)
    holder.expect("held")
    proxy.pause()
    holder.proceed()
    assert holder.wait() == (0, [])
    assert server.exists(key)


@pytest.mark.parametrize("has_hook", [False, True])
def test_a_finalizer_can_make_the_first_call(programs, url, server, key, has_hook):
    def program(url, key, has_hook):
        class Late:
            def __init__(self, lock):
                self.lock = lock
                self.output = sys.stdout
                self.is_finalizing = sys.is_finalizing

            def __del__(self):
                if has_hook:
                    self.report_metrics(lambda *_: None)
                with self.lock.acquire():
                    self.output.write(f"held, finalizing: {self.is_finalizing()}\n")

        Late.report_metrics = staticmethod(tenure.report_metrics)
        sys.modules["__main__"].late = Late(tenure.Client(url, **OPTIONS).lock(key))

    assert programs.run(program, url, key, has_hook) == ["held, finalizing: True"]
    assert server.is_clean(key)
