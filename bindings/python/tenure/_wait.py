"""Waits for a call in a thread or a greenlet.

It waits in Python's own ``recv``, which Ctrl-C interrupts and gevent replaces.
"""

from __future__ import annotations

import collections
import os
import socket
import threading
import time
from typing import TypeVar

from . import _log, _native
from ._bell import Bell

T = TypeVar("T")

# A socket pair takes longer to create than a lock to acquire.
_idle: collections.deque[tuple[object, Bell]] = collections.deque(maxlen=64)


class TimeIsUp(Exception):
    """The timeout of `wait`. It is no ``TimeoutError``, which a signal handler may raise too."""


def wait(call: _native.Call[T], timeout: float | None = None) -> T:
    """Returns the call's result. Any exception, such as `TimeIsUp`, cancels the call."""
    try:
        _log.follow()
        user = _kind_of_user()
        bell = _take_bell(user)
        end = None if timeout is None else time.monotonic() + timeout
        try:
            while (answer := call.poll(bell.native)) is None:
                _sleep(bell, end)
            return answer[0]
        finally:
            if not bell.is_inherited:
                _idle.append((user, bell))
    finally:
        call.cancel()


def _sleep(bell: Bell, end: float | None) -> None:
    try:
        if end is None:
            bell.socket.recv(64)
            return
        bell.socket.settimeout(min(max(end - time.monotonic(), _MIN_TIMEOUT), _MAX_TIMEOUT))
        try:
            bell.socket.recv(64)
        finally:
            bell.socket.settimeout(None)
    except TimeoutError as error:
        # These are the words of the socket, with and without gevent.
        if end is None or error.args != ("timed out",):
            raise
        if time.monotonic() >= end:
            raise TimeIsUp from None
    except OSError:
        # A greenlet survives a fork. Its next poll says that the call is not its own.
        if not bell.is_inherited:
            raise


def _kind_of_user() -> object:
    """Callers of one kind can use each other's bells: gevent ties a socket to its thread."""
    if socket.socket.__module__ == "socket":
        return None
    return threading.get_native_id()


def _take_bell(user: object) -> Bell:
    try:
        while True:
            last_user, bell = _idle.pop()
            if last_user == user:
                return bell
    except IndexError:
        return Bell()


# With a timeout of zero, a socket raises another exception.
_MIN_TIMEOUT = 1e-6

# Some systems refuse much longer ones.
_MAX_TIMEOUT = 86_400.0

# At once, since a daemon closes all its descriptors, and then uses their numbers for other files.
if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_idle.clear)
