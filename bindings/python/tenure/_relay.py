"""Lets any number of threads or greenlets wait on one socket pair (two descriptors)."""

import _thread
import importlib
import socket
from typing import cast

from ._bell import Bell


def new_gate() -> _thread.LockType:
    """Returns a lock for one thread or greenlet to wait on, until another releases it."""
    # gevent may not have patched threads, and a thread's lock would block its event loop.
    if _has_gevent_sockets():
        return cast(_thread.LockType, importlib.import_module("gevent.lock").Semaphore())
    return _thread.allocate_lock()


def _has_gevent_sockets() -> bool:
    return socket.socket.__module__.startswith("gevent")


class Relay:
    """A thread or greenlet that reads a shared `Bell`, and wakes the caller of each ready call.

    Each caller waits on a lock of its own, its gate.
    """

    def __init__(self) -> None:
        self.bell = Bell()
        self.is_open = True
        self._gates: dict[int, _thread.LockType] = {}
        if _has_gevent_sockets():
            importlib.import_module("gevent").spawn(self._run)
        else:
            _thread.start_new_thread(self._run, ())

    def listen(self, number: int) -> _thread.LockType:
        """Returns a held lock, which is released when the call with this ID should be polled."""
        gate = new_gate()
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
