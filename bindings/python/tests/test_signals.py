"""Ctrl-C and other signals."""

import asyncio
import signal

import pytest

import tenure
import tenure.asyncio
from support import OPTIONS


def waits_in_a_thread(url, key):
    # Whatever started pytest may ignore the signal.
    signal.signal(signal.SIGINT, signal.default_int_handler)
    try:
        tenure.Client(url, **OPTIONS).lock(key).acquire()
    except KeyboardInterrupt:
        print("interrupted")
        input()


def waits_in_a_loop(url, key):
    signal.signal(signal.SIGINT, signal.default_int_handler)
    try:
        asyncio.run(tenure.asyncio.Client(url, **OPTIONS).lock(key).acquire())
    except KeyboardInterrupt:
        print("interrupted")
        input()


@pytest.mark.parametrize("function", [waits_in_a_thread, waits_in_a_loop])
def test_ctrl_c_ends_a_wait_and_leaves_the_queue(programs, url, rival, server, key, function):
    with rival.lock(key).acquire():
        program = programs.start(function, url, key)
        server.await_waiters(key, 1)
        program.process.send_signal(signal.SIGINT)
        program.expect("interrupted")
        server.await_waiters(key, 0)
    program.proceed()
    program.finish()


def test_ctrl_c_in_a_block_releases_the_lock(programs, url, server, key):
    def program(url, key):
        signal.signal(signal.SIGINT, signal.default_int_handler)
        with tenure.Client(url, **OPTIONS).lock(key).acquire():
            signal.raise_signal(signal.SIGINT)

    code, _ = programs.start(program, url, key).wait()
    assert code == -signal.SIGINT
    assert server.is_clean(key)


def test_a_handler_can_use_the_client_and_the_wait_goes_on(programs, url, rival, server, key):
    def program(url, key):
        lock = tenure.Client(url, **OPTIONS).lock(key)
        signal.signal(signal.SIGUSR1, lambda *_: print(lock.inspect().holder))
        with lock.acquire():
            print("granted")

    with rival.lock(key).acquire():
        waiter = programs.start(program, url, key)
        server.await_waiters(key, 1)
        waiter.process.send_signal(signal.SIGUSR1)
        waiter.expect("rival")
    assert waiter.finish() == ["granted"]


def test_a_timeout_error_of_a_handler_comes_through_lost(programs, url, key):
    def program(url, key):
        def give_up(*_):
            raise TimeoutError("of the handler")

        signal.signal(signal.SIGALRM, give_up)
        with tenure.Client(url, **OPTIONS).lock(key).acquire() as guard:
            for timeout in [None, 600]:
                try:
                    signal.setitimer(signal.ITIMER_REAL, 0.02)
                    guard.lost(timeout)
                except TimeoutError as error:
                    print(error)

    assert programs.run(program, url, key) == ["of the handler"] * 2
