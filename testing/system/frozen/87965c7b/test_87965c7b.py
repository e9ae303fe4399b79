"""Uses each public name that the release 87965c7b introduced in Python, and checks its behaviour.

mypy checks it, and `cargo xtask compat` runs it, against today's package; do not edit.
"""

import asyncio
import os
import uuid
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from datetime import timedelta

import pytest
import redis

import tenure
import tenure.asyncio as aio

URL = os.environ["TENURE_TEST_URL"]

Commands = Iterable[Sequence[object]]
Orders = dict[str, int]
Work = Callable[[aio.Guard, str, Orders], Awaitable[Mapping[str, int]]]


def use_types(data: tenure.Data, commands: Commands) -> list[int]:
    return data.read_all(commands, decode=None)


async def use_async_types(client: aio.Client, data: aio.Data, work: Work) -> tuple[list[int], int]:
    sales: aio.Batcher[str, int, int]
    sales = aio.Batcher(lock_of=client.lock, work=work, wait=timedelta(seconds=5), max_size=10)
    replies = await asyncio.create_task(data.read_all([("GET", "key")], decode=None))
    return replies, await asyncio.create_task(sales.submit(key="key", order_id="a", order=1))


@pytest.fixture
def key() -> str:
    return f"87965c7b:{uuid.uuid4().hex}"


def remove(key: str) -> None:
    with redis.Redis.from_url(URL) as server:
        server.delete(key)


def submit(work: Work, key: str, ids: Sequence[str], **options: int) -> list[int]:
    """Submits orders at the same time. Each order is its position."""

    async def main() -> list[int]:
        async with aio.Client(URL) as client:
            sales = aio.Batcher(client.lock, work, wait=60, **options)
            calls = [sales.submit(key, order_id, order) for order, order_id in enumerate(ids)]
            return await asyncio.gather(*calls)

    return asyncio.run(main())


async def echo(_guard: aio.Guard, _key: str, orders: Orders) -> Orders:
    return orders


def test_read_all_has_a_reply_for_each_command(key: str) -> None:
    reads = [("HGET", key, "left"), ("HGET", key, "sold"), ("HLEN", key)]
    with tenure.Client(URL) as client, client.lock(f"{key}:lock").acquire() as guard:
        guard.data.commit([("HSET", key, "left", 9)])
        assert guard.data.read_all(reads) == [b"9", None, 1]
        assert guard.data.read_all(iter(reads), decode=True) == ["9", None, 1]
        assert guard.data.read_all([("HGETALL", key)]) == [[b"left", b"9"]]
        with pytest.raises(tenure.Invalid):
            guard.data.read_all([])
        with pytest.raises(tenure.Invalid):
            guard.data.read_all([*reads, ("DEL", key)])


def test_read_all_with_asyncio(key: str) -> None:
    async def main() -> None:
        reads = [("GET", key), ("EXISTS", key)]
        async with aio.Client(URL) as client, client.lock(f"{key}:lock").acquire() as guard:
            await guard.data.commit([("SET", key, 9)])
            assert await guard.data.read_all(reads) == [b"9", 1]
            assert await guard.data.read_all(reads, decode=True) == ["9", 1]

    asyncio.run(main())


@pytest.mark.parametrize(("options", "limit"), [({}, 100), ({"max_size": 3}, 3)])
def test_waiting_orders_share_a_hold(key: str, options: dict[str, int], limit: int) -> None:
    sizes = []

    async def double(guard: aio.Guard, given: str, orders: Orders) -> Orders:
        assert (guard.key, given) == (key, key)
        sizes.append(len(orders))
        return {order_id: 2 * order for order_id, order in orders.items()}

    ids = [f"order-{order}" for order in range(limit + 1)]
    assert submit(double, key, ids, **options) == [2 * order for order in range(limit + 1)]
    assert max(sizes) == limit


def test_a_second_call_with_an_id_gets_a_later_batch(key: str) -> None:
    assert submit(echo, key, ["a", "a"]) == [0, 1]


def test_a_held_lock_is_busy(key: str) -> None:
    async def main() -> None:
        async with aio.Client(URL) as client, client.lock(key).acquire():
            with pytest.raises(tenure.Busy):
                await aio.Batcher(client.lock, echo, wait=1).submit(key, "a", 1)

    asyncio.run(main())


def test_a_failure_is_a_batch_error_and_is_not_repeated(key: str) -> None:
    causes = []

    async def fail(_guard: aio.Guard, _key: str, _orders: Orders) -> Orders:
        causes.append(ValueError("a bug"))
        raise causes[-1]

    with pytest.raises(aio.BatchError) as caught:
        submit(fail, key, ["a"])
    assert causes == [caught.value.__cause__]
    assert isinstance(caught.value, tenure.Error)


def test_a_missing_result_is_a_batch_error(key: str) -> None:
    async def forget(_guard: aio.Guard, _key: str, _orders: Orders) -> Orders:
        return {}

    with pytest.raises(aio.BatchError):
        submit(forget, key, ["a"])


def test_a_loss_during_the_work_reaches_the_caller(key: str) -> None:
    async def lose(guard: aio.Guard, _key: str, orders: Orders) -> Orders:
        remove(key)
        await guard.data.read_all([("GET", f"{key}:stock")])
        return orders

    with pytest.raises(tenure.Lost):
        submit(lose, key, ["a"])


def test_the_wait_must_be_positive() -> None:
    async def main() -> None:
        async with aio.Client(URL) as client:
            with pytest.raises(tenure.Invalid):
                aio.Batcher(client.lock, echo, wait=0)

    asyncio.run(main())
