"""Cancels a block when its lease is lost."""

import asyncio
from collections.abc import Awaitable

from .. import _native
from .._errors import Lost
from ._wait import bell_of, numbers

# How many seconds a pending guarded call may postpone the task's cancellation after a loss. The
# limit is needed since the call's server may never answer.
_PATIENCE = 1.0


class LossWatch:
    """Watches a lease for the current task, by callbacks of its loop.

    The engine reports most losses. But when a frozen process resumes, the loop may run before the
    engine does. So a timer of the loop is also set to the end of the lease. The loop runs that
    timer before the task can take its next step.
    """

    def __init__(self, held: _native.Held) -> None:
        task = asyncio.current_task()
        if task is None:
            raise RuntimeError("a guard must be entered inside a task")
        self.loss: Lost | None = None
        self._held = held
        self._task = task
        self._earlier_cancellations = task.cancelling()
        self._bell = bell_of(task.get_loop())
        self._number = next(numbers)
        self._timer: asyncio.TimerHandle | None = None
        self._postpones = False
        self._postponed: Lost | None = None
        self._call = held.lost()
        # If the lease is already lost, this raises `Lost`, so the block never begins.
        self._listen()

    def stop(self) -> bool:
        """Stops watching. Returns whether only the loss has cancelled the task."""
        self._bell.forget(self._number)
        self._call.cancel()
        if self._timer:
            self._timer.cancel()
        if self.loss is None:
            return False
        return self._task.uncancel() <= self._earlier_cancellations

    async def postpone_for[T](self, call: Awaitable[T]) -> T:
        """Awaits a call that is harmless after a loss, and postpones the loss's cancellation.

        If the lease is lost meanwhile, the task is cancelled when the call ends, or after a grace
        period.
        """
        if asyncio.current_task() is not self._task:
            return await call
        self._postpones = True
        try:
            result = await call
        finally:
            self._postpones = False
            loss, self._postponed = self._postponed, None
            if loss and not self.loss:
                # Schedule the cancellation instead of cancelling at once, since the call's error
                # may end the block without another `await`.
                self._cancel_after(0, loss)
        if loss and not self.loss:
            # The call succeeded, but the lease is lost. Cancel now, and yield so that the
            # cancellation arrives before the caller continues.
            self._cancel(loss)
            await asyncio.sleep(0)
        return result

    def _check(self) -> None:
        if self._timer:
            self._timer.cancel()
        # The caller has released the lock inside the block.
        if not self._held.is_open():
            return
        # The task has ended, so stop watching. Otherwise our callbacks would keep the task alive,
        # and through its error the guard.
        if self._task.done():
            self.stop()
            return
        try:
            self._listen()
        except Lost as loss:
            self._bell.forget(self._number)
            if self._postpones:
                self._postponed = loss.with_traceback(None)
                self._cancel_after(_PATIENCE, self._postponed)
            else:
                self._cancel(loss.with_traceback(None))

    def _cancel_after(self, delay: float, loss: Lost) -> None:
        if self._timer:
            self._timer.cancel()
        self._timer = self._task.get_loop().call_later(delay, self._cancel, loss)

    def _cancel(self, loss: Lost) -> None:
        if self._timer:
            self._timer.cancel()
        self.loss = loss
        self._task.cancel()

    def _listen(self) -> None:
        self._held.ensure_held()
        self._call.poll(self._bell.native, self._number)
        self._bell.listen(self._number, self._check)
        self._timer = self._task.get_loop().call_later(self._held.valid_for() or 0, self._check)
