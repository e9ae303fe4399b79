"""Waits for a call in an event loop, which polls the call itself."""

import asyncio
import functools
import itertools
import weakref
from collections.abc import Awaitable, Callable

from .. import _log, _native
from .._bell import Bell
from .._wait import unchanged, undo

numbers = itertools.count()

# For each event loop, a function that returns its `LoopBell`. It is usually a weak reference.
_bells: weakref.WeakKeyDictionary[asyncio.AbstractEventLoop, Callable[[], LoopBell | None]]
_bells = weakref.WeakKeyDictionary()


class LoopBell(Bell):
    """The wake-up socket that all calls in one event loop share."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        super().__init__()
        self.socket.setblocking(False)
        self._listeners: dict[int, Callable[[], None]] = {}
        # The task that reads the socket while there are listeners, in a loop without `add_reader`,
        # such as Windows' default one.
        self._reading: asyncio.Task[None] | None = None
        self.is_watched = True
        try:
            loop.add_reader(self.socket.fileno(), self._read)
        except NotImplementedError:
            self.is_watched = False

    def listen(self, number: int, wake: Callable[[], None]) -> None:
        """Calls ``wake`` when the call with this ID should be polled again."""
        self._listeners[number] = wake
        if not self.is_watched and self._reading is None:
            self._start_reading()

    def forget(self, number: int) -> None:
        self._listeners.pop(number, None)
        if self._reading and not self._listeners:
            self._reading.cancel()

    def _read(self) -> None:
        try:
            self.socket.recv(4096)
        except BlockingIOError:
            return
        self._wake_listeners()

    def _start_reading(self) -> None:
        self._reading = asyncio.create_task(self._read_while_needed())
        self._reading.add_done_callback(self._after_reading)

    async def _read_while_needed(self) -> None:
        # Wake the listeners before the first read, since an earlier, cancelled read may have
        # consumed their wake-up byte.
        self._wake_listeners()
        while self._listeners:
            await asyncio.get_running_loop().sock_recv(self.socket, 4096)
            self._wake_listeners()

    def _after_reading(self, reading: asyncio.Task[None]) -> None:
        self._reading = None
        if not reading.cancelled():
            # Re-raise the task's error, if any, so that the loop reports it.
            reading.result()
        # Restart the reading task if calls still wait. At its end, asyncio.run cancels all tasks,
        # including that one, and then waits while the others release their locks.
        if self._listeners:
            self._start_reading()

    def _wake_listeners(self) -> None:
        for number in self.native.take_woken():
            if wake := self._listeners.pop(number, None):
                wake()


def bell_of(loop: asyncio.AbstractEventLoop) -> LoopBell:
    find = _bells.get(loop)
    if find and (known := find()) and not known.is_inherited:
        return known
    bell = LoopBell(loop)
    # If the loop watches the bell, it keeps the bell alive until it is closed, so store only a weak
    # reference. A strong one would keep the closed loop's tasks alive as listeners, and their locks
    # held.
    _bells[loop] = weakref.ref(bell) if bell.is_watched else lambda: bell
    return bell


def wait[T](call: _native.Call[T]) -> Awaitable[T]:
    """Returns the call's result. Cancelling the task cancels the call."""
    return grant(call, unchanged)


async def grant[T, G](call: _native.Call[T], make_guard: Callable[[T], G]) -> G:
    """Like `wait`. An exception before the caller has its guard also releases the lock.

    Only this task polls, so no result can arrive after the task has stopped waiting for it.
    """
    answer = None
    try:
        _log.follow()
        loop = asyncio.get_running_loop()
        bell = bell_of(loop)
        number = next(numbers)
        try:
            while (answer := call.poll(bell.native, number)) is None:
                woken = loop.create_future()
                bell.listen(number, functools.partial(_resolve, woken))
                await woken
        finally:
            bell.forget(number)
        return make_guard(answer[0])
    except BaseException:
        undo(call, answer)
        raise


def _resolve(woken: asyncio.Future[None]) -> None:
    if not woken.done():
        woken.set_result(None)
