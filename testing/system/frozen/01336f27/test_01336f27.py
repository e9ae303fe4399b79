"""Uses each public name that the release 01336f27 introduced in Python, and checks its behaviour.

mypy checks it, and `cargo xtask compat` runs it, against today's package; do not edit.
"""

import contextlib
import os
import uuid
from concurrent.futures import ThreadPoolExecutor

import pytest
import redis

import tenure
import tenure.asyncio as aio

URL = os.environ["TENURE_TEST_URL"]


def use_types(given: object, replicas: int | None) -> None:
    for kind in (tenure.Client, aio.Client):
        kind(URL, replicas=replicas)
        kind.from_redis(given, replicas=replicas)


def test_a_client_that_needs_a_replica_gets_no_lock_from_a_server_without_one() -> None:
    def try_once(client: tenure.Client) -> None:
        with pytest.raises(tenure.Unavailable):
            client.lock(f"01336f27:{uuid.uuid4().hex}").try_acquire()
        # A close may report an undo that has had no answer.
        with contextlib.suppress(tenure.Unavailable):
            client.close()

    clients = [
        tenure.Client(URL, replicas=1),
        tenure.Client.from_redis(redis.Redis.from_url(URL), replicas=1),
        tenure.Client.from_redis(redis.Redis.from_url(f"{URL}?replicas=1")),
    ]
    with ThreadPoolExecutor() as pool:
        list(pool.map(try_once, clients))
