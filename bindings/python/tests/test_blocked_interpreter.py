"""The engine renews while Python cannot run. These tests must let real time pass."""

import asyncio
import ctypes
import logging
import os
import threading

import pytest

import tenure
import tenure.asyncio
from support.waits import in_thread

TTL = 2

# Each program holds `key`, waits for `pending`, and logs at DEBUG. Then it blocks in `read`
# until the test writes a line. A function of `PyDLL` keeps the GIL.


def with_threads(url, key, pending, ttl):
    logging.basicConfig(level=logging.DEBUG, filename=f"{key}.log")
    client = tenure.Client(url, ttl=ttl)
    libc = ctypes.PyDLL(None)

    def wait():
        with client.lock(pending).acquire():
            print("granted")

    with client.lock(key).acquire():
        waiter = threading.Thread(target=wait)
        waiter.start()
        input()
        libc.write(1, b"blocked\n", 8)
        libc.read(0, ctypes.create_string_buffer(1), 1)
    waiter.join()


async def with_asyncio(url, key, pending, ttl):
    logging.basicConfig(level=logging.DEBUG, filename=f"{key}.log")
    client = tenure.asyncio.Client(url, ttl=ttl)
    libc = ctypes.PyDLL(None)

    async def wait():
        async with client.lock(pending).acquire():
            print("granted")

    async with client.lock(key).acquire():
        waiter = asyncio.create_task(wait())
        await asyncio.to_thread(input)
        libc.write(1, b"blocked\n", 8)
        libc.read(0, ctypes.create_string_buffer(1), 1)
        await waiter


def with_gevent(url, key, pending, ttl):
    import gevent.monkey

    gevent.monkey.patch_all()
    logging.basicConfig(level=logging.DEBUG, filename=f"{key}.log")
    client = tenure.Client(url, ttl=ttl)

    def wait():
        with client.lock(pending).acquire():
            print("granted")

    with client.lock(key).acquire():
        waiter = gevent.spawn(wait)
        gevent.get_hub().threadpool.apply(input)
        print("blocked")
        # This blocks the hub, and lets go of the GIL.
        os.read(0, 1)
        waiter.get()


def test_no_rival_gets_the_lock_while_the_gil_or_the_hub_is_blocked(
    programs, url, rival, server, key, tmp_path
):
    holders = {}
    # Side by side, so that the time passes only once.
    for function in [with_threads, with_asyncio, with_gevent]:
        held = f"{key}:{function.__name__}"
        pending = f"{held}:pending"
        with rival.lock(pending).acquire():
            holders[held] = programs.start(function, url, held, pending, TTL)
            server.await_waiters(pending, 1)
            holders[held].proceed()
            holders[held].expect("blocked")
        # The hand-over has woken the pending call and caused events, while Python cannot run.

    attempts = {held: in_thread(rival.lock(held).acquire, wait=3 * TTL) for held in holders}
    outcomes = {held: type(attempt.exception()) for held, attempt in attempts.items()}
    assert outcomes == dict.fromkeys(holders, tenure.Busy)

    for held, holder in holders.items():
        assert server.exists(f"{held}:pending"), "Python has run, and released it"
        holder.proceed()
        assert holder.finish() == ["granted"]
        assert "DEBUG:tenure:acquired" in (tmp_path / f"{held}.log").read_text()


def test_a_blocked_log_handler_stops_no_renewal_and_no_call(programs, url, rival, key):
    def program(url, key, ttl):
        is_blocked = threading.Event()
        may_return = threading.Event()

        class Stuck(logging.Handler):
            def emit(self, record):
                is_blocked.set()
                may_return.wait()

        logging.basicConfig(level=logging.DEBUG, handlers=[Stuck()])
        client = tenure.Client(url, ttl=ttl)
        with client.lock(key).acquire():
            is_blocked.wait()
            client.lock(f"{key}:other").acquire().release()
            print("blocked")
            input()
        may_return.set()

    holder = programs.start(program, url, key, TTL)
    holder.expect("blocked")
    with pytest.raises(tenure.Busy):
        rival.lock(key).acquire(wait=1.5 * TTL)
    holder.proceed()
    holder.finish()
