"""The order `sale`, for tasks. ../README.md describes it."""

import asyncio
import time
from collections.abc import Awaitable, Callable

Release = Callable[[], Awaitable[object]]
# Takes a key and a wait, and returns `None` if the lock was busy for the whole wait.
Acquire = Callable[[str, float], Awaitable[Release | None]]


class Sale:
    """One order `sale`, which begins when this is created."""

    def __init__(self, key: str, callers: str, *millis: str) -> None:
        self._key = key
        self._callers = int(callers)
        self._wait, self._hold, warm_up, length = (int(word) / 1000 for word in millis)
        self._measured_from = time.monotonic() + warm_up
        self._end = self._measured_from + length
        self._held = 0
        self._unknown = 0

    async def run(self, acquire: Acquire, failure: type[Exception]) -> str:
        """Returns the answer, when the last call has ended."""
        callers = [self._call(number, acquire, failure) for number in range(self._callers)]
        await asyncio.gather(*callers)
        return f"outcomes {self._held} {self._unknown}"

    async def _call(self, number: int, acquire: Acquire, failure: type[Exception]) -> None:
        await asyncio.sleep(self._wait * number / self._callers)
        while time.monotonic() < self._end:
            try:
                await self._buy(acquire)
            except failure:
                self._unknown += 1

    async def _buy(self, acquire: Acquire) -> None:
        release = await acquire(self._key, self._wait)
        if release is None:
            return
        await asyncio.sleep(self._hold)
        await release()
        if self._measured_from <= time.monotonic() < self._end:
            self._held += 1
