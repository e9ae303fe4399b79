"""Guarded reads, commits and fences over async clients."""

import asyncio
import functools
import inspect
from collections.abc import Awaitable, Callable, Coroutine, Generator, Iterable
from typing import Any, NoReturn

from .. import _native, _sql_data, _sql_steps
from .._user_client import CommitBase, Connection, error_line, judge_commit, with_none
from ._wait import wait

# The type of a guard's `_to_the_end`, which awaits a guarded call and postpones the cancellation
# that a lost lease would cause.
type Runner = Callable[[Coroutine[Any, Any, None]], Coroutine[Any, Any, None]]


async def read(held: _native.Held, client: object, command: Iterable[object]) -> Any:
    connection = Connection(client, "read", is_async=True)
    call = await wait(held.read(connection.encoded(command)))
    return with_none(await _run(call, connection, is_read=True))


async def _run(call: _native.RedisCall, connection: Connection, *, is_read: bool) -> Any:
    while True:
        try:
            return await _in_time(call, connection, is_read=is_read)
        except connection.errors as error:
            await wait(call.failed(error_line(error)))


async def _in_time(call: _native.RedisCall, connection: Connection, *, is_read: bool) -> Any:
    """Sends the request and awaits its reply, until its time limit or a cancellation."""
    request = asyncio.ensure_future(connection.send(call, is_read=is_read))
    try:
        for limit in call.time_limits():
            await asyncio.wait([request], timeout=limit)
            if request.done():
                return request.result()
        call.raise_timeout()
    finally:
        # Cancel the request only if this version of redis-py handles that safely. Otherwise let it
        # keep its connection until it has read its own reply.
        if not request.done() and connection.can_cancel():
            request.cancel()
        # Retrieve any late error, which asyncio would otherwise log as never retrieved.
        request.add_done_callback(lambda ended: ended.cancelled() or ended.exception())


class Commit(CommitBase):
    def __init__(self, held: _native.Held, client: object, runner: Runner) -> None:
        super().__init__(held, Connection(client, "commit", is_async=True))
        self._runner = runner

    async def __aenter__(self) -> Any:
        return self._begin()

    async def __aexit__(self, kind: type[BaseException] | None, *details: object) -> None:
        commands = self._writes._close()
        if kind is None:
            await self._runner(self._send(commands))

    async def _send(self, commands: list[list[bytes]]) -> None:
        call = await wait(self._held.commit(commands))
        await wait(judge_commit(call, await _run(call, self._connection, is_read=False)))


def begin_fence(
    held: _native.Held, db: Any, model: object, dialect: str | None
) -> Callable[[], Coroutine[Any, Any, None]] | None:
    """Starts a fence. Returns an async function that finishes it, or ``None`` if it is done.

    A blocking connection or function is fenced at once. Its caller cannot await, so a deferred
    fence would never run.
    """
    _sql_data.check_arguments(db, model, dialect)
    if dialect is not None and _sql_data.is_function(db):
        steps = held.fence(dialect)
        pending = _sql_steps.advance(steps, db)
        return None if pending is None else functools.partial(_finish, steps, db, pending)
    if _sql_data.is_async(db):
        return functools.partial(_fence, held, db, model)
    _sql_data.fence(held, db, model, None)
    return None


async def _fence(held: _native.Held, db: Any, model: object) -> None:
    is_scoped_session = hasattr(db, "session_factory")
    if is_scoped_session:
        db = db()
    if hasattr(db, "run_sync"):
        await db.run_sync(lambda blocking: _sql_data.fence(held, blocking, model, None))
        return
    steps = held.fence(_sql_data.driver_dialect(db))
    is_of_asyncpg = hasattr(db, "fetchrow")
    run = db.fetch if is_of_asyncpg else functools.partial(_run_in_cursor, db)
    await _finish(steps, run, _sql_steps.advance(steps, run))


async def _finish(
    steps: _native.SqlFence, run: _sql_steps.RunSql, pending: Awaitable[object] | None
) -> None:
    while pending is not None:
        try:
            rows = await _rows_of(steps.statement() or "", pending)
        except Exception as error:
            if not _sql_steps.is_expected(steps, error):
                raise
        else:
            steps.answered(_sql_steps.first_value(rows))
        pending = _sql_steps.advance(steps, run)


async def _rows_of(statement: str, result: object) -> object:
    cursor = await _settled(result)
    if _sql_steps.is_in_pipeline(cursor):
        async with cursor.connection.pipeline():
            pass
    return await _settled(_sql_steps.fetch(statement, cursor))


async def _run_in_cursor(connection: Any, statement: str) -> object:
    cursor = await _settled(connection.cursor())
    try:
        await cursor.execute(statement)
        return await _rows_of(statement, cursor)
    finally:
        await cursor.close()


async def _settled(value: Any) -> Any:
    while inspect.isawaitable(value):
        value = await value
    return value


class Done(Coroutine[Any, Any, None]):
    """A coroutine that has nothing left to do, and so need not be awaited."""

    def __await__(self) -> Generator[Any]:
        yield from ()

    def send(self, value: Any) -> NoReturn:
        raise StopIteration

    def throw(self, kind: Any, value: Any = None, traceback: Any = None, /) -> NoReturn:
        raise kind if value is None else value

    def close(self) -> None:
        pass
