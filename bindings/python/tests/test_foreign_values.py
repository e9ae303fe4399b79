"""The value of a key that tenure has not written may be a secret."""

import logging

import pytest
import redis

import tenure
from support import OPTIONS
from support.waits import until


def test_only_an_inspection_shows_a_foreign_value(
    url: str, key: str, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level(logging.DEBUG, "tenure")
    with redis.Redis.from_url(url) as server, tenure.Client(url, **OPTIONS) as client:
        server.set(key, "S3CRET-session")
        lock = client.lock(key)
        with pytest.raises(tenure.Busy, match="value of 14 bytes") as raised:
            lock.acquire(wait=0)
        assert "S3CRET" in str(lock.inspect().holder)
        until(lambda: "without a TTL" in caplog.text)
    assert "S3CRET" not in f"{raised.value!r} {raised.value.holder} {caplog.text}"
