"""Sends guarded reads and commits through the user's redis-py client. The engine has the rules."""

from __future__ import annotations

import functools
import warnings
import weakref
from collections.abc import Generator, Iterable
from typing import Any, NoReturn

from . import _arguments, _native
from ._errors import Invalid
from ._wait import wait

# redis-py removes these codes from an error's text, and older versions keep them nowhere else.
_CODES = {
    "ClusterCrossSlotError": "CROSSSLOT",
    "NoPermissionError": "NOPERM",
    "NoScriptError": "NOSCRIPT",
}


class Connection:
    """The user's client. Only its use imports redis-py."""

    def __init__(self, client: Any, *, is_async: bool) -> None:
        package = "redis.asyncio" if is_async else "redis"
        expected = f"a {package}.Redis or {package}.RedisCluster"
        if not any(kind.__module__.startswith("redis.") for kind in client.__class__.__mro__):
            raise _arguments.wrong_type("redis", expected, client)
        import redis.asyncio

        blocking = (redis.Redis, redis.RedisCluster)
        asynchronous = (redis.asyncio.Redis, redis.asyncio.RedisCluster)
        if hasattr(client, "execute"):
            raise TypeError("redis: a pipeline would send the call later; pass the client itself")
        if not isinstance(client, asynchronous if is_async else blocking):
            found = f"{type(client).__module__}.{type(client).__name__}"
            raise TypeError(f"redis: this guard needs {expected}, not {found}")
        self._client: Any = client
        # Any other exception, such as that of a signal handler, is not ours to explain.
        self.errors = (redis.RedisError, redis.exceptions.RedisClusterException)

    def encoded(self, command: Iterable[object]) -> list[bytes]:
        encoder = self._client.get_encoder()
        try:
            return [bytes(encoder.encode(word)) for word in command]
        except self.errors as error:
            raise Invalid(f"command: {error}") from None

    def send(self, words: list[bytes]) -> Any:
        name, script, key_count, *rest = words
        return self._client.execute_command(name.decode(), script, int(key_count), *rest)


def error_line(error: Exception) -> str:
    """The error as the server has sent it, or else its description."""
    kind = type(error).__name__
    if kind == "ResponseError":
        return str(error)
    # A cluster's client refuses such a call itself.
    if kind == "RedisClusterException" and "same key slot" in str(error):
        return f"CROSSSLOT {error}"
    return f"{_CODES.get(kind, kind + ':')} {error}"


def judge_commit(call: _native.RedisCall, reply: str | bytes) -> None:
    call.committed(reply.encode() if isinstance(reply, str) else reply)


def read(held: _native.Held, client: object, command: Iterable[object]) -> Any:
    connection = Connection(client, is_async=False)
    return _run(wait(held.read(connection.encoded(command))), connection)


def _run(call: _native.RedisCall, connection: Connection) -> Any:
    try:
        try:
            return connection.send(call.by_digest())
        except connection.errors as error:
            if not call.needs_text(error_line(error)):
                raise
        return connection.send(call.with_text())
    except connection.errors as error:
        wait(call.failed(error_line(error)))


class _Writes:
    """Takes the place of a pipeline. `_writes_class` adds the methods of redis-py."""

    def __init__(self, connection: Connection) -> None:
        self._connection = connection
        self._commands: list[list[bytes]] = []
        self._is_open = True

    def execute_command(self, *command: object, **_: object) -> _Writes:
        if not self._is_open:
            raise RuntimeError("this commit has ended; write inside its block")
        self._commands.append(self._connection.encoded(command))
        return self

    def execute(self) -> NoReturn:
        raise TypeError("a commit has no execute(); the end of its block sends the commands")

    def __await__(self) -> Generator[None, None, _Writes]:
        """The commands of an asyncio pipeline may be awaited, too."""
        yield from ()
        return self

    def _close(self) -> list[list[bytes]]:
        self._is_open = False
        return self._commands


@functools.cache
def _writes_class() -> type[_Writes]:
    from redis.commands.core import CoreCommands

    return type("Writes", (_Writes, CoreCommands), {})


class CommitBase:
    """What a commit does without waiting."""

    def __init__(self, held: _native.Held, connection: Connection) -> None:
        self._held = held
        self._connection = connection
        self._writes = _writes_class()(connection)
        # Not `__del__`, which would run for each commit, and swallow a signal handler's exception.
        message = "guard.commit() was never entered, so it has written nothing; use it in `with`"
        self._warning = weakref.finalize(self, warnings.warn, message, RuntimeWarning, 2)

    def _begin(self) -> _Writes:
        if not self._warning.detach():
            raise RuntimeError("a commit has only one block; call guard.commit() again")
        return self._writes


class Commit(CommitBase):
    def __init__(self, held: _native.Held, client: object) -> None:
        super().__init__(held, Connection(client, is_async=False))

    def __enter__(self) -> Any:
        return self._begin()

    def __exit__(self, kind: type[BaseException] | None, *details: object) -> None:
        commands = self._writes._close()
        if kind is None:
            call = wait(self._held.commit(commands))
            judge_commit(call, _run(call, self._connection))
