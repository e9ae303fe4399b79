"""The engine renews while Python cannot run. These tests must let real time pass."""

import asyncio
import ctypes
import logging
import os
import threading
from concurrent import futures

import tenure
import tenure.asyncio
from support import OPTIONS
from support.waits import in_thread

TTL = 2

# Each program holds `key`, waits for `pending`, and logs at DEBUG. Then it blocks until the
# test writes a line. A function of `PyDLL` keeps the GIL. One call both announces and blocks,
# since Python could switch to the waiter's thread between two calls.


def with_threads(url, key, pending, ttl):
    logging.basicConfig(level=logging.DEBUG, filename=f"{key}.log")
    client = tenure.Client(url, ttl=ttl, node_limit=60)
    libc = ctypes.PyDLL(None)

    def wait():
        with client.lock(pending, **OPTIONS).acquire():
            print("granted")

    with client.lock(key).acquire():
        waiter = threading.Thread(target=wait)
        waiter.start()
        input()
        libc.system(b"echo blocked; read line")
    waiter.join()


async def with_asyncio(url, key, pending, ttl):
    logging.basicConfig(level=logging.DEBUG, filename=f"{key}.log")
    client = tenure.asyncio.Client(url, ttl=ttl, node_limit=60)
    libc = ctypes.PyDLL(None)

    async def wait():
        async with client.lock(pending, **OPTIONS).acquire():
            print("granted")

    async with client.lock(key).acquire():
        waiter = asyncio.create_task(wait())
        await asyncio.to_thread(input)
        libc.system(b"echo blocked; read line")
        await waiter


def with_gevent(url, key, pending, ttl):
    import gevent.monkey

    gevent.monkey.patch_all()
    logging.basicConfig(level=logging.DEBUG, filename=f"{key}.log")
    client = tenure.Client(url, ttl=ttl, node_limit=60)

    def wait():
        with client.lock(pending, **OPTIONS).acquire():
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

    rivals = {held: in_thread(rival.lock(held).acquire) for held in holders}
    futures.wait(rivals.values(), timeout=3 * TTL)
    assert [held for held in holders if rivals[held].done()] == []

    for held, holder in holders.items():
        assert server.exists(f"{held}:pending"), "Python has run, and released it"
        holder.proceed()
        assert holder.finish() == ["granted"]
        rivals[held].result().release()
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
        client = tenure.Client(url, ttl=ttl, node_limit=60)
        with client.lock(key).acquire():
            is_blocked.wait()
            client.lock(f"{key}:other", **OPTIONS).acquire().release()
            print("blocked")
            input()
        may_return.set()

    holder = programs.start(program, url, key, TTL)
    holder.expect("blocked")
    waiter = in_thread(rival.lock(key).acquire)
    assert not futures.wait([waiter], timeout=1.5 * TTL).done
    holder.proceed()
    holder.finish()
    waiter.result().release()
