"""Waits for a call in an event loop, which polls the call itself."""

from __future__ import annotations

import asyncio
import functools
import itertools
import weakref
from collections.abc import Callable
from typing import TypeVar

from .. import _log, _native
from .._bell import Bell

T = TypeVar("T")

numbers = itertools.count()

_bells: weakref.WeakKeyDictionary[asyncio.AbstractEventLoop, LoopBell] = weakref.WeakKeyDictionary()


class LoopBell(Bell):
    """The one bell of a loop. It does not refer to the loop, and so ends with it."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        super().__init__()
        self.socket.setblocking(False)
        self._listeners: dict[int, Callable[[], None]] = {}
        # Windows' default loop watches no sockets, so a task reads there while anybody listens.
        self._reading: asyncio.Task[None] | None = None
        self._is_watched = True
        try:
            loop.add_reader(self.socket.fileno(), self._read)
        except NotImplementedError:
            self._is_watched = False

    def listen(self, number: int, wake: Callable[[], None]) -> None:
        """Calls ``wake`` when the call with this number should be polled again."""
        self._listeners[number] = wake
        if not self._is_watched and (self._reading is None or self._reading.done()):
            self._reading = asyncio.create_task(self._read_while_needed())

    def forget(self, number: int) -> None:
        self._listeners.pop(number, None)

    def _read(self) -> None:
        try:
            self.socket.recv(4096)
        except BlockingIOError:
            return
        self._wake_listeners()

    async def _read_while_needed(self) -> None:
        try:
            self._wake_listeners()
            while self._listeners:
                await asyncio.get_running_loop().sock_recv(self.socket, 4096)
                self._wake_listeners()
        finally:
            self._reading = None

    def _wake_listeners(self) -> None:
        for number in self.native.take_woken():
            if wake := self._listeners.pop(number, None):
                wake()


def bell_of(loop: asyncio.AbstractEventLoop) -> LoopBell:
    bell = _bells.get(loop)
    if bell is None or bell.is_inherited:
        bell = _bells[loop] = LoopBell(loop)
    return bell


async def wait(call: _native.Call[T]) -> T:
    """Returns the call's result. Cancelling the task cancels the call.

    Only this task polls, so no result can arrive after the task has stopped waiting for it.
    """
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
            return answer[0]
        finally:
            bell.forget(number)
    finally:
        call.cancel()


def _resolve(woken: asyncio.Future[None]) -> None:
    if not woken.done():
        woken.set_result(None)
