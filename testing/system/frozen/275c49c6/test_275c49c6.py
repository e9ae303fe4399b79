"""Checks the behaviour that the release 275c49c6 introduced in Python. It has no new public name.

mypy checks it, and `cargo xtask compat` runs it, against today's package; do not edit.
"""

import asyncio
import os
import uuid

import tenure.asyncio as aio

URL = os.environ["TENURE_TEST_URL"]


def test_a_granted_batch_takes_the_orders_of_another() -> None:
    key = f"275c49c6:{uuid.uuid4().hex}"
    batches = []

    async def echo(_guard: aio.Guard, _key: str, orders: dict[str, int]) -> dict[str, int]:
        batches.append(orders)
        return orders

    async def main() -> list[int]:
        async with aio.Client(URL) as client:
            sales = aio.Batcher(client.lock, echo, wait=60, max_size=2)
            async with client.lock(key).acquire():
                withdrawn, *calls = [
                    asyncio.create_task(sales.submit(key, order_id, order))
                    for order, order_id in enumerate("abc")
                ]
                # Let the calls join. Once "a" is withdrawn, each of two batches has one order.
                await asyncio.sleep(0)
                withdrawn.cancel()
            return await asyncio.gather(*calls)

    assert asyncio.run(main()) == [1, 2]
    assert batches == [{"b": 1, "c": 2}]
