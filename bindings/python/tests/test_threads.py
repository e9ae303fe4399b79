"""Threads share clients, locks and guards."""

import asyncio
import socket

import tenure
from support import OPTIONS
from support.waits import in_thread


def test_threads_that_share_a_lock_exclude_each_other(client, server, key):
    lock = client.lock(key)
    counter = f"{key}:counter"

    def work():
        for _ in range(10):
            with lock.acquire():
                server.set(counter, int(server.get(counter) or 0) + 1)

    for worker in [in_thread(work) for _ in range(8)]:
        worker.result()
    assert server.get(counter) == "80"
    assert server.is_clean(key)


def test_another_thread_can_release_a_guard_and_so_ends_lost(blocking, server, key):
    guard = blocking.lock(key).acquire()
    watcher = in_thread(guard.lost)
    in_thread(guard.release).result()
    assert watcher.result().reason == "released"
    assert server.is_clean(key)


def test_loops_in_several_threads_share_one_client(aio, server, key):
    counter = f"{key}:counter"

    async def work():
        for _ in range(10):
            async with aio.lock(key).acquire():
                server.set(counter, int(server.get(counter) or 0) + 1)

    for worker in [in_thread(asyncio.run, work()) for _ in range(4)]:
        worker.result()
    assert server.get(counter) == "40"


def test_the_default_timeout_of_sockets_ends_no_wait(programs, key):
    def program(url, key):
        socket.setdefaulttimeout(1e-6)
        lock = tenure.Client(url, **OPTIONS).lock(key)
        with lock.acquire():
            try:
                lock.acquire(wait=0.05)
            except tenure.Busy:
                print("busy")

    assert programs.run(program, "memory://", key) == ["busy"]
