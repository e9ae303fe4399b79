"""Serves the orders that wait for a lock in one event loop in batches, with one hold each."""

import asyncio
import contextvars
import weakref
from collections import OrderedDict
from collections.abc import Awaitable, Callable, Hashable, Iterator, Mapping
from dataclasses import dataclass, field

from .. import _arguments
from .._arguments import Seconds
from .._errors import Busy, Closed, Error, Invalid, Lost, Refused, Unavailable
from ._guards import Guard
from ._locks import Lock

# The exception classes that are passed on unchanged to a caller whose order has reached the work.
# Any other class would wrongly tell the caller that its order was not run.
_KINDS_FROM_WORK = (Lost, Refused, Unavailable)
_KINDS_FROM_LOCK = (*_KINDS_FROM_WORK, Busy, Closed, Invalid)

# The two endings of a `BatchError` message: for an order that reached the work, and for one that
# did not.
_PERHAPS_STORED = "this order may have been stored; see __cause__, and retry only with the same ID"
_NOT_RUN = "this order was not run; see __cause__"


class BatchError(Error):
    """A batch has failed, perhaps because of another order.

    This order may have been stored, unless the batch failed before its work began.
    ``__cause__`` is the original error, if there is one. All callers of the batch see that same
    object, so do not change or raise it.
    """

    __module__ = "tenure.asyncio"


class Batcher[K: Hashable, T, R]:
    """Serves many orders with one hold of a lock::

        async def sell_all(guard, sku, orders):     # {ID: order} -> {ID: result}
            ...

        sales = Batcher(lambda sku: client.lock(f"stock:{sku}", max_hold=60), sell_all, wait=5)
        is_sold = await sales.submit(7, order_id, quantity)

    A batch acquires the lock in the ordinary way, and accepts orders until it gets the lock or is
    full. If it then has room, it takes orders from the key's other waiting batches.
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
        # The queue of waiting batches for each loop and key, oldest first. The references are weak,
        # and only a queue's batches keep it alive. So idle keys and closed loops leave nothing
        # here.
        self._queues: weakref.WeakValueDictionary[
            tuple[asyncio.AbstractEventLoop, K], _Queue[T, R]
        ] = weakref.WeakValueDictionary()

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
            Unavailable: Too few servers gave a usable answer. The order may have been stored.
            Lost: The lease has ended. The order may have been stored.
            BatchError: ``work`` has failed or has no result for this ID, and the order may have
                been stored. Or ``lock_of`` has failed, and this call was not run.
            Invalid: The lock has a bad key or option, and this call was not run.
            Closed: The client is closed, and this call was not run.
        """
        _arguments.text("order_id", order_id)
        loop = asyncio.get_running_loop()
        call: _Call[T, R] = _Call(order_id, order, loop.time() + self._wait, loop.create_future())
        self._join(loop, key, call)
        try:
            return await call.reply
        finally:
            call.leave()
            # Break a reference cycle: `call` refers to its error, whose traceback refers to this
            # frame.
            del call

    def _join(self, loop: asyncio.AbstractEventLoop, key: K, call: _Call[T, R]) -> None:
        """Adds the call to the key's last waiting batch, or to a new one if that is full."""
        queue = self._queues.setdefault((loop, key), OrderedDict())
        last = next(reversed(queue), None)
        if last is not None and len(last.waiting) < self._max_size:
            last.add(call)
            return
        batch: _Batch[T, R] = _Batch(loop, queue, loop.time() + self._wait)
        # Add the call before creating the task, since an eager task may be granted the lock at
        # once.
        batch.add(call)
        queue[batch] = None
        batch.task = contextvars.Context().run(loop.create_task, self._run(key, batch))
        # Finish in a done callback. Unlike a `finally` in `_run`, it also runs if the task is
        # cancelled before its first step.
        batch.task.add_done_callback(lambda task: self._finish(key, batch, task))

    def _postpone(self, key: K, call: _Call[T, R], error: Error) -> None:
        """Moves the call to the next batch. At its deadline, the call gets this error."""
        loop = call.batch.loop
        if loop.time() >= call.deadline:
            call.reply.set_exception(error)
            return
        call.leave()
        call.was_unavailable = isinstance(error, Unavailable)
        call.timer = loop.call_at(call.deadline, call.time_out, error)
        self._join(loop, key, call)

    async def _run(self, key: K, batch: _Batch[T, R]) -> dict[str, R]:
        lock = self._lock_of(key)
        # Refuse a lock of the blocking API: acquiring it would block the event loop, and it would
        # never be released.
        if not isinstance(lock, Lock):
            raise TypeError("lock_of: it must return a tenure.asyncio.Lock")
        async with lock.acquire(wait=self._wait) as guard:
            batch.fill(self._max_size)
            self._take(key, batch, lock)
            if not batch.taken:
                return {}
            orders = {order_id: call.order for order_id, call in batch.taken.items()}
            results = await self._work(guard, key, orders)
            if not isinstance(results, Mapping):
                raise _arguments.wrong_type("the work's result", "a dict by order ID", results)
            # Copy the results, since the work may reuse its mapping for the next batch.
            return {order_id: results[order_id] for order_id in batch.taken if order_id in results}

    def _take(self, key: K, batch: _Batch[T, R], lock: Lock) -> None:
        """Takes the first call of each ID for the work, and postpones the others."""
        for call in batch.seal():
            if call.order_id in batch.taken:
                busy = Busy("another call with this order's ID had the lock; submit it again")
                busy.key = lock.key
                self._postpone(key, call, busy)
            else:
                batch.taken[call.order_id] = call

    def _finish(self, key: K, batch: _Batch[T, R], task: asyncio.Task[dict[str, R]]) -> None:
        """Answers or postpones each call of a batch whose task has ended."""
        # Drop the task to avoid a reference cycle, since its error's traceback refers to the batch.
        batch.task = None
        error = asyncio.CancelledError() if task.cancelled() else task.exception()
        if error is not None:
            for call in batch.seal():
                self._turn_away(key, call, _own_error(error, _KINDS_FROM_LOCK, _NOT_RUN))
        for order_id, call in batch.taken.items():
            if call.reply.done():
                continue
            if error is not None:
                call.reply.set_exception(_own_error(error, _KINDS_FROM_WORK, _PERHAPS_STORED))
            elif order_id in task.result():
                call.reply.set_result(task.result()[order_id])
            else:
                message = "the work returned no result for this order, which may have been stored"
                call.reply.set_exception(BatchError(f"{message}; return one for each ID"))
        batch.taken.clear()

    def _turn_away(self, key: K, call: _Call[T, R], error: Error) -> None:
        """Postpones or fails a call whose batch did not get the lock."""
        # The batch may be older than this call, and time out before the call's deadline. So after
        # `Busy` or `Unavailable`, move the call to the next batch. But a second `Unavailable` in a
        # row, from a batch that is not older, means that the lock fails before its wait ends, so
        # retrying would spin.
        would_spin = call.was_unavailable and call.batch.deadline >= call.deadline
        if isinstance(error, Busy) or (isinstance(error, Unavailable) and not would_spin):
            self._postpone(key, call, error)
        else:
            call.reply.set_exception(error)


@dataclass(eq=False)
class _Call[T, R]:
    """One call of `submit`."""

    order_id: str
    order: T
    # The end of the call's wait, on the loop's clock.
    deadline: float
    # The future that the caller awaits. Cancelling the caller marks it as done at once, although
    # the call leaves its batch only when the caller's task next runs.
    reply: asyncio.Future[R]
    # The batch that this call currently belongs to.
    batch: _Batch[T, R] = field(init=False)
    # The timer that fails a postponed call at its deadline. A call has none in its first batch:
    # that batch began no later than the call, so its wait for the lock ends in time. And only that
    # wait can tell whether the lock was busy or unavailable.
    timer: asyncio.TimerHandle | None = None
    # Whether the call's previous batch ended with `Unavailable`.
    was_unavailable: bool = False

    def leave(self) -> None:
        """Stops the call's timer, and takes the call out of its batch."""
        if self.timer is not None:
            self.timer.cancel()
            self.timer = None
        self.batch.remove(self)

    def time_out(self, error: Error) -> None:
        """Fails the call, unless the work has its order."""
        if self in self.batch.waiting and not self.reply.done():
            self.reply.set_exception(error)


class _Batch[T, R]:
    """One acquisition of the lock, and the calls that it serves."""

    def __init__(
        self, loop: asyncio.AbstractEventLoop, queue: _Queue[T, R], deadline: float
    ) -> None:
        self.loop = loop
        # The end of the batch's wait, on the loop's clock.
        self.deadline = deadline
        # The waiting batches of the key, oldest first. This batch is among them until it is sealed.
        self.queue = queue
        # Acquires the lock and runs the work. `None` once it has ended.
        self.task: asyncio.Task[dict[str, R]] | None = None
        # How many calls still want an answer, in `waiting` and `taken` together.
        self.callers = 0
        # The calls that wait for the lock, as a set in the order of arrival.
        self.waiting: dict[_Call[T, R], None] = {}
        self.taken: dict[str, _Call[T, R]] = {}

    def add(self, call: _Call[T, R]) -> None:
        call.batch = self
        self.waiting[call] = None
        self.callers += 1

    def remove(self, call: _Call[T, R]) -> None:
        self.waiting.pop(call, None)
        self.callers -= 1
        # Cancel a batch that all its callers have left. Otherwise an overloaded lock would serve
        # only such batches.
        if self.callers == 0 and self.task is not None and not self.loop.is_closed():
            self.seal()
            self.task.cancel()

    def fill(self, max_size: int) -> None:
        """Moves calls with new IDs here from other batches, until there are `max_size` IDs."""
        # A cancelled batch has left the queue. It must take no calls, since they would fail with
        # it.
        if self not in self.queue:
            return
        ids = {call.order_id for call in self._live_calls()}
        for call in self._calls_of_other_batches():
            if len(ids) == max_size:
                return
            if call.order_id not in ids:
                ids.add(call.order_id)
                call.leave()
                self.add(call)

    def seal(self) -> list[_Call[T, R]]:
        """Closes the batch to new orders, and removes and returns the calls that still wait."""
        self.queue.pop(self, None)
        calls = self._live_calls()
        self.waiting.clear()
        return calls

    def _live_calls(self) -> list[_Call[T, R]]:
        """The waiting calls that are neither cancelled nor timed out."""
        return [call for call in self.waiting if not call.reply.done()]

    def _calls_of_other_batches(self) -> Iterator[_Call[T, R]]:
        """Yields the calls of the later batches and then of the earlier ones, nearest first.

        The earlier batches come last, since their callers may run out of time during the work.
        """
        batches = list(self.queue)
        position = batches.index(self)
        earlier = batches[:position]
        later = batches[position + 1 :]
        for batch in [*later, *reversed(earlier)]:
            yield from batch._live_calls()


# The waiting batches of one key, as an ordered set. Removal must be cheap, since thousands of
# batches may leave at once, in any order.
type _Queue[T, R] = OrderedDict[_Batch[T, R], None]


def _positive_wait(wait: Seconds) -> float:
    try:
        seconds = _arguments.seconds("wait", wait)
    except Invalid:
        # Raise the error below instead, since the caught error's message says that zero is allowed.
        seconds = 0
    if seconds == 0:
        raise Invalid(f"wait: it must be a finite time of more than zero seconds, not {wait}")
    return seconds


def _own_error(cause: BaseException, kinds: tuple[type[Error], ...], outcome: str) -> Error:
    """Returns a new error for one caller.

    It has the class of ``cause`` if that is in ``kinds``, and is a `BatchError` otherwise.
    """
    error: Error
    if not isinstance(cause, Error) or type(cause) not in kinds:
        # Leave out the cause's text, which may describe another customer's order.
        error = BatchError(f"the batch failed with {type(cause).__name__}, and {outcome}")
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
