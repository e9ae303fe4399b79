"""The client of the blocking API."""

from __future__ import annotations

import functools
import inspect
from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING, ParamSpec, TypeVar

from . import _arguments, _base, _log, _wait
from ._arguments import Key, Options, Seconds
from ._guards import Guard
from ._locks import Election, Lock, LockSet, RwLock, Semaphore
from ._records import Server
from ._task_key import TaskKey, key_maker

if TYPE_CHECKING:
    from typing_extensions import Self, Unpack

P = ParamSpec("P")
T = TypeVar("T")

_NEEDS_ASYNCIO = "locked: an async function needs a tenure.asyncio.Client"


class Client(_base.ClientBase):
    """The locks on one server, cluster, quorum or store, for threads and greenlets.

    Create one and share it. It may be created and used before a fork. The methods that return
    a lock send nothing, and take the options of `Options`.
    """

    __module__ = "tenure"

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
    ) -> Callable[[Callable[P, T]], Callable[P, T]]:
        """A decorator that runs a function under a lock. `current_guard` returns its guard.

        Args:
            key: A template such as ``"order:{order_id}"``, whose fields are parameters of the
                function, or a function with the same parameters that returns the key.
            wait: The longest wait, after which the call raises `Busy`.
            **options: Those of the lock.
        """
        # Bad arguments are reported where they are written, and not at the first call.
        _arguments.limit("wait", wait)
        _arguments.lock_options({}, options)

        def decorate(function: Callable[P, T]) -> Callable[P, T]:
            if inspect.iscoroutinefunction(function):
                raise TypeError(_NEEDS_ASYNCIO)
            key_of = key_maker(key, function)

            @functools.wraps(function)
            def run(*args: P.args, **kwargs: P.kwargs) -> T:
                with self.lock(key_of(*args, **kwargs), **options).acquire(wait=wait) as guard:
                    outer = _base.current.set(guard)
                    try:
                        result = function(*args, **kwargs)
                    finally:
                        _base.current.reset(outer)
                    # Another decorator has hidden an async function, which would run unprotected.
                    if inspect.iscoroutine(result):
                        result.close()
                        raise TypeError(_NEEDS_ASYNCIO)
                    return result

            return run

        return decorate

    def open_new(self, max_ttl: Seconds = 30) -> list[Server]:
        """Lets the new servers of a quorum grant locks at once, as ``tenure init`` does.

        Call it only for servers that have never had a lock.

        Args:
            max_ttl: The longest TTL that any client uses.
        """
        call = self._native.open_new(_arguments.seconds("max_ttl", max_ttl))
        return [Server(**one) for one in _wait.wait(call)]

    def close(self) -> None:
        """Ends all waits, releases all locks that are still held, and disconnects.

        The exit of the process does the same, so this is optional.

        Raises:
            Unavailable: Some releases were not answered within 2 s. Their keys expire.
        """
        if call := self._native.close():
            try:
                _wait.wait(call)
            finally:
                _log.flush()

    def __enter__(self) -> Self:
        """Returns the client, which the end of the block closes."""
        return self

    def __exit__(self, *details: object) -> None:
        """Closes the client."""
        self.close()


def current_guard() -> Guard:
    """The guard of the innermost function that runs under `Client.locked`.

    Raises:
        RuntimeError: There is no such function.
    """
    guard = _base.current_hold()
    if not isinstance(guard, Guard):
        raise RuntimeError("in an async function, call tenure.asyncio.current_guard()")
    return guard
