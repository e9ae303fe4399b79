"""How the engine wakes Python without taking the GIL: it writes a byte to a socket."""

from __future__ import annotations

import os
import socket
import weakref

from . import _native

_all: weakref.WeakSet[Bell] = weakref.WeakSet()


class Bell:
    """A socket that becomes readable when a call should be polled again."""

    def __init__(self) -> None:
        self.socket, writer = socket.socketpair()
        # Whatever socket.setdefaulttimeout says.
        self.socket.settimeout(None)
        writer.setblocking(False)
        self.native = _native.Bell(writer.detach())
        self.is_inherited = False
        _all.add(self)

    def move_to_this_thread(self) -> None:
        """Lets another thread than the creator wait: gevent ties a socket to its thread."""
        if not self.is_inherited:
            self.socket = socket.socket(fileno=self.socket.detach())
            self.socket.settimeout(None)

    def __del__(self) -> None:
        # There is none if the process had no descriptor left.
        if reader := getattr(self, "socket", None):
            reader.close()


def _close_inherited() -> None:
    """Keeps a forked child from reading the bytes that its parent waits for."""
    for bell in list(_all):
        bell.is_inherited = True
        bell.socket.close()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_close_inherited)
