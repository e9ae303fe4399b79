"""Several keys under one guard."""

import pytest

import tenure
from support import TTL
from support.waits import in_thread, until


def test_each_key_has_its_fencing_token_under_the_name_that_was_given(connect, url, server, key):
    client = connect(url, prefix=key)
    with client.lock_all(iter(["b", b"a", "b"])).acquire() as guard:
        assert guard.fencing_tokens == {
            "b": int(server.get(f"{{{key}b}}:tenure.fence")),
            b"a": int(server.get(f"{{{key}a}}:tenure.fence")),
        }
        guard.extend(10 * TTL)
        assert min(server.ttl(f"{key}a"), server.ttl(f"{key}b")) > 9 * TTL
    assert not server.exists(f"{key}a", f"{key}b")


def test_a_set_takes_all_keys_or_none(client, rival, server, key):
    first, second = f"{key}:1", f"{key}:2"
    locks = client.lock_all([first, second])
    with rival.lock(second).acquire():
        assert locks.try_acquire() is None
        with pytest.raises(tenure.Busy):
            locks.acquire(wait=0)
        until(lambda: server.is_clean(first))
        waiter = in_thread(locks.acquire)
        server.await_waiters(second, 1)
    guard = waiter.result()
    assert [server.holder(first), server.holder(second)] == ["us", "us"]
    guard.release()
    with locks.try_acquire():
        assert server.exists(first, second) == 2


def test_the_loss_of_one_key_loses_the_set_and_frees_the_others(client, server, key):
    first, second = f"{key}:1", f"{key}:2"
    locks = client.lock_all([first, second])
    with pytest.raises(tenure.Lost, match=second), locks.acquire() as guard:
        server.delete(second)
        guard.lost()
    until(lambda: server.is_clean(first))
