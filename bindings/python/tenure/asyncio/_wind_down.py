"""Waits for the guarded calls that outlive successful work."""

import asyncio
from collections.abc import Iterable

from .. import _native

# For how many seconds after the work reads are awaited, and chains may go on. Without a limit, a
# forgotten loop that runs until it is refused would keep the lock forever. A guarded call's own
# time limit is never shorter.
_PATIENCE = 5.0

# How many iterations of the event loop make one turn. A result needs one to leave each task around
# its call, as that of `create_task` or `gather`, and the next call needs one to start in each.
_ITERATIONS = 5


class GuardedCall:
    """A running read or commit that counts as a part of the work."""

    __slots__ = ("is_commit", "loop", "task", "wind_down")

    def __init__(self, *, is_commit: bool) -> None:
        self.is_commit = is_commit
        self.loop = asyncio.get_running_loop()
        self.task = asyncio.current_task(self.loop)
        self.wind_down: WindDown | None = None


class WindDown:
    """The wait between the end of the work and the release.

    It covers the calls that are running, and their chains: a call continues a chain if it begins
    in the turn in which an awaited call returns, as in a task that nobody awaits. A timer's call
    does so only by chance.

    A commit that has begun is awaited until its own timeout. All else gets `_PATIENCE`.
    """

    def __init__(self, running: Iterable[GuardedCall]) -> None:
        self.loop = asyncio.get_running_loop()
        # The first error of a commit that the work cannot have received.
        self.error: Exception | None = None
        self.has_cut_off_commit = False
        self._end: asyncio.Future[None] = self.loop.create_future()
        self._reads: set[GuardedCall] = set()
        self._commits: set[GuardedCall] = set()
        # The stopwatch goes on while a test's frozen clock holds the timer back.
        self._stopwatch = _native.Stopwatch()
        self._timer = self.loop.call_later(_PATIENCE, self._expire)
        self._has_expired = False
        self._has_late_commit = False
        # The tasks whose commit was running at the end of the work.
        self._committers: set[asyncio.Task[object] | None] = set()
        # Whether a call has begun outside any turn, as only a timer's or an event's does.
        self._has_seen_timer = False
        # Counts down two turns from the last return: one in which a chain may go on, and one in
        # which a commit from the end of the first can start.
        self._iterations_left = 0
        # The tasks to which a call has returned since the countdown began.
        self._resumed: set[asyncio.Task[object] | None] = set()
        for call in running:
            self.add(call)
            if call.is_commit:
                self._committers.add(call.task)
        # The end of the work begins chains as a returning call does.
        self._begin_turn()

    async def wait(self) -> None:
        """Returns when the wait is over. Several tasks may call it."""
        await asyncio.shield(self._end)

    def admits(self, *, is_commit: bool) -> bool:
        """Whether a call that begins now continues a chain in time."""
        if self._iterations_left <= _ITERATIONS:
            self._has_seen_timer = True
            return False
        if not self._is_overdue():
            self._has_late_commit |= is_commit
            return True
        # While a long backlog of a timer's commits returns, that timer will hit one of their turns.
        # This must not fail the hold.
        task = asyncio.current_task()
        is_of_chain = not self._has_seen_timer or task in self._resumed
        self.has_cut_off_commit |= is_of_chain and (is_commit or self._has_committed(task))
        return False

    def _has_committed(self, task: asyncio.Task[object] | None) -> bool:
        """Whether this task's chain may have a commit that ran after the end of the work."""
        return self._has_late_commit or task in self._committers

    def add(self, call: GuardedCall) -> None:
        # Another loop may have stopped, and its calls would then never end.
        if call.loop is self.loop:
            call.wind_down = self
            (self._commits if call.is_commit else self._reads).add(call)

    def note_return(self, call: GuardedCall) -> None:
        (self._commits if call.is_commit else self._reads).discard(call)
        # The garbage collector may close a call's coroutine after the end of its loop.
        if not self._end.done() and self.loop.is_running():
            self._resumed.add(asyncio.current_task(self.loop))
            self._begin_turn()

    def _begin_turn(self) -> None:
        if self._iterations_left == 0:
            self.loop.call_soon(self._count_down)
        self._iterations_left = 2 * _ITERATIONS + 1

    def _count_down(self) -> None:
        self._iterations_left -= 1
        if self._iterations_left > 0:
            self.loop.call_soon(self._count_down)
        else:
            self._resumed.clear()
            self._end_if_done()

    def _is_overdue(self) -> bool:
        return self._has_expired or self._stopwatch.elapsed() >= _PATIENCE

    def _expire(self) -> None:
        self._has_expired = True
        if self._iterations_left == 0:
            self._end_if_done()

    def _end_if_done(self) -> None:
        if self._commits or (self._reads and not self._is_overdue()):
            return
        self._timer.cancel()
        self.has_cut_off_commit |= any(self._has_committed(read.task) for read in self._reads)
        self._end.set_result(None)
