"""Runs the statements of a fence on the user's connection, without importing its package."""

from __future__ import annotations

import contextlib
import functools
import inspect
from collections.abc import Callable, Mapping
from typing import Any

from . import _native
from ._errors import Invalid

# By the package of a connection's class.
_DIALECTS = {
    "MySQLdb": "mysql",
    "aiomysql": "mysql",
    "aiosqlite": "sqlite",
    "asyncpg": "postgresql",
    "mysql": "mysql",
    "psycopg": "postgresql",
    "psycopg2": "postgresql",
    "pymysql": "mysql",
    "sqlite3": "sqlite",
}


def fence(held: _native.Held, db: Any) -> None:
    if is_async(db):
        raise TypeError("db: an async connection or session needs a guard of tenure.asyncio")
    dialect, run = _statement_runner(db)
    steps = held.fence(dialect)
    while statement := steps.statement():
        try:
            row = run(statement)
        except Exception as error:
            if not is_expected(steps, error):
                raise
        else:
            steps.answered(first_value(row))


def is_async(db: object) -> bool:
    methods = (getattr(db, name, None) for name in ("commit", "fetchrow"))
    return any(map(inspect.iscoroutinefunction, methods))


def is_expected(steps: _native.SqlFence, error: Exception) -> bool:
    """Whether the fence goes on after this error. Raises `Invalid` if it knows the cause."""
    # SQLAlchemy's own text repeats the statement.
    return steps.failed(str(getattr(error, "orig", error)))


def first_value(row: Any) -> int | None:
    if row is None:
        return None
    if isinstance(row, int):
        return row
    values = row.values() if isinstance(row, Mapping) else row
    return int(next(iter(values)))


def driver_dialect(db: object) -> str:
    is_connection = hasattr(db, "cursor")
    for kind in db.__class__.__mro__:
        if is_connection and (dialect := _DIALECTS.get(kind.__module__.partition(".")[0])):
            return dialect
    raise TypeError(
        f"db: it must be a session of SQLAlchemy, or a connection of SQLAlchemy, Django, "
        f"{', '.join(_DIALECTS)}; not {type(db).__module__}.{type(db).__name__}"
    )


def _statement_runner(db: Any) -> tuple[str, Callable[[str], object]]:
    """The dialect, and a function that runs a statement and returns its first row."""
    if hasattr(db, "expire_all"):
        db = _connection_of_session(db)
    if hasattr(db, "exec_driver_sql"):
        return db.dialect.name, functools.partial(_run_in_sqlalchemy, db)
    is_of_django = hasattr(db, "in_atomic_block")
    return db.vendor if is_of_django else driver_dialect(db), functools.partial(_run_in_cursor, db)


def _connection_of_session(session: Any) -> Any:
    """Also makes the session forget what it has loaded, which it would not read again."""
    if session.deleted or any(map(session.is_modified, session.dirty)):
        raise Invalid("db: the session has changed objects already; fence it before its first read")
    session.expire_all()
    return session.connection()


def _run_in_sqlalchemy(connection: Any, statement: str) -> object:
    result = connection.exec_driver_sql(statement)
    return result.first() if result.returns_rows else None


def _run_in_cursor(connection: Any, statement: str) -> object:
    with contextlib.closing(connection.cursor()) as cursor:
        cursor.execute(statement)
        rows = cursor.fetchall() if cursor.description else ()
        return rows[0] if rows else None
