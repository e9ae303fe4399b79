"""The client of the asyncio API."""

from __future__ import annotations

import functools
import inspect
from collections.abc import Callable, Coroutine, Iterable
from typing import TYPE_CHECKING, Any, ParamSpec, TypeVar

from .. import _arguments, _base, _log
from .._arguments import Key, Options, Seconds
from .._records import Server
from .._task_key import TaskKey, key_maker
from . import _wait
from ._guards import Guard
from ._locks import Election, Lock, LockSet, RwLock, Semaphore

if TYPE_CHECKING:
    from typing_extensions import Self, Unpack

P = ParamSpec("P")
T = TypeVar("T")


class Client(_base.ClientBase):
    """The locks on one server, cluster, quorum or store, for asyncio.

    Create one and share it, even between event loops. It may be created and used before a fork.
    The methods that return a lock send nothing, and take the options of `tenure.Options`.
    """

    __module__ = "tenure.asyncio"

    def lock(self, key: Key, **options: Unpack[Options]) -> Lock:
        """The exclusive lock at this key."""
        return Lock(self._lock(key, options), key)

    def lock_all(self, keys: Iterable[Key], **options: Unpack[Options]) -> LockSet:
        """The locks at all these keys, as one."""
        return LockSet(*self._lock_all(keys, options))

    def semaphore(self, key: Key, limit: int, **options: Unpack[Options]) -> Semaphore:
        """The semaphore at this key, with so many permits."""
        return Semaphore(self._lock(key, options), key, limit)

    def rw_lock(self, key: Key, **options: Unpack[Options]) -> RwLock:
        """The read-write lock at this key."""
        return RwLock(self._lock(key, options), key)

    def election(self, key: Key, **options: Unpack[Options]) -> Election:
        """The election at this key."""
        return Election(self._lock(key, options), key)

    def locked(
        self, key: TaskKey, *, wait: Seconds | None = None, **options: Unpack[Options]
    ) -> Callable[[Callable[P, Coroutine[Any, Any, T]]], Callable[P, Coroutine[Any, Any, T]]]:
        """A decorator that runs an async function under a lock; see also `current_guard`.

        Args:
            key: A template such as ``"order:{order_id}"``, whose fields are parameters of the
                function, or a function with the same parameters that returns the key.
            wait: The longest wait, after which the call raises `Busy`.
            **options: Those of the lock.
        """
        # Bad arguments are reported where they are written, and not at the first call.
        _arguments.limit("wait", wait)
        _arguments.lock_options({}, options)

        def decorate(
            function: Callable[P, Coroutine[Any, Any, T]],
        ) -> Callable[P, Coroutine[Any, Any, T]]:
            key_of = key_maker(key, function)
            if not inspect.iscoroutinefunction(function):
                raise TypeError("locked: a function that is not async needs a tenure.Client")

            @functools.wraps(function)
            async def run(*args: P.args, **kwargs: P.kwargs) -> T:
                lock = self.lock(key_of(*args, **kwargs), **options)
                async with lock.acquire(wait=wait) as guard:
                    outer = _base.current.set(guard)
                    try:
                        result: T = await function(*args, **kwargs)
                        return result
                    finally:
                        _base.current.reset(outer)

            return run

        return decorate

    async def open_new(self, max_ttl: Seconds = 30) -> list[Server]:
        """Lets the new servers of a quorum grant locks at once, as ``tenure init`` does.

        Call it only for servers that have never had a lock.

        Args:
            max_ttl: The longest TTL that any client uses.
        """
        call = self._native.open_new(_arguments.seconds("max_ttl", max_ttl))
        return [Server(**one) for one in await _wait.wait(call)]

    async def close(self) -> None:
        """Ends all waits, releases all locks that are still held, and disconnects.

        The exit of the process does the same, so this is optional.

        Raises:
            Unavailable: Some releases were not answered within 2 s. Their keys expire.
        """
        if call := self._native.close():
            try:
                await _wait.wait(call)
            finally:
                _log.flush()

    async def __aenter__(self) -> Self:
        """Returns the client, which the end of the block closes."""
        return self

    async def __aexit__(self, *details: object) -> None:
        """Closes the client."""
        await self.close()


def current_guard() -> Guard:
    """The guard of the innermost function that runs under `Client.locked`.

    Raises:
        RuntimeError: There is no such function.
    """
    guard = _base.current_hold()
    if not isinstance(guard, Guard):
        raise RuntimeError("in a function that is not async, call tenure.current_guard()")
    return guard
