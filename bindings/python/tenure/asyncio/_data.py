"""Guarded reads, commits and fences over async clients."""

from __future__ import annotations

import functools
import inspect
from collections.abc import Callable, Coroutine, Generator, Iterable
from typing import Any, NoReturn, TypeAlias

from .. import _native, _sql_data
from .._redis_data import CommitBase, Connection, error_line, judge_commit
from ._wait import wait

# Awaits a guarded call on behalf of its guard.
Runner: TypeAlias = Callable[[Coroutine[Any, Any, None]], Coroutine[Any, Any, None]]


async def read(held: _native.Held, client: object, command: Iterable[object]) -> Any:
    connection = Connection(client, is_async=True)
    return await _run(await wait(held.read(connection.encoded(command))), connection)


async def _run(call: _native.RedisCall, connection: Connection) -> Any:
    try:
        try:
            return await connection.send(call.by_digest())
        except connection.errors as error:
            if not call.needs_text(error_line(error)):
                raise
        return await connection.send(call.with_text())
    except connection.errors as error:
        await wait(call.failed(error_line(error)))


class Commit(CommitBase):
    def __init__(self, held: _native.Held, client: object, runner: Runner) -> None:
        super().__init__(held, Connection(client, is_async=True))
        self._runner = runner

    async def __aenter__(self) -> Any:
        return self._begin()

    async def __aexit__(self, kind: type[BaseException] | None, *details: object) -> None:
        commands = self._writes._close()
        if kind is None:
            await self._runner(self._send(commands))

    async def _send(self, commands: list[list[bytes]]) -> None:
        call = await wait(self._held.commit(commands))
        judge_commit(call, await _run(call, self._connection))


def fence(held: _native.Held, db: Any, runner: Runner) -> Coroutine[Any, Any, None]:
    # Whoever has a blocking connection cannot await, and would skip the fence.
    if not _sql_data.is_async(db):
        _sql_data.fence(held, db)
        return _Done()

    # Python warns by this name if it is never awaited.
    async def fence() -> None:
        await runner(_fence(held, db))

    return fence()


async def _fence(held: _native.Held, db: Any) -> None:
    is_scoped_session = hasattr(db, "session_factory")
    if is_scoped_session:
        db = db()
    if hasattr(db, "run_sync"):
        await db.run_sync(functools.partial(_sql_data.fence, held))
        return
    steps = held.fence(_sql_data.driver_dialect(db))
    while statement := steps.statement():
        try:
            row = await _first_row(db, statement)
        except Exception as error:
            if not _sql_data.is_expected(steps, error):
                raise
        else:
            steps.answered(_sql_data.first_value(row))


async def _first_row(connection: Any, statement: str) -> object:
    is_of_asyncpg = hasattr(connection, "fetchrow")
    if is_of_asyncpg:
        return await connection.fetchrow(statement)
    cursor = connection.cursor()
    if inspect.isawaitable(cursor):
        cursor = await cursor
    try:
        await cursor.execute(statement)
        rows = await cursor.fetchall() if cursor.description else ()
        return rows[0] if rows else None
    finally:
        await cursor.close()


class _Done(Coroutine[Any, Any, None]):
    """A coroutine that has nothing left to do, and so need not be awaited."""

    def __await__(self) -> Generator[Any, None, None]:
        yield from ()

    def send(self, value: Any) -> NoReturn:
        raise StopIteration

    def throw(self, kind: Any, value: Any = None, traceback: Any = None, /) -> NoReturn:
        raise kind if value is None else value

    def close(self) -> None:
        pass
