"""Waits for a call in a thread or a greenlet.

It waits in Python's own ``recv``, which Ctrl-C interrupts and gevent replaces.
"""

import collections
import itertools
import os
import socket
import threading
import weakref
from collections.abc import Callable

from . import _log, _native
from ._bell import Bell
from ._relay import Relay

# The maximum number of waiters with their own `Bell` (a wake-up socket pair). That is the fastest
# way to wake a waiter, but takes two file descriptors, so further waiters share a `Relay`.
_MAX_OWN_BELLS = 32

# The longest single wait, in seconds. Some systems refuse much longer timeouts.
_MAX_TIMEOUT = 86_400.0

_numbers = itertools.count()


class TimeIsUp(Exception):
    """Raised when `wait` times out. Not a ``TimeoutError``, which a signal handler may raise."""


class _Bells:
    """The wake-up sockets (bells) and relays of one process's waiters."""

    def __init__(self) -> None:
        # The calls that have a bell of their own.
        self.owners: set[int] = set()
        # Unused bells, kept for reuse: creating a socket pair takes longer than acquiring a lock.
        self.idle: collections.deque[tuple[object, Bell]] = collections.deque()
        self._relays: weakref.WeakValueDictionary[object, Relay] = weakref.WeakValueDictionary()
        self._starting = threading.RLock()

    def take(self, user: object, number: int) -> Bell | None:
        """A bell for this call alone, unless too many are in use."""
        if len(self.owners) >= _MAX_OWN_BELLS:
            return None
        self.owners.add(number)
        try:
            while True:
                last_user, bell = self.idle.pop()
                if last_user == user:
                    return bell
        except IndexError:
            return Bell()

    def relay(self, user: object) -> Relay:
        with self._starting:
            relay = self._relays.get(user)
            if relay is None or not relay.is_open:
                relay = self._relays[user] = Relay()
            return relay


# The bells of each process, by process ID, since uWSGI forks without running Python's hooks.
_bells: collections.defaultdict[int, _Bells] = collections.defaultdict(_Bells)


def wait[T](call: _native.Call[T], timeout: float | None = None) -> T:
    """Returns the call's result. Any exception, such as `TimeIsUp`, cancels the call."""
    return grant(call, unchanged, timeout)


def grant[T, G](
    call: _native.Call[T], make_guard: Callable[[T], G], timeout: float | None = None
) -> G:
    """Like `wait`. An exception before the caller has its guard also releases the lock."""
    answer = None
    try:
        _log.follow()
        limit = None if timeout is None else (timeout, _native.Stopwatch())
        bells = _bells[os.getpid()]
        user = _kind_of_user()
        number = next(_numbers)
        bell = relay = None
        try:
            if bell := bells.take(user, number):
                while (answer := call.poll(bell.native)) is None:
                    bell.sleep(_time_left(limit))
            while answer is None:
                relay = _bells[os.getpid()].relay(user)
                gate = relay.listen(number)
                if (answer := call.poll(relay.bell.native, number)) is None:
                    gate.acquire(timeout=_time_left(limit) or _MAX_TIMEOUT)
        finally:
            bells.owners.discard(number)
            if bell:
                bells.idle.append((user, bell))
            if relay:
                relay.forget(number)
        return make_guard(answer[0])
    except BaseException:
        undo(call, answer)
        raise


def unchanged[T](result: T) -> T:
    return result


def undo[T](call: _native.Call[T], answer: tuple[object] | None) -> None:
    """Cancels a call, and releases any lock in ``answer``, which a traceback would keep held."""
    call.cancel()
    match answer:
        case [_native.Held() as held] | [{"held": _native.Held() as held}]:
            held.discard()


def _time_left(limit: tuple[float, _native.Stopwatch] | None) -> float | None:
    if limit is None:
        return None
    timeout, stopwatch = limit
    left = timeout - stopwatch.elapsed()
    if left <= 0:
        raise TimeIsUp
    return min(left, _MAX_TIMEOUT)


def _kind_of_user() -> object:
    """Returns a value that is equal for callers that may reuse each other's bells.

    gevent ties a socket to its thread, while any thread can use a plain socket.
    """
    return threading.get_native_id() if is_cooperative() else None


def is_cooperative() -> bool:
    """Whether other greenlets run on a thread while it waits, as under gevent."""
    return socket.socket.__module__ != "socket"


# Drop the inherited bells right after a fork, which closes their sockets. A daemon closes all its
# descriptors and reuses their numbers, so dropping the bells later could close unrelated files.
if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_bells.clear)
