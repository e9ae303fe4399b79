"""A distributed lock for Redis and Valkey that is renewed while the interpreter is blocked.

This is the API for threads and greenlets; `tenure.asyncio` has the same for asyncio::

    client = tenure.Client("redis://127.0.0.1:6379")
    with client.lock("order:7", max_hold=60).acquire(wait=5) as guard:
        ship(guard.fencing_token)

Events go to the logger ``tenure``.
"""

from ._arguments import Options
from ._client import Client, current_guard
from ._errors import Busy, Closed, Error, Invalid, Lost, Unavailable
from ._guards import Guard, Run, SetGuard
from ._locks import Election, Lock, LockSet, RwLock, Semaphore
from ._native import VERSION
from ._period import Period, PeriodOptions
from ._records import Inspection, Leader, PastRun, PermitHolder, Server, Skipped, Waiter

__version__ = VERSION

__all__ = [
    "Busy",
    "Client",
    "Closed",
    "Election",
    "Error",
    "Guard",
    "Inspection",
    "Invalid",
    "Leader",
    "Lock",
    "LockSet",
    "Lost",
    "Options",
    "PastRun",
    "Period",
    "PeriodOptions",
    "PermitHolder",
    "Run",
    "RwLock",
    "Semaphore",
    "Server",
    "SetGuard",
    "Skipped",
    "Unavailable",
    "Waiter",
    "current_guard",
]
