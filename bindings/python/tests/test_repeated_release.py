"""A second release succeeds only once the lock is free."""

import contextlib
from collections.abc import Callable
from typing import Any

import pytest

import tenure
from support.proxy import Proxy
from support.server import Server
from support.waits import until

Connect = Callable[..., Any]


def succeeds(release: Callable[[], None]) -> bool:
    try:
        release()
    except tenure.Unavailable:
        return False
    return True


@pytest.mark.parametrize("keys", [1, 2])
def test_a_repeated_release_fails_until_the_lock_is_free(
    proxy: Proxy, connect: Connect, server: Server, key: str, keys: int
) -> None:
    client = connect(proxy.url)
    lock = client.lock(key) if keys == 1 else client.lock_all([key, f"{key}:2"])
    guard = lock.acquire()
    proxy.vanish()
    assert not succeeds(guard.release)
    assert not succeeds(guard.release)
    proxy.come_back()
    until(lambda: succeeds(guard.release))
    assert server.exists(key, f"{key}:2") == 0


def test_the_end_of_a_block_stays_silent_after_a_failed_release(
    proxy: Proxy, connect: Connect, key: str
) -> None:
    client = connect(proxy.url)
    with client.lock(key).acquire() as guard:
        proxy.vanish()
        assert not succeeds(guard.release)
    with contextlib.suppress(tenure.Unavailable):
        client.close()
    with pytest.raises(tenure.Closed):
        guard.release()


def test_a_release_after_a_loss_or_a_detach_does_nothing(
    client: Any, server: Server, key: str
) -> None:
    lost = client.lock(key).acquire()
    server.delete(key)
    with pytest.raises(tenure.Lost):
        lost.release()
    detached = client.lock(key).acquire()
    token = detached.detach()
    lost.release()
    detached.release()
    assert server.get(key) == token


def test_a_repeated_result_of_a_job_waits_for_the_release(
    proxy: Proxy, connect: Connect, server: Server, key: str
) -> None:
    run = connect(proxy.url).lock(key).once(tenure.Period.named("today"))
    # Only a release names the lock's queue, so the record gets through.
    proxy.pause(only_with=b"tenure.queue")
    assert not succeeds(run.succeed)
    assert not succeeds(run.succeed)
    proxy.resume()
    until(lambda: succeeds(run.succeed))
    assert not server.exists(key)
