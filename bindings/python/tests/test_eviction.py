"""Servers that evict keys, and the setting `eviction`. The engine's own tests have the rule."""

import os

import pytest
import redis

import tenure


def test_eviction_is_accepted_as_an_option_and_in_a_copied_address(url: str, key: str) -> None:
    clients = [
        tenure.Client(url, eviction="accept"),
        tenure.Client.from_redis(redis.Redis.from_url(url), eviction="accept"),
        tenure.Client.from_redis(redis.Redis.from_url(f"{url}?eviction=accept")),
    ]
    for client in clients:
        assert "eviction=accept" in client.__getstate__()["_native"]
        with client, client.lock(key).acquire() as guard:
            guard.ensure_held()
    assert "eviction" not in tenure.Client(url).__getstate__()["_native"]


def test_another_value_of_eviction_is_refused(url: str) -> None:
    with pytest.raises(TypeError, match=r"^eviction: "):
        tenure.Client(url, eviction=True)
    with pytest.raises(tenure.Invalid, match="`eviction` must be `accept`"):
        tenure.Client(url, eviction="yes")


def test_ping_reports_a_server_that_evicts_keys_and_succeeds(key):
    with tenure.Client(os.environ["TENURE_TEST_EVICTING_URL"]) as client:
        [server] = client.ping()
        assert "evicts keys" in server.trouble
        with pytest.raises(tenure.Unavailable, match="evicts keys"):
            client.lock(key).acquire(wait=0)
