"""Follows a guard's commits, so that its end reports no success for one that nobody has awaited."""

import asyncio
import functools
import inspect
from collections.abc import Awaitable, Callable, Coroutine
from types import FunctionType, MethodType
from typing import Any, cast

type Method = Callable[..., Coroutine[Any, Any, None]]

# How many commits in a row the end of a hold waits for. Without a limit, a forgotten loop that
# commits until it is refused would keep the lock forever.
_MAX_ROUNDS = 1_000

# How many iterations of the event loop a commit gets to start, and its failure to arrive. Each
# task around it, as that of `create_task`, `gather` or `wait_for`, needs one.
_TURNS = 5


class Commits:
    """The commits and fences of one guard that the program may not have seen to their end."""

    def __init__(self) -> None:
        self.unawaited_fences = 0
        self._unstarted: dict[object, Coroutine[Any, Any, None]] = {}
        # A future for each running commit, by its name. It is done once that has ended.
        self._running: dict[object, asyncio.Future[None]] = {}
        # The names of the commits beside which another one has failed. `gather` raises only the
        # first failure, which stands for those of its other commits, even of unstarted ones.
        self._excused: set[object] = set()
        # For each waiting call of `settle`, the errors of the commits that have failed meanwhile.
        self._errors: dict[object, list[Exception]] = {}
        # The tasks in which a commit has failed.
        self._failed_tasks: set[asyncio.Task[Any]] = set()

    def are_unsettled(self) -> bool:
        """Whether `settle` has anything to wait for or to report."""
        has_unseen_error = any(map(_has_unseen_error, self._failed_tasks))
        is_unstarted = any(map(_is_unstarted, self._unstarted.values()))
        return bool(self._running or has_unseen_error or is_unstarted or self.unawaited_fences > 0)

    def track(self, send: Callable[[], Awaitable[None]]) -> Coroutine[Any, Any, None]:
        """Returns a coroutine that runs the commit, and remembers it until it starts."""
        name = object()

        async def commit() -> None:
            self._unstarted.pop(name, None)
            await self._run(name, send())

        coroutine = self._unstarted[name] = commit()
        return coroutine

    async def run(self, sending: Awaitable[None]) -> None:
        """Awaits a commit. Its cancellation is no failure, since the program has asked for it."""
        await self._run(object(), sending)

    async def _run(self, name: object, sending: Awaitable[None]) -> None:
        ended = self._running[name] = asyncio.get_running_loop().create_future()
        try:
            await sending
        except Exception as error:
            if not self._errors:
                self._excused.update(self._running, self._unstarted)
            elif name not in self._excused:
                for errors in self._errors.values():
                    errors.append(error)
            self._note_failed_task()
            raise
        finally:
            del self._running[name]
            self._excused.discard(name)
            ended.set_result(None)

    def _note_failed_task(self) -> None:
        self._failed_tasks = {
            task for task in self._failed_tasks if not task.done() or _has_unseen_error(task)
        }
        if task := asyncio.current_task():
            self._failed_tasks.add(task)

    async def settle(self) -> None:
        """Waits for the running commits, and for those that their tasks then begin.

        Each ends by its own timeout. Raises the first failure that the program has not seen.
        """
        name = object()
        errors = self._errors[name] = []
        try:
            have_ended = await self._wait_for_running()
            self.raise_unseen()
            if errors:
                raise errors[0]
            if not have_ended:
                raise RuntimeError("commits keep coming after the end of the work; await them")
            if any(map(_is_unstarted, self._unstarted.values())):
                raise RuntimeError("guard.data.commit() was never awaited, so it stored nothing")
            if self.unawaited_fences > 0:
                raise RuntimeError(
                    "guard.fence() was never awaited, so its transaction was not fenced"
                )
        finally:
            del self._errors[name]
            self.forget()

    async def _wait_for_running(self) -> bool:
        """Returns whether the commits have come to an end."""
        loop = asyncio.get_running_loop()
        for _ in range(_MAX_ROUNDS):
            for _ in range(_TURNS):
                # Another loop may have stopped, and its commits would then never end.
                ends = list(self._running.values())
                running = {ended for ended in ends if ended.get_loop() is loop}
                if running:
                    break
                await asyncio.sleep(0)
            if not running:
                return True
            await asyncio.wait(running)
        return False

    def raise_unseen(self) -> None:
        """Raises the error of a task whose commit has failed, if nobody has retrieved it."""
        tasks, self._failed_tasks = self._failed_tasks, set()
        errors = [task.exception() for task in tasks if _has_unseen_error(task)]
        if errors and errors[0]:
            raise errors[0]

    def forget(self) -> None:
        """Forgets what is left to report, and with it all references to the guard."""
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
