"""The five kinds of failure."""

from __future__ import annotations


class Error(Exception):
    """The base of all errors of tenure."""

    __module__ = "tenure"


class Busy(Error):
    """Another holder had the lock for the whole wait."""

    __module__ = "tenure"


class Unavailable(Error):
    """Too few servers gave a usable answer, so the outcome is unknown."""

    __module__ = "tenure"


class Lost(Error):
    """The lease has ended, so the work may have overlapped that of another holder.

    Attributes:
        reason: ``expired``, ``paused``, ``gone``, ``taken``, ``max_hold``, ``released``
            or ``stopped``.
    """

    __module__ = "tenure"

    def __init__(self, message: str, reason: str = "gone") -> None:
        super().__init__(message)
        self.reason = reason


class Invalid(Error, ValueError):
    """The call cannot succeed with this key, option or address."""

    __module__ = "tenure"


class Closed(Error):
    """The client is closed."""

    __module__ = "tenure"
