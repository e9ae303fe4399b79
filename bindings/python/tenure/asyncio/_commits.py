"""Follows a guard's calls, so that its end reports no success for a commit that nobody awaits."""

import asyncio
import functools
import inspect
from collections.abc import Awaitable, Callable, Coroutine
from types import FunctionType, MethodType
from typing import Any, cast
from weakref import WeakSet

from ._wind_down import GuardedCall, WindDown

type Method = Callable[..., Coroutine[Any, Any, None]]


class Commits:
    """The calls and fences of one guard that the program may not have seen to their end."""

    def __init__(self) -> None:
        self.unawaited_fences = 0
        self._is_working = True
        # Whether the release has begun, while tasks that the work has just created still count.
        self._is_releasing = False
        # The tasks that have read during the work, and so were not just created.
        self._readers: WeakSet[asyncio.Task[Any]] = WeakSet()
        self._wind_down: WindDown | None = None
        self._running: set[GuardedCall] = set()
        # The work's commits are numbered from 1, in the order in which they were called.
        self._last_number = 0
        self._unstarted: dict[int, Coroutine[Any, Any, None]] = {}
        # The commits up to this number were called before one failed during the work. `gather`
        # raises only the first failure, which stands for those of its other commits.
        self._last_excused = 0
        # The tasks in which a commit or a late first read has failed, and the size at which that
        # set is pruned.
        self._failed_tasks: set[asyncio.Task[Any]] = set()
        self._prune_at = 0

    def end_work(self) -> bool:
        """Notes that the work has succeeded. Returns whether `settle` must follow."""
        loop = asyncio._get_running_loop()
        # A forked child has no loop, and the calls are its parent's.
        if loop is None:
            self.forget()
            return False
        if self._are_unsettled():
            self._close()
            return True
        # A task that the work has just created takes its first step during the release. Count its
        # call, so that `settle_late_tasks` can report the refusal.
        if self._is_working:
            self._is_releasing = True
            loop.call_soon(self._close)
        return False

    def _are_unsettled(self) -> bool:
        if self._running or self._wind_down or self.unawaited_fences > 0:
            return True
        has_unseen_error = any(map(_has_unseen_error, self._failed_tasks))
        return has_unseen_error or any(map(_is_unstarted, self._unstarted.values()))

    def track(self, send: Callable[[], Awaitable[None]]) -> Coroutine[Any, Any, None]:
        """Returns a coroutine that runs the commit, and remembers it until it starts."""
        number = self._admit_commit()

        async def commit() -> None:
            if number is not None:
                self._unstarted.pop(number, None)
            await self._run(number, send())

        coroutine = commit()
        if number is not None:
            self._unstarted[number] = coroutine
        return coroutine

    async def run(self, sending: Awaitable[None]) -> None:
        """Awaits a commit. Its cancellation is no failure, since the program has asked for it."""
        await self._run(self._admit_commit(), sending)

    async def read[T](self, reading: Awaitable[T]) -> T:
        """Awaits a read, which may lead to a commit.

        Its failure is left to its caller, unless that is a task which starts during the release.
        """
        if not self._admits(is_commit=False):
            return await reading
        call = self._begin(is_commit=False)
        has_started_late = self._is_releasing and call.task not in self._readers
        if call.task:
            self._readers.add(call.task)
        try:
            return await reading
        except Exception:
            if has_started_late:
                self._note_failed_task()
            raise
        finally:
            self._end(call)

    def _admits(self, *, is_commit: bool) -> bool:
        """Whether a call that begins now is a part of the work."""
        if self._is_working:
            return True
        wind_down = self._wind_down
        # The loop is `None` in a thread that makes a commit for `run_coroutine_threadsafe`.
        if wind_down is None or wind_down.loop is not asyncio._get_running_loop():
            return False
        return wind_down.admits(is_commit=is_commit)

    def _admit_commit(self) -> int | None:
        """Returns the number of a commit that begins now, unless it is no part of the work."""
        if not self._admits(is_commit=True):
            return None
        number = self._last_number = self._last_number + 1
        return number

    async def _run(self, number: int | None, sending: Awaitable[None]) -> None:
        if number is None:
            await sending
            return
        call = self._begin(is_commit=True)
        try:
            await sending
        except Exception as error:
            if call.wind_down is None:
                self._last_excused = self._last_number
            elif number > self._last_excused and call.wind_down.error is None:
                call.wind_down.error = error
            self._note_failed_task()
            raise
        finally:
            self._end(call)

    def _begin(self, *, is_commit: bool) -> GuardedCall:
        call = GuardedCall(is_commit=is_commit)
        self._running.add(call)
        if self._wind_down:
            self._wind_down.add(call)
        return call

    def _end(self, call: GuardedCall) -> None:
        self._running.discard(call)
        if call.wind_down:
            call.wind_down.note_return(call)

    def _note_failed_task(self) -> None:
        # Prune only when the set has doubled, or many failures would take quadratic time.
        if len(self._failed_tasks) >= self._prune_at:
            self._failed_tasks = {
                task for task in self._failed_tasks if not task.done() or _has_unseen_error(task)
            }
            self._prune_at = 2 * len(self._failed_tasks)
        if task := asyncio.current_task():
            self._failed_tasks.add(task)

    def _close(self) -> None:
        """Lets later calls report only to their callers, unless they continue a chain."""
        self._is_working = False

    async def settle(self) -> None:
        """Waits for the work's calls, as `WindDown` describes.

        Raises the first failure of a commit that the program has not seen.
        """
        wind_down = self._wind_down
        if wind_down is None or wind_down.loop is not asyncio.get_running_loop():
            wind_down = self._wind_down = WindDown(self._running.copy())
        try:
            await wind_down.wait()
            self._raise_unseen()
            if wind_down.error is not None:
                raise wind_down.error
            if wind_down.has_cut_off_commit:
                raise RuntimeError(
                    "commits keep coming 5 s after the end of the work, so some may be missing; "
                    "await them in the work, or cancel their task there"
                )
            if any(map(_is_unstarted, self._unstarted.values())):
                raise RuntimeError("guard.data.commit() was never awaited, so it stored nothing")
            if self.unawaited_fences > 0:
                raise RuntimeError(
                    "guard.fence() was never awaited, so its transaction was not fenced"
                )
        finally:
            self._wind_down = None
            self._running.clear()
            self.forget()

    async def settle_late_tasks(self) -> None:
        """Raises the unseen refusal of a task that has started during the release."""
        if not self._is_releasing:
            return
        # A quick release does not yield, so such a task may not have started yet.
        if self._is_working:
            await asyncio.sleep(0)
        # The refusal may arrive after the answer to the release.
        if self._running:
            await WindDown(self._running.copy()).wait()
        self._raise_unseen()

    def _raise_unseen(self) -> None:
        """Raises the error of a task whose call has failed, if nobody has retrieved it."""
        tasks, self._failed_tasks = self._failed_tasks, set()
        errors = [task.exception() for task in tasks if _has_unseen_error(task)]
        if errors and errors[0]:
            raise errors[0]

    def forget(self) -> None:
        """Ends the work, and forgets what is left to report, with all references to the guard."""
        self._close()
        self._unstarted.clear()
        self._failed_tasks.clear()
        self.unawaited_fences = 0


def _is_unstarted(coroutine: Coroutine[Any, Any, None]) -> bool:
    """False also for a coroutine that was closed, or whose task was cancelled before it began."""
    return inspect.getcoroutinestate(coroutine) == inspect.CORO_CREATED


def _has_unseen_error(task: asyncio.Task[Any]) -> bool:
    # asyncio has no public way to ask this. The flag decides whether it logs "Task exception was
    # never retrieved".
    return bool(getattr(task, "_log_traceback", False))


class _Tracked:
    """A method that passes for its ``async def``, but that notes each call at once.

    A real ``async def`` runs nothing until it is awaited, and mocks would replace a plain ``def``
    with something that cannot be awaited.
    """

    def __init__(self, method: Method) -> None:
        self._method = method
        functools.update_wrapper(self, method)

    @property  # type: ignore[misc]
    def __class__(self) -> type:
        return FunctionType

    def __getattr__(self, name: str) -> Any:
        return getattr(self._method, name)

    def __get__(self, data: object, owner: type | None = None) -> object:
        return self if data is None else MethodType(self, data)

    def __call__(self, data: Any, /, *args: object) -> Coroutine[Any, Any, None]:
        commits: Commits = data._guard._commits
        return commits.track(functools.partial(self._method, data, *args))


def tracked[M: Method](method: M) -> M:
    """Decorates the method of ``guard.data`` that commits."""
    return cast(M, _Tracked(method))
