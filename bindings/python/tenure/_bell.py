"""How the engine wakes Python without taking the GIL: it writes a byte to a socket."""

import errno
import os
import socket
import weakref

from . import _native
from ._errors import Unavailable

_all: weakref.WeakSet[Bell] = weakref.WeakSet()


class Bell:
    """A socket that becomes readable when a call should be polled again."""

    def __init__(self) -> None:
        try:
            self.socket, writer = socket.socketpair()
        except OSError as error:
            if error.errno not in (errno.EMFILE, errno.ENFILE):
                raise
            message = "no file descriptor is left to wait for an answer; raise `ulimit -n`"
            raise Unavailable(message) from error
        # Make the socket blocking, whatever socket.setdefaulttimeout says.
        self.socket.settimeout(None)
        writer.setblocking(False)
        self.native = _native.Bell(writer.detach())
        self._process = os.getpid()
        _all.add(self)

    @property
    def is_inherited(self) -> bool:
        """Whether a parent process created this bell. Fork hooks cannot tell: uWSGI skips them."""
        return self._process != os.getpid()

    def sleep(self, timeout: float | None) -> None:
        """Returns when the bell has rung, or after the timeout."""
        try:
            if self.socket.gettimeout() != timeout:
                self.socket.settimeout(timeout)
            self.socket.recv(4096)
        except TimeoutError as error:
            # Swallow only the socket's own timeout, which has this text with and without gevent. A
            # signal handler may raise TimeoutError too.
            if timeout is None or error.args != ("timed out",):
                raise
        except OSError:
            # Ignore the error in a forked child: a waiting greenlet survives the fork, and finds
            # that the child has closed the inherited socket.
            if not self.is_inherited:
                raise

    def move_to_this_thread(self) -> None:
        """Lets another thread than the creator wait: gevent ties a socket to its thread.

        A plain socket is left alone, since moving it would release the GIL. If this thread were
        waiting for the GIL during a fork that skips Python's hooks, the child would hang.
        """
        if type(self.socket).__module__ != "socket" and not self.is_inherited:
            self.socket = socket.socket(fileno=self.socket.detach())
            self.socket.settimeout(None)

    def __del__(self) -> None:
        # The attribute is missing if `__init__` found no free file descriptor.
        if reader := getattr(self, "socket", None):
            reader.close()


def _close_inherited() -> None:
    """Keeps a forked child from reading the bytes that its parent waits for."""
    for bell in list(_all):
        bell.socket.close()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_close_inherited)
