"""The setting `max_guarded_calls`. The engine's own tests have its effect."""

import pytest
import redis

import tenure
import tenure.asyncio


def test_the_limit_is_taken_as_an_option_and_from_a_copied_address(url: str, key: str) -> None:
    clients = [
        tenure.Client(url, max_guarded_calls=2),
        tenure.Client.from_redis(redis.Redis.from_url(url), max_guarded_calls=2),
        tenure.Client.from_redis(redis.Redis.from_url(f"{url}?max_guarded_calls=2")),
    ]
    for client in clients:
        assert "max_guarded_calls=2" in client.__getstate__()["_native"]
        with client, client.lock(key).acquire() as guard:
            assert guard.data.read("EXISTS", f"{key}:stock") == 0
    assert "max_guarded_calls" not in tenure.Client(url).__getstate__()["_native"]


@pytest.mark.parametrize("kind", [tenure.Client, tenure.asyncio.Client])
def test_a_limit_out_of_range_is_refused(url: str, kind: type) -> None:
    for count in [-1, 0, 1, 4097]:
        with pytest.raises(tenure.Invalid, match="must be a number from 2 to 4096"):
            kind(url, max_guarded_calls=count)
    for other in [True, "64", 64.0]:
        with pytest.raises(TypeError, match=r"^max_guarded_calls: "):
            kind(url, max_guarded_calls=other)
