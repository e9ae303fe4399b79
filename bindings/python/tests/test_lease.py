"""A lease after its grant: loss, extension, revalidation, and passing it on by its token."""

import pickle

import pytest

import tenure
from support import TTL


def test_a_deleted_key_is_a_loss(client, server, key):
    guard = client.lock(key).acquire()
    server.delete(key)
    loss = guard.lost()
    assert isinstance(loss, tenure.Lost)
    assert loss.reason == "gone"
    assert key in str(loss)
    assert guard.valid_for() is None
    for call in [guard.ensure_held, guard.revalidate, guard.release]:
        with pytest.raises(tenure.Lost):
            call()
    assert server.is_clean(key)


def test_leaving_a_block_after_a_loss_raises_lost_and_spares_the_new_holder(client, server, key):
    with pytest.raises(tenure.Lost) as raised, client.lock(key).acquire() as guard:
        server.set(key, "another", ex=TTL)
        guard.lost()
    assert raised.value.reason == "taken"
    client.close()
    assert server.get(key) == "another"


def test_a_loss_that_only_the_release_finds_raises_lost(client, server, key):
    with pytest.raises(tenure.Lost), client.lock(key, renew=False).acquire():
        server.delete(key)


def test_a_lost_guard_begins_no_block(client, server, key):
    guard = client.lock(key).acquire()
    server.delete(key)
    with pytest.raises(tenure.Lost):
        guard.revalidate()
    with pytest.raises(tenure.Lost), guard:
        pytest.fail("the block ran without the lock")


def test_an_error_of_the_work_comes_before_the_loss(blocking, server, key):
    with pytest.raises(ZeroDivisionError), blocking.lock(key).acquire() as guard:
        server.delete(key)
        guard.lost()
        raise ZeroDivisionError


@pytest.mark.parametrize("timeout", [0, 0.01])
def test_lost_returns_none_after_its_timeout(blocking, key, timeout):
    with blocking.lock(key).acquire() as guard:
        assert guard.lost(timeout) is None


def test_a_loss_survives_pickling_as_task_queues_need_it(blocking, server, key):
    guard = blocking.lock(key).acquire()
    server.set(key, "another", ex=TTL)
    loss = guard.lost(timeout=TTL)
    copy = pickle.loads(pickle.dumps(loss))
    assert (type(copy), str(copy), copy.reason) == (tenure.Lost, str(loss), "taken")


def test_extend_lengthens_the_lease_and_never_shortens_it(client, server, key):
    with client.lock(key).acquire() as guard:
        guard.extend(10 * TTL)
        guard.extend(1)
        assert server.ttl(key) > 9 * TTL
        assert guard.valid_for() > 9 * TTL


def test_extend_creates_no_key(client, server, key):
    guard = client.lock(key).acquire()
    server.delete(key)
    with pytest.raises(tenure.Lost):
        guard.extend(TTL)
    assert not server.exists(key)


def test_revalidate_restores_the_ttl_of_a_key_that_is_still_there(client, server, key):
    with client.lock(key).acquire() as guard:
        server.expire(key, TTL // 4)
        guard.revalidate()
        assert server.ttl(key) > TTL / 2


def test_another_client_resumes_a_detached_lease(client, connect, url, server, key):
    with client.lock(key).acquire() as first:
        token = first.detach()
    client.close()
    assert server.get(key) == token
    lock = connect(url).lock(key)
    with lock.resume(token) as second:
        assert second.fencing_token == first.fencing_token
    assert server.is_clean(key)
    assert lock.resume(token) is None


def test_a_token_releases_only_its_own_lease(client, rival, server, key):
    lock = client.lock(key)
    token = rival.lock(key).acquire().detach()
    lock.release(token)
    assert server.is_clean(key)
    with rival.lock(key).acquire(), pytest.raises(tenure.Lost):
        lock.release(token)


def test_a_loss_by_max_hold_names_the_limit(connect):
    guard = connect("memory://").lock("k", max_hold=0.06).acquire()
    assert "max_hold of 60ms" in str(guard.lost())
