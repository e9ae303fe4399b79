"""Semaphores and read-write locks."""

import pytest

import tenure
from support import TTL
from support.waits import in_thread


def test_a_semaphore_admits_holders_up_to_its_limit(client, server, key):
    semaphore = client.semaphore(key, 3)
    with semaphore.permit().acquire() as one, semaphore.permits(2).acquire() as two:
        assert (one.slots, two.slots) == ((0,), (1, 2))
        assert semaphore.available() == 0
        assert semaphore.permit().try_acquire() is None
        found = semaphore.exclusive().inspect()
    assert (found.holder, found.permits_in_use) == ("shared", 3)
    holders = sorted((holder.holder, holder.permits) for holder in found.permit_holders)
    assert holders == [("us", 1), ("us", 2)]
    assert all(TTL / 2 < holder.ttl_left <= TTL for holder in found.permit_holders)
    assert semaphore.available() == 3
    assert server.is_clean(key)


def test_the_exclusive_lock_of_a_semaphore_waits_for_all_permits(client, server, key):
    semaphore = client.semaphore(key, 2)
    with semaphore.permit().acquire():
        waiter = in_thread(semaphore.exclusive().acquire)
        server.await_waiters(key, 1)
    with waiter.result():
        assert semaphore.permit().try_acquire() is None


def test_readers_share_the_lock_and_exclude_writers(client, key):
    lock = client.rw_lock(key)
    with lock.read().acquire(), lock.read().acquire(wait=0):
        assert lock.write().try_acquire() is None
    with lock.write().acquire(wait=0):
        assert lock.read().try_acquire() is None


def test_a_downgrade_lets_no_writer_in_between(client, rival, server, key):
    lock = client.rw_lock(key)
    with lock.write().acquire() as writer:
        next_writer = in_thread(rival.lock(key).acquire)
        server.await_waiters(key, 1)
        reader = lock.downgrade(writer)
    with reader:
        assert writer.valid_for() is None
        assert server.holder(key) == "shared"
    with next_writer.result() as last:
        assert writer.fencing_token < reader.fencing_token < last.fencing_token


def test_a_lost_writer_cannot_downgrade(client, server, key):
    lock = client.rw_lock(key)
    writer = lock.write().acquire()
    server.delete(key)
    with pytest.raises(tenure.Lost):
        lock.downgrade(writer)
