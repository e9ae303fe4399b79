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


class _Forwarder:
    """Takes the events of one process."""

    def __init__(self) -> None:
        # Of two threads that race to start it, setdefault lets one win.
        self.started: dict[str, Bell] = {}
        self._is_exiting = False
        # Held while events are logged, so that they keep their order and the exit waits for them.
        self._logging = threading.RLock()

    def start(self) -> None:
        bell = Bell()
        if self.started.setdefault("bell", bell) is not bell:
            return
        _native.set_log_bell(bell.native)
        try:
            # Under gevent, a threading.Thread survives a fork, and prints an error when it ends.
            _thread.start_new_thread(self._run, (bell,))
        except RuntimeError:
            # No thread can start, as during the exit. The next call tries again.
            self.started.clear()

    def flush(self) -> None:
        with self._logging:
            for level, text in _native.take_log():
                try:
                    logger.log(level, "%s", text)
                except Exception:
                    # A faulty handler or filter must not end the thread, or fail `close`.
                    traceback.print_exc()

    def finish(self) -> None:
        """Python aborts if it ends while another thread writes to standard error."""
        self._is_exiting = True
        self.flush()

    def _run(self, bell: Bell) -> None:
        threading.current_thread().name = "tenure-log"
        try:
            bell.move_to_this_thread()
            while bell.socket.recv(64):
                with self._logging:
                    if not self._is_exiting:
                        self.flush()
        except OSError:
            # A greenlet survives a fork, and finds the socket closed.
            if not bell.is_inherited:
                raise


_forwarder = _Forwarder()


def follow() -> None:
    """Tells the engine the logger's level, and starts the thread that takes its events."""
    _native.set_log_level(logger.getEffectiveLevel())
    if not _forwarder.started:
        _forwarder.start()


def flush() -> None:
    _forwarder.flush()


def _begin_anew() -> None:
    global _forwarder
    _forwarder = _Forwarder()


atexit.register(lambda: _forwarder.finish())
if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_begin_anew)
