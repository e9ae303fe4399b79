"""Each option reaches the engine. What the engine makes of it is tested in Rust."""

import math
import os
import time
from datetime import timedelta

import pytest

import tenure
from support import OPTIONS, PATIENCE, TTL
from support.server import Server
from support.waits import in_thread, until


def test_the_defaults_are_those_of_the_manual(url, server, key):
    def assert_has_ttl(name, ttl_ms):
        left_ms = server.pttl(name)
        # The server rounds its clock to milliseconds.
        passed_ms = 1000 * (time.monotonic() - began) + 1
        assert ttl_ms - passed_ms <= left_ms <= ttl_ms

    with tenure.Client(url, node_limit=PATIENCE) as client:
        began = time.monotonic()
        with client.lock(key).acquire():
            assert_has_ttl(key, 10_000)
            assert_has_ttl(f"{{{key}}}:tenure.fence", 10_000 + 600_000)
            assert server.holder(key).endswith(f"/{os.getpid()}")
        client.lock(key).once(tenure.Period.named("v1")).succeed()
        assert_has_ttl(f"{{{key}}}:tenure.run.period.v1", 86_400_000)


@pytest.mark.parametrize("ttl", [7200, 7200.0, timedelta(hours=2)])
def test_ttl_is_seconds_or_a_timedelta(client, server, key, ttl):
    with client.lock(key, ttl=ttl).acquire():
        assert 7000 < server.ttl(key) <= 7200


def test_a_lock_keeps_the_options_of_its_client_that_it_does_not_name(client, server, key):
    with client.lock(key, label="reports").acquire():
        assert server.holder(key) == "reports"
        assert TTL / 2 < server.ttl(key) <= TTL


def test_none_restores_the_default(client, server, key):
    with client.lock(key, label=None).acquire():
        assert server.holder(key).endswith(f"/{os.getpid()}")


def test_max_hold_ends_the_lease(client, key):
    guard = client.lock(key, max_hold=0.05).acquire()
    assert guard.lost().reason == "max_hold"


def test_max_hold_limits_the_validity(client, key):
    with client.lock(key, max_hold=TTL / 4).acquire() as guard:
        assert 0 < guard.valid_for() <= TTL / 4


def test_min_hold_keeps_the_key_after_the_release(client, rival, key):
    client.lock(key, min_hold=TTL / 2).acquire().release()
    assert rival.lock(key).try_acquire() is None


def test_without_renewal_the_lease_expires(blocking, key):
    guard = blocking.lock(key, ttl=2, renew=False, min_validity=None).acquire()
    assert guard.lost().reason in {"expired", "paused"}


def test_min_validity_holds_after_a_hand_over(client, rival, server, key):
    with rival.lock(key).acquire():
        waiter = in_thread(client.lock(key, min_validity=TTL / 2).acquire)
        server.await_waiters(key, 1)
    with waiter.result() as guard:
        assert guard.valid_for() > TTL / 4


def test_node_limit_ends_an_unanswered_attempt(proxy, connect, server, key):
    client = connect(proxy.url)
    client.lock(key).inspect()
    proxy.pause()
    with pytest.raises(tenure.Unavailable, match=r"70 ?ms"):
        client.lock(key, node_limit=0.07).try_acquire()
    proxy.resume()
    until(lambda: server.is_clean(key))


def test_fence_retention_is_how_long_the_fence_key_stays(client, server, key):
    with client.lock(key, fence_retention=timedelta(days=2)).acquire():
        assert server.ttl(f"{{{key}}}:tenure.fence") > 86_400


def test_overwrite_data_lets_force_release_destroy_data(client, server, key):
    server.hset(key, "name", "value")
    with pytest.raises(tenure.Invalid, match="cannot be a lock"):
        client.lock(key, overwrite_data=False).force_release()
    assert server.exists(key)
    client.lock(key, overwrite_data=True).force_release()
    assert not server.exists(key)


@pytest.mark.parametrize(("others", "word"), [(True, b"yes"), (False, b"no")])
def test_other_libraries_is_an_argument_of_the_scripts(
    proxy, connect, rival, server, key, others, word
):
    lock = connect(proxy.url).lock(key, other_libraries=others)
    with rival.lock(key).acquire():
        waiter = in_thread(lock.acquire)
        server.await_waiters(key, 1)
    waiter.result().release()
    assert word in proxy.requests.split(b"\r\n")


def test_repair_restores_the_key_on_a_server_of_a_quorum(connect, key):
    addresses = os.environ["TENURE_TEST_QUORUM_URL"].replace(",", " ").split()
    client = connect(addresses, ttl=30)
    client.open_new()
    with (
        Server.from_url(addresses[0]) as server,
        client.lock(f"{key}:off", repair=False).acquire() as off,
        client.lock(f"{key}:on", repair=True).acquire() as on,
    ):
        until(lambda: server.exists(off.key, on.key) == 2)
        server.delete(off.key, on.key)

        def is_repaired():
            off.extend(30)
            on.extend(30)
            return server.exists(on.key)

        until(is_repaired)
        assert not server.exists(off.key)


def test_the_wait_of_a_client_or_lock_limits_each_call_that_gives_none(connect, url, rival, key):
    client = connect(url, wait=0.001)
    locks = [client.lock(key), client.lock_all([key]), client.semaphore(key, 2).permit()]
    with rival.lock(key).acquire():
        for lock in [*locks, client.rw_lock(key).read(), connect(url).lock(key, wait=0)]:
            with pytest.raises(tenure.Busy):
                lock.acquire()


def test_infinity_lifts_the_default_wait(url, rival, server, key):
    with tenure.Client(url, wait=0, **OPTIONS) as client:
        calls = [
            lambda: client.lock(key).acquire(wait=math.inf).release(),
            lambda: client.lock(key, wait=None).acquire().release(),
            client.locked(key, wait=math.inf)(lambda: None),
        ]
        with rival.lock(key).acquire():
            waits = [in_thread(call) for call in calls]
            until(lambda: len(server.waiters(key)) == len(calls))
            with pytest.raises(tenure.Busy):
                client.locked(key)(lambda: None)()
        assert [wait.result() for wait in waits] == [None] * len(calls)
