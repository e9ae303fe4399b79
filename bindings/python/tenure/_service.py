"""Python threads that log events and fetch credentials, since engines never call Python."""

import _thread
import sys
import threading
from collections.abc import Callable

from . import _native
from ._bell import Bell


def start(service: _native.Service, name: str, work: Callable[[], None]) -> None:
    """Calls ``work`` in a new thread whenever the service has work, until its engines end."""
    try:
        bell = Bell()
        service.assign(bell.native)
        start_thread(name, _run, service, bell, work)
    except BaseException as error:
        # Let the client's next call try to start the thread again.
        service.assign(None)
        # Python raises RuntimeError if no thread can start, as during the exit.
        if not isinstance(error, RuntimeError):
            raise


def start_thread(name: str, run: Callable[..., None], *arguments: object) -> None:
    """Starts a thread that does not delay the exit. Raises `RuntimeError` if it cannot."""
    # Python refuses a real thread by itself, but gevent does not refuse a greenlet.
    if sys.is_finalizing():
        raise RuntimeError("no thread can start while the interpreter ends")
    if _thread.start_new_thread.__module__ == "_thread":
        threading.Thread(target=run, name=name, args=arguments, daemon=True).start()
    else:
        # Under gevent, avoid threading.Thread: it would survive a fork, and print an error when it
        # ends.
        _thread.start_new_thread(run, arguments)


def _run(service: _native.Service, bell: Bell, work: Callable[[], None]) -> None:
    try:
        bell.move_to_this_thread()
        while service.is_assigned_to(bell.native) and bell.socket.recv(64):
            work()
        # Run once more after the service has ended, since its last events may have arrived while
        # `work` ran.
        if not bell.is_inherited:
            work()
    except OSError:
        # Ignore the error in a forked child: a greenlet survives the fork, and finds that the child
        # has closed the inherited socket.
        if not bell.is_inherited:
            raise
