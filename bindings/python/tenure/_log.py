"""Passes the engine's events on to the logger ``tenure``.

The engine only keeps them in a buffer, since a handler needs the GIL and may block.
"""

from __future__ import annotations

import _thread
import atexit
import logging
import os
import threading
import traceback

from . import _native
from ._bell import Bell

logger = logging.getLogger("tenure")

# Holds the bell of this process. Of two threads that race, setdefault lets one win.
_started: dict[str, Bell] = {}


def follow() -> None:
    """Tells the engine the logger's level, and starts the thread that takes its events."""
    _native.set_log_level(logger.getEffectiveLevel())
    if _started:
        return
    bell = Bell()
    if _started.setdefault("bell", bell) is not bell:
        return
    _native.set_log_bell(bell.native)
    try:
        # Under gevent, a threading.Thread survives a fork, and then prints an error when it ends.
        _thread.start_new_thread(_forward, (bell,))
    except RuntimeError:
        # No thread can start, as during the exit. The next call tries again.
        _started.clear()


def flush() -> None:
    for level, text in _native.take_log():
        try:
            logger.log(level, "%s", text)
        except Exception:
            # A faulty handler or filter must not end the thread, or fail `close`.
            traceback.print_exc()


def _forward(bell: Bell) -> None:
    threading.current_thread().name = "tenure-log"
    try:
        bell.move_to_this_thread()
        while bell.socket.recv(64):
            flush()
    except OSError:
        # A greenlet survives a fork, and finds the socket closed.
        if not bell.is_inherited:
            raise


atexit.register(flush)
if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_started.clear)
