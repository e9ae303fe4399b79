"""Passes the engine's events on to the logger ``tenure``.

The engine only keeps them in a buffer, since a handler needs the GIL and may block.
"""

import atexit
import functools
import os
import threading

from . import _credentials, _metrics, _native, _service
from ._logger import log, logger


class _Forwarder:
    """Forwards the engines' events in one process to the logger."""

    def __init__(self) -> None:
        self._is_exiting = False
        # Held while events are logged, so that they keep their order and the exit waits for them.
        self._logging = threading.RLock()

    def flush(self) -> None:
        with self._logging:
            for level, text, fields in _native.take_log():
                # Prefix the field names, since `logging` refuses an `extra` key that clashes with
                # an attribute of the log record.
                extra = {f"tenure_{name}": value for name, value in fields.items()}
                log(level, "%s", text, extra=extra)

    def flush_unless_exiting(self) -> None:
        with self._logging:
            if not self._is_exiting:
                self.flush()

    def finish(self) -> None:
        """Logs the last events at exit, and stops the background thread from logging.

        Python aborts if it ends while another thread writes to standard error.
        """
        self._is_exiting = True
        self.flush()


# The forwarder of each process, by process ID, since not every fork runs Python's hooks.
_forwarders: dict[int, _Forwarder] = {}


def _forwarder() -> _Forwarder:
    return _forwarders.setdefault(os.getpid(), _Forwarder())


def follow() -> None:
    """Tells the engine the logger's level, and starts the threads that a new engine needs."""
    _native.set_log_level(logger.getEffectiveLevel())
    if _metrics.current_hook is not None:
        _metrics.start()
    for service in _native.unattended_services():
        provider = service.provider()
        if provider is None:
            _service.start(service, "tenure-log", _forwarder().flush_unless_exiting)
        else:
            answer = functools.partial(_credentials.answer, service, provider)
            _service.start(service, "tenure-credentials", answer)


def flush() -> None:
    _forwarder().flush()


atexit.register(lambda: _forwarder().finish())
