"""Uses each public name that the release 74934f87 introduced in Python, and checks its behaviour.

mypy checks it, and `cargo xtask compat` runs it, against today's package; do not edit.
"""

import asyncio
import os
import uuid
from collections.abc import Iterable, Sequence

import pytest
import redis

import tenure
import tenure.asyncio as aio

URL = os.environ["TENURE_TEST_URL"]

Commands = Iterable[Sequence[object]]


def use_types(guard: tenure.Guard | tenure.SetGuard | tenure.Run, commands: Commands) -> int:
    data: tenure.Data = guard.data
    data.commit(commands)
    return int(data.read("GET", "key", decode=None))


async def use_async_types(guard: aio.Guard | aio.SetGuard | aio.Run, commands: Commands) -> int:
    data: aio.Data = guard.data
    await asyncio.create_task(data.commit(commands))
    return int(await asyncio.create_task(data.read("GET", "key", decode=None)))


@pytest.fixture
def key() -> str:
    return f"74934f87:{uuid.uuid4().hex}"


def test_data_has_plain_replies_and_no_prefix(key: str) -> None:
    with tenure.Client(URL, prefix="lock:") as client, client.lock(key).acquire() as guard:
        assert isinstance(guard.data, tenure.Data)
        assert guard.data.read("HGET", key, "left") is None
        guard.data.commit([("HSET", key, b"left", 9)])
        assert guard.data.read("HGETALL", key) == [b"left", b"9"]
        assert guard.data.read("HGETALL", key, decode=True) == ["left", "9"]
        assert guard.data.read("HLEN", key) == 1
        with pytest.raises(tenure.Invalid):
            guard.data.read("DEL", key)
    with redis.Redis.from_url(URL) as server:
        assert server.exists(key) == 1


def test_a_former_holder_is_refused(key: str) -> None:
    with tenure.Client(URL) as client, redis.Redis.from_url(URL) as server:
        with pytest.raises(tenure.Refused), client.lock(f"{key}:lock").acquire() as guard:
            server.delete(f"{key}:lock")
            guard.data.commit([("SET", key, 9)])
        assert server.exists(key) == 0


def test_a_copied_client_decodes_as_its_model_does(key: str) -> None:
    model = redis.Redis.from_url(URL, decode_responses=True)
    with tenure.Client.from_redis(model) as client, client.lock(f"{key}:lock").acquire() as guard:
        guard.data.commit([("SET", key, "paid")])
        assert guard.data.read("GET", key) == "paid"
        assert guard.data.read("GET", key, decode=False) == b"paid"


def test_an_address_does_not_make_it_decode(key: str) -> None:
    address = f"{URL}?decode_responses=True"
    with tenure.Client(address) as client, client.lock(f"{key}:lock").acquire() as guard:
        guard.data.commit([("SET", key, "paid")])
        assert guard.data.read("GET", key) == b"paid"


def test_a_set_with_asyncio(key: str) -> None:
    async def main() -> None:
        keys = [f"{key}:a", f"{key}:b"]
        async with aio.Client(URL) as client, client.lock_all(keys).acquire() as guard:
            assert isinstance(guard.data, aio.Data)
            await guard.data.commit([("SET", key, 10), ("DECR", key)])
            assert await guard.data.read("GET", key) == b"9"
            assert await guard.data.read("GET", key, decode=True) == "9"

    asyncio.run(main())
