"""The order `sale`, for tasks. ../README.md describes it."""

import asyncio
import itertools
import secrets
import time
from collections.abc import Awaitable, Callable
from typing import Protocol


class Held(Protocol):
    """A lock that a caller holds."""

    def release(self) -> Awaitable[object]: ...


class NotSold(Exception):
    """A hold has sold nothing, or too few replicas have its sale."""


class Item:
    """The keys of an item's lock and data."""

    def __init__(self, key: str) -> None:
        self.key = key
        self.stock = f"{key}:stock"
        self.orders = f"{key}:orders"


# Sells an item to an order ID, or returns false if the lock was busy for the whole wait.
Submit = Callable[[Item, str], Awaitable[bool]]


class Seller[H: Held](Protocol):
    """The calls of one library."""

    async def acquire_for(self, sale: Sale, item: Item) -> H | None:
        """Returns `None` if the lock was busy for the whole wait."""

    async def deduct(self, sale: Sale, item: Item, held: H, order_id: str, /) -> None:
        """Sells one item."""


class Sale:
    """One order `sale`, which begins when this is created."""

    def __init__(self, keys: str, callers: str, *words: str) -> None:
        *millis, work, amount = words
        if work not in ("hold", "sell", "batch"):
            raise ValueError(f"unknown work {work}")
        self._items = [Item(key) for key in keys.split(",")]
        self.replicas = 0 if work == "hold" else int(amount)
        self.is_batched = work == "batch"
        self.wait, self.retry, self._warm_up, length = (int(word) / 1000 for word in millis)
        self._hold = int(amount) / 1000 if work == "hold" else None
        self._callers = int(callers)
        self._measured_from = time.monotonic() + self._warm_up
        self._end = self._measured_from + length
        self._held = 0
        self._unknown = 0
        self._timeouts = 0
        self._longest = 0.0
        self._all = 0

    async def run[H: Held](self, seller: Seller[H], failure: type[Exception]) -> str:
        """Returns the answer, when the last call has ended."""
        if self.is_batched:
            raise ValueError("this library has no batches")
        return await self._run(lambda item: self._buy(seller, item), failure)

    async def run_in_batches(self, submit: Submit, failure: type[Exception]) -> str:
        """The same for the work `batch`."""
        return await self._run(
            lambda item: self._timed(submit(item, secrets.token_hex(16))), failure
        )

    async def _run(self, buy: Callable[[Item], Awaitable[bool]], failure: type[Exception]) -> str:
        callers = [self._call(number, buy, failure) for number in range(self._callers)]
        await asyncio.gather(*callers)
        longest = round(self._longest * 1_000_000)
        return f"outcomes {self._held} {self._unknown} {self._timeouts} {longest} {self._all}"

    async def _call(
        self, number: int, buy: Callable[[Item], Awaitable[bool]], failure: type[Exception]
    ) -> None:
        items = itertools.cycle(self._items[number % len(self._items) :: self._callers])
        await asyncio.sleep(self._warm_up / 2 * number / self._callers)
        while time.monotonic() < self._end:
            try:
                self._count(await buy(next(items)))
            except failure, NotSold:
                self._unknown += 1

    def _count(self, is_served: bool) -> None:
        if is_served:
            self._all += 1
            self._held += int(self._is_measuring())
        else:
            self._timeouts += int(self._is_measuring())

    async def _buy[H: Held](self, seller: Seller[H], item: Item) -> bool:
        held = await self._timed(seller.acquire_for(self, item))
        if held is None:
            return False
        try:
            if self._hold is None:
                await seller.deduct(self, item, held, secrets.token_hex(16))
            else:
                await asyncio.sleep(self._hold)
        finally:
            await held.release()
        return True

    async def _timed[T](self, wait: Awaitable[T]) -> T:
        asked = time.monotonic()
        try:
            return await wait
        finally:
            now = time.monotonic()
            if now >= self._measured_from:
                self._longest = max(self._longest, now - asked)

    def _is_measuring(self) -> bool:
        return self._measured_from <= time.monotonic() < self._end
