"""A client that was used before a fork."""

import asyncio
import ctypes
import logging
import multiprocessing
import os
import socket
import sys
import threading

import pytest
import redis

import tenure
import tenure.asyncio
from support import OPTIONS
from support.waits import until


def test_parent_and_children_exclude_each_other(programs, url, server, key, api):
    def program(url, key, api):
        data = redis.Redis.from_url(url)
        blocking = tenure.Client(url, **OPTIONS).lock(key)
        aio = tenure.asyncio.Client(url, **OPTIONS).lock(key)

        def increment():
            data.set(f"{key}:counter", int(data.get(f"{key}:counter") or 0) + 1)

        async def in_a_loop():
            async with aio.acquire():
                increment()

        def work():
            for _ in range(20):
                if api == "asyncio":
                    asyncio.run(in_a_loop())
                    continue
                with blocking.acquire():
                    increment()

        work()
        children = [multiprocessing.get_context("fork").Process(target=work) for _ in range(3)]
        for child in children:
            child.start()
        work()
        for child in children:
            child.join()

    programs.run(program, url, key, api)
    assert server.get(f"{key}:counter") == "100"
    assert server.is_clean(key)


@pytest.mark.parametrize("action", ["release", "detach", "with", "drop", "close", "exit"])
def test_an_inherited_guard_is_lost_and_releases_nothing(programs, url, server, key, action):
    def program(url, key, action):
        client = tenure.Client(url, **OPTIONS)
        guard = client.lock(key).acquire()
        if os.fork():
            print(os.waitstatus_to_exitcode(os.wait()[1]))
            guard.revalidate()
            guard.release()
            return
        print(guard.valid_for(), guard.lost().reason)
        try:
            if action == "with":
                guard.__exit__(None, None, None)
            elif action in {"release", "detach"}:
                getattr(guard, action)()
        except tenure.Lost:
            print("lost")
        if action == "drop":
            del guard
        assert client.lock(key).try_acquire() is None
        if action == "close":
            client.close()

    raised = ["lost"] if action in {"release", "detach", "with"} else []
    assert programs.run(program, url, key, action) == ["None stopped", *raised, "0"]
    assert server.is_clean(key)


def test_a_child_has_its_own_label_events_and_exit(programs, url, server, key):
    def program(url, key):
        lock = tenure.Client(url, **OPTIONS).lock(key)
        lock.inspect()
        if os.fork():
            sys.exit(os.waitstatus_to_exitcode(os.wait()[1]))
        has_event = threading.Event()
        logging.getLogger("tenure").setLevel(logging.DEBUG)
        logging.getLogger("tenure").addFilter(lambda _: has_event.set())
        sys.guard = lock.acquire()
        has_event.wait()
        print(lock.inspect().holder.endswith(f"/{os.getpid()}"))

    assert programs.run(program, url, key) == ["True"]
    assert server.is_clean(key)


def test_without_events_the_log_thread_never_asks_for_the_gil(programs, url, key):
    """A thread that waits for the GIL during a fork without hooks hangs the child."""

    def program(url, key):
        sys.setswitchinterval(600)
        calls = []

        def record(_frame, event, function):
            if event == "c_call" and isinstance(function.__self__, socket.socket):
                calls.append(function.__name__)

        threading.setprofile(record)
        client = tenure.Client(url, **OPTIONS)
        client.lock(key).acquire().release()
        print(calls)

    assert programs.run(program, url, key) == ["['recv']"]


def test_workers_of_a_fork_without_hooks_share_no_bell(programs, url, key):
    def program(url, key):
        # The log thread then keeps the GIL from its start until it is idle, even on a busy host.
        sys.setswitchinterval(600)
        client = tenure.Client(url, **OPTIONS)
        client.lock(key).acquire().release()
        for number in range(4):
            # As uWSGI does.
            if ctypes.PyDLL(None).fork() == 0:
                for _ in range(50):
                    client.lock(f"{key}:{number}").acquire().release()
                os._exit(0)
        print([os.wait()[1] for _ in range(4)])

    assert programs.run(program, url, key) == ["[0, 0, 0, 0]"]


def test_a_child_may_close_all_descriptors_as_a_daemon_does(programs, url, key):
    def program(url, key):
        lock = tenure.Client(url, **OPTIONS).lock(key)
        lock.acquire().release()
        if os.fork():
            sys.exit(os.waitstatus_to_exitcode(os.wait()[1]))
        os.closerange(3, 100)
        own = [os.open(os.devnull, os.O_RDONLY) for _ in range(30)]
        lock.acquire().release()
        print(all(os.path.samestat(os.fstat(one), os.stat(os.devnull)) for one in own))

    assert programs.run(program, url, key) == ["True"]


def test_a_killed_parents_waiter_does_not_look_alive_through_its_child(
    programs, url, rival, server, key
):
    def program(url, key):
        lock = tenure.Client(url, **OPTIONS).lock(key)
        threading.Thread(target=lock.acquire).start()
        input()
        if os.fork() == 0:
            print("forked")
            input()
            print("the child still runs")
            os._exit(0)

    with rival.lock(key).acquire():
        parent = programs.start(program, url, key)
        server.await_waiters(key, 1)
        [(_, channel, _)] = server.waiters(key)
        until(lambda: server.pubsub_numsub(channel) == [(channel, 1)])
        parent.proceed()
        parent.expect("forked")
        parent.process.kill()
        until(lambda: server.pubsub_numsub(channel) == [(channel, 0)])
    assert not server.exists(key)
    parent.proceed()
    parent.expect("the child still runs")
