"""Follows the commits of a blocking guard, so that its block's end cuts off none in silence."""

import importlib
import os
import sys
import threading
from types import TracebackType
from typing import Self

from . import _native
from ._errors import Error
from ._relay import new_gate
from ._wait import is_cooperative

# How often, in seconds, a wait checks the time limit of a commit over the user's client.
_CHECK_INTERVAL = 0.5


class RunningCommit:
    """A ``with`` block around one commit, for which another thread or greenlet can wait."""

    def __init__(self, running: dict[RunningCommit, None]) -> None:
        self.process = os.getpid()
        self.caller = _current_caller()
        # The request of a commit over the user's client, which may have no timeout of its own.
        self.request: _native.RedisCall | None = None
        self._running = running
        self._error: Exception | None = None
        # Held until the commit has ended.
        self._gate = new_gate()

    def __enter__(self) -> Self:
        self._gate.acquire()
        self._running[self] = None
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        # An interruption, such as the kill of a greenlet, is no failure: the program has asked
        # for it.
        if isinstance(error, Exception):
            self._error = error
        self._gate.release()
        del self._running[self]

    def wait(self, stopwatch: _native.Stopwatch) -> Exception | None:
        """Waits for the commit's end, and returns its error. Its time limit runs on `stopwatch`."""
        while not self._gate.acquire(timeout=_CHECK_INTERVAL):
            if self.request and stopwatch.elapsed() > sum(self.request.time_limits()):
                try:
                    self.request.raise_timeout()
                except Error as timeout:
                    return timeout
        self._gate.release()
        return self._error


class Commits:
    """The commits that threads or greenlets are running under one guard."""

    def __init__(self) -> None:
        # A dict, since it keeps the order.
        self._running: dict[RunningCommit, None] = {}

    def are_running(self) -> bool:
        return bool(self._running)

    def track(self) -> RunningCommit:
        return RunningCommit(self._running)

    def settle(self) -> None:
        """Waits for the commits that are running now, and raises the first one's error, if any.

        Later commits do not count. A thread's next commit looks the same whether it belongs to the
        work, or to a ticker that runs until the release.
        """
        stopwatch = _native.Stopwatch()
        process = os.getpid()
        caller = _current_caller()
        # Two kinds of commit would never end: those of a parent process, and the caller's own,
        # which a signal handler has interrupted.
        errors = [
            commit.wait(stopwatch)
            for commit in self._running.copy()
            if commit.process == process and commit.caller != caller
        ]
        for error in errors:
            if error is not None:
                raise error


def _current_caller() -> object:
    """Identifies the thread or greenlet. gevent may have patched sockets, but not threads."""
    if is_cooperative() and "greenlet" in sys.modules:
        return id(importlib.import_module("greenlet").getcurrent())
    return threading.get_ident()
