"""The API of `tenure` for asyncio. Options, records and most errors are those of `tenure`::

    client = tenure.asyncio.Client("redis://127.0.0.1:6379")
    async with client.lock("order:7", max_hold=60).acquire(wait=5) as guard:
        await ship(guard.fencing_token)

A loss of the lease cancels the block, which then raises `tenure.Lost`. A cancelled wait leaves
the queue, and a release goes on even if its task is cancelled.
"""

from .. import _eager
from ._batcher import Batcher, BatchError
from ._client import Client, current_guard
from ._guards import Acquiring, Data, Guard, Run, SetGuard
from ._locks import Election, Lock, LockSet, RwLock, Semaphore
from ._scheduled_job import ScheduledJob

__all__ = [
    "Acquiring",
    "BatchError",
    "Batcher",
    "Client",
    "Data",
    "Election",
    "Guard",
    "Lock",
    "LockSet",
    "Run",
    "RwLock",
    "ScheduledJob",
    "Semaphore",
    "SetGuard",
    "current_guard",
]

_eager.resolve_imports()
