"""Lets any number of threads or greenlets wait on one socket pair (two descriptors)."""

import _thread
import importlib
import socket
from collections.abc import Callable

from ._bell import Bell


class Relay:
    """A thread or greenlet that reads a shared `Bell`, and wakes the caller of each ready call.

    Each caller waits on a lock of its own, its gate.
    """

    def __init__(self) -> None:
        self.bell = Bell()
        self.is_open = True
        self._gates: dict[int, _thread.LockType] = {}
        self._new_gate: Callable[[], _thread.LockType]
        # If gevent has patched sockets, use its semaphores and greenlets. It may not have patched
        # threads, and a thread's lock would block gevent's event loop.
        if socket.socket.__module__.startswith("gevent"):
            self._new_gate = importlib.import_module("gevent.lock").Semaphore
            importlib.import_module("gevent").spawn(self._run)
        else:
            self._new_gate = _thread.allocate_lock
            _thread.start_new_thread(self._run, ())

    def listen(self, number: int) -> _thread.LockType:
        """Returns a held lock, which is released when the call with this ID should be polled."""
        gate = self._new_gate()
        gate.acquire()
        self._gates[number] = gate
        # If the relay has stopped, wake the new gate here. There is no race: `_run` clears
        # `is_open` before it wakes all gates, so either `_run` or this check wakes the gate.
        if not self.is_open:
            self._wake(number)
        return gate

    def forget(self, number: int) -> None:
        self._gates.pop(number, None)

    def _wake(self, number: int) -> None:
        if gate := self._gates.pop(number, None):
            gate.release()

    def _run(self) -> None:
        try:
            while True:
                self.bell.sleep(_IDLE_TIMEOUT)
                if self.bell.is_inherited:
                    return
                woken = self.bell.native.take_woken()
                if not woken and not self._gates:
                    return
                for number in woken:
                    self._wake(number)
        finally:
            self.is_open = False
            for number in self._gates.copy():
                self._wake(number)


_IDLE_TIMEOUT = 1.0
