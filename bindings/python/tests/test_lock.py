"""The exclusive lock."""

import pytest

import tenure
from support import TTL
from support.waits import in_thread, until


def test_a_block_holds_the_key_and_frees_it(client, server, key):
    with client.lock(key).acquire() as guard:
        assert server.get(key) == guard.token
        assert (guard.key, guard.slots) == (key, ())
        assert 0 < guard.valid_for() <= TTL
        guard.ensure_held()
    assert server.is_clean(key)
    assert guard.valid_for() is None


def test_an_error_of_the_work_frees_the_lock_and_comes_through(client, server, key):
    with pytest.raises(ZeroDivisionError), client.lock(key).acquire():
        raise ZeroDivisionError
    assert server.is_clean(key)


def test_try_acquire_returns_none_while_another_holds(client, rival, key):
    lock = client.lock(key)
    with rival.lock(key).acquire():
        assert lock.try_acquire() is None
    with lock.try_acquire():
        assert rival.lock(key).try_acquire() is None


def test_a_held_lock_raises_busy_and_names_the_holder(client, rival, key):
    with rival.lock(key).acquire(), pytest.raises(tenure.Busy, match="rival"):
        client.lock(key).acquire(wait=0)


def test_a_wait_ends_at_its_limit(connect, key):
    # In memory, since a server that is late for so short a wait is unavailable.
    lock = connect("memory://").lock(key)
    with lock.acquire():
        with pytest.raises(tenure.Busy):
            lock.acquire(wait=0.05)
        until(lambda: lock.inspect().waiting == 0)


@pytest.mark.parametrize("wait", [None, TTL, float("inf")])
def test_a_waiter_gets_the_lock_when_it_is_released(client, rival, server, key, wait):
    with rival.lock(key).acquire() as earlier:
        waiter = in_thread(client.lock(key).acquire, wait=wait)
        server.await_waiters(key, 1)
    with waiter.result() as guard:
        assert guard.fencing_token > earlier.fencing_token


def test_fencing_tokens_grow_and_are_those_of_the_server(client, server, key):
    last = 0
    for _ in range(5):
        with client.lock(key).acquire() as guard:
            assert guard.fencing_token == int(server.get(f"{{{key}}}:tenure.fence")) > last
        last = guard.fencing_token


def test_a_second_release_leaves_the_next_holder_alone(client, rival, server, key):
    with client.lock(key).acquire() as guard:
        guard.release()
        next_holder = rival.lock(key).acquire()
        guard.release()
    assert server.get(key) == next_holder.token
    next_holder.release()


def test_a_released_guard_begins_no_block(client, key):
    guard = client.lock(key).acquire()
    guard.release()
    with pytest.raises(tenure.Lost) as raised, guard:
        pytest.fail("the block ran without the lock")
    assert raised.value.reason == "released"


def test_a_text_key_is_its_utf_8_and_any_bytes_are_a_key(client, rival, server, key):
    with client.lock(f"{key}:订单").acquire():
        assert rival.lock(f"{key}:订单".encode()).try_acquire() is None
    binary = key.encode() + b"\xff\0"
    with client.lock(binary).acquire() as guard:
        assert guard.key == binary
        assert server.get(binary) == guard.token


def test_a_prefix_is_on_the_server_and_not_in_the_key(connect, url, server, key):
    lock = connect(url, prefix=f"{key}:").lock("report")
    with lock.acquire() as guard:
        assert (lock.key, guard.key) == ("report", "report")
        assert server.get(f"{key}:report") == guard.token


def test_inspect_shows_the_holder_and_the_waiters(client, rival, server, key):
    lock = client.lock(key)
    free = lock.inspect()
    assert (free.is_held, free.holder, free.waiters, free.fault) == (False, None, (), None)
    with rival.lock(key).acquire() as guard:
        waiter = in_thread(lock.acquire)
        server.await_waiters(key, 1)
        found = lock.inspect()
    waiter.result().release()
    assert (found.is_held, found.holder, found.waiting) == (True, "rival", 1)
    assert found.last_fencing_token == guard.fencing_token
    assert 0 <= found.held_for < TTL / 2 < found.ttl_left <= TTL
    assert [one.holder for one in found.waiters] == ["us"]
    assert 0 <= found.waiters[0].waiting_for < TTL / 2


def test_steal_takes_the_lock_from_its_holder(client, rival, server, key):
    victim = rival.lock(key).acquire()
    with client.lock(key).steal() as guard:
        assert guard.fencing_token > victim.fencing_token
        with pytest.raises(tenure.Lost):
            victim.release()
        assert server.get(key) == guard.token


def test_force_release_frees_the_lock_and_names_its_holder(client, rival, server, key):
    rival.lock(key).acquire().detach()
    assert client.lock(key).force_release() == "rival"
    assert server.is_clean(key)
    assert client.lock(key).force_release() is None


def test_busy_names_the_key_as_written_and_the_holder(connect, url, rival, key):
    client = connect(url, prefix=key)
    with rival.lock(f"{key}b").acquire():
        for name in ["b", b"b"]:
            for lock in [client.lock(name), client.lock_all(["a", name])]:
                with pytest.raises(tenure.Busy) as raised:
                    lock.acquire(wait=0)
                assert (raised.value.key, raised.value.holder) == (name, "rival")
