"""Serves all orders that wait for a lock in one event loop with one hold."""

from __future__ import annotations

import asyncio
import contextvars
import weakref
from collections.abc import Awaitable, Callable, Hashable, Mapping
from dataclasses import dataclass
from typing import Generic, TypeVar

from .. import _arguments
from .._arguments import Seconds
from .._errors import Busy, Closed, Error, Invalid, Lost, Refused, Unavailable
from ._guards import Guard
from ._locks import Lock

K = TypeVar("K", bound=Hashable)
T = TypeVar("T")
R = TypeVar("R")

# From the work, the other kinds would wrongly tell a caller that its order was not run.
_KINDS_FROM_WORK = (Lost, Refused, Unavailable)
_KINDS_FROM_LOCK = (*_KINDS_FROM_WORK, Busy, Closed, Invalid)


class BatchError(Error):
    """A batch has failed, perhaps over another order. This order may have been stored.

    ``__cause__`` is the original error, if there is one. All callers of the batch see that same
    object, so do not change or raise it.
    """

    __module__ = "tenure.asyncio"


class Batcher(Generic[K, T, R]):
    """Serves many orders with one hold of a lock::

        async def sell_all(guard, sku, orders):     # {ID: order} -> {ID: result}
            ...

        sales = Batcher(lambda sku: client.lock(f"stock:{sku}", max_hold=60), sell_all, wait=5)
        is_sold = await sales.submit(7, order_id, quantity)

    A batch is one ordinary acquisition, which orders join until it is granted or full.
    Create one batcher and share it. Each event loop has its own batches.

    Args:
        lock_of: Returns the lock for a key of `submit`. It must be exclusive.
        work: Gets the guard, the key and the orders by their IDs, and returns a result for each
            ID. It runs at most once for a batch, in its own task and with no caller's context
            variables. It is cancelled after a loss, or once all its callers are cancelled.
        wait: How long each call waits for the lock. It must be positive and finite.
        max_size: The largest number of orders in a batch.
    """

    __module__ = "tenure.asyncio"

    def __init__(
        self,
        lock_of: Callable[[K], Lock],
        work: Callable[[Guard, K, dict[str, T]], Awaitable[Mapping[str, R]]],
        *,
        wait: Seconds,
        max_size: int = 100,
    ) -> None:
        if not callable(lock_of):
            raise _arguments.wrong_type("lock_of", "a function that returns a lock", lock_of)
        if not callable(work):
            raise _arguments.wrong_type("work", "an async function", work)
        self._lock_of = lock_of
        self._work = work
        self._wait = _positive_wait(wait)
        self._max_size = _arguments.whole("max_size", max_size, least=1)
        # The batches that orders can join. Weak, so that those of a closed loop can be collected.
        self._open: weakref.WeakValueDictionary[tuple[asyncio.AbstractEventLoop, K], _Batch[T, R]]
        self._open = weakref.WeakValueDictionary()

    async def submit(self, key: K, order_id: str, order: T) -> R:
        """Adds an order to the next batch for this key, and returns its result.

        Once the work has the order, ``wait`` no longer applies, and cancelling this call leaves
        the outcome unknown. A cancellation before that withdraws the order.

        Args:
            key: What ``lock_of`` and ``work`` get. Orders with equal keys share batches.
            order_id: If the batch already has this ID, the call waits for the next one.
                The work must recognize the IDs that it has stored before.
            order: What the work gets under that ID. Check it first, or it may fail the batch.

        Raises:
            Busy: This call was not run. Another one with its ID may have been.
            Unavailable: Too few servers answered. The order may have been stored.
            Lost: The lease has ended. The order may have been stored.
            BatchError: ``work`` or ``lock_of`` has failed, or there is no result for this ID.
            Invalid: The lock has a bad key or option, and this call was not run.
            Closed: The client is closed, and this call was not run.
        """
        _arguments.text("order_id", order_id)
        loop = asyncio.get_running_loop()
        deadline = loop.time() + self._wait
        last_error: Error | None = None
        while True:
            call: _Call[T, R] = _Call(order_id, order, loop.create_future(), last_error)
            batch = self._join(loop, key, call)
            # The first batch began no later than this call, so the lock ends that wait in time.
            # Only the lock can tell whether it was busy or unavailable.
            timer = None
            if last_error is not None:
                timer = loop.call_at(deadline, batch.time_out, call, last_error)
            try:
                reply = await call.reply
            finally:
                if timer is not None:
                    timer.cancel()
                self._leave(key, batch, call)
            if not isinstance(reply, _Deferred):
                return reply
            last_error = reply.error
            if loop.time() >= deadline:
                raise last_error

    def _join(self, loop: asyncio.AbstractEventLoop, key: K, call: _Call[T, R]) -> _Batch[T, R]:
        joinable = self._open.get((loop, key))
        if joinable is not None and len(joinable.waiting) < self._max_size:
            joinable.add(call)
            return joinable
        batch: _Batch[T, R] = _Batch(loop)
        # Before the task exists, since an eager one may be granted the lock at once.
        batch.add(call)
        self._open[loop, key] = batch
        batch.task = contextvars.Context().run(loop.create_task, self._run(key, batch))
        # Unlike `finally`, this also runs if the task is cancelled before its first step.
        batch.task.add_done_callback(lambda _: self._finish(key, batch))
        return batch

    def _leave(self, key: K, batch: _Batch[T, R], call: _Call[T, R]) -> None:
        batch.waiting.pop(call, None)
        batch.callers -= 1
        if batch.callers == 0 and not batch.loop.is_closed():
            # The lock notices an overload only if it sees that callers give up.
            self._seal(key, batch)
            batch.task.cancel()

    def _seal(self, key: K, batch: _Batch[T, R]) -> list[_Call[T, R]]:
        """Closes the batch to new orders, and removes and returns the calls that still wait."""
        if self._open.get((batch.loop, key)) is batch:
            del self._open[batch.loop, key]
        # A cancelled caller leaves only at its next step, but its reply is done at once.
        calls = [call for call in batch.waiting if not call.reply.done()]
        batch.waiting.clear()
        return calls

    async def _run(self, key: K, batch: _Batch[T, R]) -> dict[str, R]:
        lock = self._lock_of(key)
        # A lock of the blocking API would stop the loop, and then stay held.
        if not isinstance(lock, Lock):
            raise TypeError("lock_of: it must return a tenure.asyncio.Lock")
        async with lock.acquire(wait=self._wait) as guard:
            for call in self._seal(key, batch):
                if call.order_id in batch.taken:
                    busy = Busy("another call with this order's ID had the lock; submit it again")
                    busy.key = lock.key
                    call.reply.set_result(_Deferred(busy))
                else:
                    batch.taken[call.order_id] = call
            if not batch.taken:
                return {}
            orders = {order_id: call.order for order_id, call in batch.taken.items()}
            results = await self._work(guard, key, orders)
            if not isinstance(results, Mapping):
                raise _arguments.wrong_type("the work's result", "a dict by order ID", results)
            # The work may reuse its mapping for the next batch.
            return {order_id: results[order_id] for order_id in batch.taken if order_id in results}

    def _finish(self, key: K, batch: _Batch[T, R]) -> None:
        error = asyncio.CancelledError() if batch.task.cancelled() else batch.task.exception()
        if error is not None:
            for call in self._seal(key, batch):
                call.turn_away(_own_error(error, _KINDS_FROM_LOCK))
        for order_id, call in batch.taken.items():
            if call.reply.done():
                continue
            if error is not None:
                call.reply.set_exception(_own_error(error, _KINDS_FROM_WORK))
            elif order_id in batch.task.result():
                call.reply.set_result(batch.task.result()[order_id])
            else:
                message = "the work returned no result for this order, which may have been stored"
                call.reply.set_exception(BatchError(f"{message}; return one for each ID"))


@dataclass
class _Deferred:
    """Tells a caller to join the next batch, and what to raise at its deadline."""

    error: Error


@dataclass(eq=False)
class _Call(Generic[T, R]):
    """A caller's place in one batch."""

    order_id: str
    order: T
    reply: asyncio.Future[R | _Deferred]
    last_error: Error | None

    def turn_away(self, error: Error) -> None:
        # Only the first batch can time out before its caller does. If a later one is unavailable,
        # the lock has given up early, and to join again would spin.
        if isinstance(error, Busy) or (isinstance(error, Unavailable) and self.last_error is None):
            self.reply.set_result(_Deferred(error))
        else:
            self.reply.set_exception(error)


class _Batch(Generic[T, R]):
    # While it waits for the lock or holds it, the loop also keeps it alive.
    task: asyncio.Task[dict[str, R]]

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self.loop = loop
        self.callers = 0
        # A set in the order of arrival.
        self.waiting: dict[_Call[T, R], None] = {}
        self.taken: dict[str, _Call[T, R]] = {}

    def add(self, call: _Call[T, R]) -> None:
        self.waiting[call] = None
        self.callers += 1

    def time_out(self, call: _Call[T, R], error: Error) -> None:
        if call in self.waiting and not call.reply.done():
            call.reply.set_exception(error)


def _positive_wait(wait: Seconds) -> float:
    try:
        seconds = _arguments.seconds("wait", wait)
    except Invalid:
        # Its message would allow zero.
        seconds = 0
    if seconds == 0:
        raise Invalid(f"wait: it must be a finite time of more than zero seconds, not {wait}")
    return seconds


def _own_error(cause: BaseException, kinds: tuple[type[Error], ...]) -> Error:
    """A new error for one caller: of the same kind if that is listed, or else a `BatchError`."""
    error: Error
    if not isinstance(cause, Error) or type(cause) not in kinds:
        # Without the cause's text, which may describe another customer's order.
        error = BatchError(
            f"the batch failed with {type(cause).__name__}, and this order may have been stored; "
            "see __cause__, and retry only with the same ID"
        )
    elif isinstance(cause, Lost):
        error = type(cause)(str(cause), cause.reason)
    elif isinstance(cause, Busy):
        error = Busy(*cause.args)
        error.key = cause.key
        error.holder = cause.holder
    else:
        error = type(cause)(*cause.args)
    error.__cause__ = cause
    return error
