"""A server that is gone is never mistaken for a busy lock."""

import contextlib
import logging
import socket

import pytest

import tenure
from support.waits import in_thread, until


@pytest.fixture
def nobody():
    """The address of a port that is ours, and refuses connections."""
    with socket.socket() as bound:
        bound.bind(("127.0.0.1", 0))
        yield f"redis://127.0.0.1:{bound.getsockname()[1]}"


def test_a_server_that_was_never_reached_is_unavailable(connect, nobody, key):
    lock = connect(nobody, node_limit=0.05).lock(key)
    for call in [lock.try_acquire, lock.acquire, lambda: lock.acquire(wait=0.05), lock.inspect]:
        with pytest.raises(tenure.Unavailable, match=nobody.removeprefix("redis://")):
            call()


def test_a_server_that_has_gone_is_unavailable_and_not_busy(proxy, connect, rival, key):
    client = connect(proxy.url)
    with rival.lock(key).acquire():
        assert client.lock(key).try_acquire() is None
        proxy.vanish()
        lock = client.lock(key, node_limit=0.05)
        for call in [lock.try_acquire, lambda: lock.acquire(wait=0.05)]:
            with pytest.raises(tenure.Unavailable):
                call()
        proxy.come_back()
        with contextlib.suppress(tenure.Unavailable):
            client.close()


def test_a_wait_without_a_limit_outlasts_an_outage(proxy, connect, rival, server, key):
    lock = connect(proxy.url).lock(key)
    # Only a client that has had an answer waits through an outage.
    lock.inspect()
    with rival.lock(key).acquire():
        waiter = in_thread(lock.acquire)
        server.await_waiters(key, 1)
        proxy.vanish()
    proxy.come_back()
    with waiter.result() as guard:
        assert server.get(key) == guard.token


def levels_of(caplog, event, key):
    """The level of each event of this name about this key."""
    records = [one for one in caplog.records if getattr(one, "tenure_key", None) == key]
    return [one.levelname for one in records if one.tenure_event == event]


def test_a_waiter_warns_once_of_each_outage(proxy, connect, rival, server, key, caplog):
    def levels():
        return levels_of(caplog, "a server could not determine whether the lock is free", key)

    def refusals():
        return len(levels_of(caplog, "held by another client", key))

    def interrupt():
        caplog.clear()
        proxy.vanish()
        until(lambda: len(levels()) >= 4)
        earlier_refusals = refusals()
        proxy.come_back()
        until(lambda: refusals() > earlier_refusals)

    caplog.set_level(logging.DEBUG, "tenure")
    with rival.lock(key).acquire():
        waiter = in_thread(connect(proxy.url).lock(key).acquire)
        until(refusals)
        for _ in range(2):
            interrupt()
            assert levels()[:4] == ["WARNING", "DEBUG", "DEBUG", "DEBUG"]
    waiter.result().release()


def test_an_unconfirmed_release_does_not_fail_a_block(proxy, connect, server, key, caplog):
    with connect(proxy.url, node_limit=2).lock(key).acquire():
        proxy.vanish()
    until(lambda: "a release was not answered" in caplog.text)
    proxy.come_back()
    until(lambda: server.is_clean(key))


def test_an_unconfirmed_call_of_release_raises_unavailable(proxy, connect, server, key):
    guard = connect(proxy.url, node_limit=2).lock(key).acquire()
    proxy.vanish()
    with pytest.raises(tenure.Unavailable):
        guard.release()
    proxy.come_back()
    until(lambda: server.is_clean(key))
