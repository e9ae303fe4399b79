"""Sends guarded reads and commits, which the engine builds, through the user's client."""

import functools
import importlib
import re
import secrets
import warnings
import weakref
from collections.abc import Generator, Iterable
from typing import Any, Literal, NoReturn

from . import _arguments, _native
from ._commits import Commits
from ._errors import Invalid
from ._wait import wait

# The server's error code for each exception class. redis-py removes these codes from an error's
# text, and older versions keep them nowhere else.
_CODES = {
    "AskError": "ASK",
    "ClusterCrossSlotError": "CROSSSLOT",
    "NoPermissionError": "NOPERM",
    "NoScriptError": "NOSCRIPT",
    "TryAgainError": "TRYAGAIN",
}

# The prefix of the class names in each package. valkey-py is a fork of redis-py.
_NAMES = {"redis": "Redis", "valkey": "Valkey"}

# A placeholder for nil in the reply to a read, since redis-py cannot parse the nil that Kvrocks
# sends in RESP3.
_NIL = f"tenure:nil:{secrets.token_hex(16)}"


class Connection:
    """Wraps the user's redis-py or valkey-py client. It imports that package on demand."""

    def __init__(self, client: Any, method: Literal["read", "commit"], *, is_async: bool) -> None:
        """``method`` names the guard's method that was called, for error messages."""
        packages = (kind.__module__.partition(".")[0] for kind in client.__class__.__mro__)
        package = next((name for name in packages if name in _NAMES), None)
        self.package = package or "redis"
        name = _NAMES[self.package]
        module = f"{self.package}.asyncio" if is_async else self.package
        expected = f"a {module}.{name} or {module}.{name}Cluster"
        if package is None:
            expected += ", or the same of valkey-py"
            advice = f"without a Redis client, call guard.data.{method}"
            raise _arguments.wrong_type("redis", expected, client, advice)
        if hasattr(client, "execute"):
            raise TypeError("redis: a pipeline would send the call later; pass the client itself")
        if not isinstance(client, _client_classes(module, name)):
            found = f"{type(client).__module__}.{type(client).__name__}"
            raise TypeError(f"redis: this guard needs {expected}, not {found}")
        self._client: Any = client
        errors = importlib.import_module(f"{package}.exceptions")
        # The client's own exception classes. Any other exception, such as that of a signal handler,
        # propagates unchanged.
        self.errors = (getattr(errors, f"{name}Error"), getattr(errors, f"{name}ClusterException"))

    def encoded(self, command: Iterable[object]) -> list[bytes]:
        encoder = self._client.get_encoder()
        try:
            return [bytes(encoder.encode(word)) for word in command]
        except self.errors as error:
            raise Invalid(f"command: {error}") from None

    def can_cancel(self) -> bool:
        """Whether a cancelled request closes its connection.

        redis-py 4.4.0 to 4.5.4 may put it back into the pool, where the next request gets the reply
        to the cancelled one (CVE-2023-28859).
        """
        version = getattr(importlib.import_module(self.package), "__version__", "")
        return re.match(r"4\.4\.|4\.5\.[0-4]", version) is None

    def send(self, call: _native.RedisCall, *, is_read: bool) -> Any:
        name, script, key_count, *rest = call.request()
        if is_read:
            rest.append(_NIL.encode())
        return self._client.execute_command(name.decode(), script, int(key_count), *rest)


@functools.cache
def _client_classes(module: str, name: str) -> tuple[type, type]:
    try:
        imported = importlib.import_module(module)
        return getattr(imported, name), getattr(imported, f"{name}Cluster")
    except ImportError, AttributeError:
        needed = "redis-py 4.3 or later, or valkey-py 6 or later"
        raise TypeError(f"redis: read and commit need {needed}; upgrade that package") from None


def error_line(error: Exception) -> str:
    """The error as the server has sent it, or else its description."""
    kind = type(error).__name__
    if kind == "ResponseError":
        return str(error)
    # redis-py's cluster client refuses keys in different slots before it sends anything. Report
    # that as the server's CROSSSLOT error.
    if kind.endswith("ClusterException") and "same key slot" in str(error):
        return f"CROSSSLOT {error}"
    return f"{_CODES.get(kind, kind + ':')} {error}"


def judge_commit(call: _native.RedisCall, reply: str | bytes) -> _native.Call[None]:
    return call.committed(reply.encode() if isinstance(reply, str) else reply)


def with_none(reply: object) -> Any:
    """The reply to a read, with `None` for each missing value."""
    if isinstance(reply, list):
        return [with_none(value) for value in reply]
    nil = _NIL.encode() if isinstance(reply, bytes) else _NIL
    return None if reply == nil else reply


def read(held: _native.Held, client: object, command: Iterable[object]) -> Any:
    connection = Connection(client, "read", is_async=False)
    call = wait(held.read(connection.encoded(command)))
    return with_none(_run(call, connection, is_read=True))


def _run(call: _native.RedisCall, connection: Connection, *, is_read: bool) -> Any:
    while True:
        try:
            return connection.send(call, is_read=is_read)
        except connection.errors as error:
            wait(call.failed(error_line(error)))


class _Writes:
    """Collects a commit's commands like a pipeline. `_writes_class` adds redis-py's methods."""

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
def _writes_class(package: str) -> type[_Writes]:
    commands = importlib.import_module(f"{package}.commands.core").CoreCommands
    return type("Writes", (_Writes, commands), {})


class CommitBase:
    """The part of ``guard.commit`` that the blocking API and the asyncio API share."""

    def __init__(self, held: _native.Held, connection: Connection) -> None:
        self._held = held
        self._connection = connection
        self._writes = _writes_class(connection.package)(connection)
        # Warn if the commit is never used in a `with` block. Use `weakref.finalize`, since a
        # `__del__` would run for every commit, and could swallow a signal handler's exception.
        message = "guard.commit() was never entered, so it has written nothing; use it in `with`"
        self._warning = weakref.finalize(self, warnings.warn, message, RuntimeWarning, 2)

    def _begin(self) -> _Writes:
        if not self._warning.detach():
            raise RuntimeError("a commit has only one block; call guard.commit() again")
        return self._writes


class Commit(CommitBase):
    def __init__(self, held: _native.Held, client: object, commits: Commits) -> None:
        super().__init__(held, Connection(client, "commit", is_async=False))
        self._commits = commits

    def __enter__(self) -> Any:
        return self._begin()

    def __exit__(self, kind: type[BaseException] | None, *details: object) -> None:
        commands = self._writes._close()
        if kind is not None:
            return
        with self._commits.track() as running:
            call = running.request = wait(self._held.commit(commands))
            wait(judge_commit(call, _run(call, self._connection, is_read=False)))
