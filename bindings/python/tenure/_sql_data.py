"""Finds out how to run SQL on what the user has passed, without importing its package."""

import contextlib
import functools
import inspect
from typing import Any

from . import _native, _sql_steps, _sqlalchemy

# The SQL dialect, by the package that defines the connection's class.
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

# For error messages: maps a method by which an ORM's object is recognized to the function that the
# user should pass instead.
_FUNCTIONS = {"execute_query_dict": "tx.execute_query_dict", "execute_sql": "db.execute_sql"}


def fence(held: _native.Held, db: Any, model: object, dialect: str | None) -> None:
    check_arguments(db, model, dialect)
    if dialect is not None and is_function(db):
        _sql_steps.finish(held.fence(dialect), db)
    elif is_async(db):
        raise TypeError("db: an async connection or session needs a guard of tenure.asyncio")
    elif is_session(db):
        _sqlalchemy.fence_session(held, db, model)
    elif hasattr(db, "exec_driver_sql"):
        _sqlalchemy.fence_connection(held, db)
    else:
        is_of_django = hasattr(db, "in_atomic_block")
        steps = held.fence(db.vendor if is_of_django else driver_dialect(db))
        _sql_steps.finish(steps, functools.partial(_run_in_cursor, db))


def check_arguments(db: object, model: object, dialect: object) -> None:
    if is_function(db) and not isinstance(dialect, str):
        example = 'guard.fence(run, dialect="postgresql"), or "mysql" or "sqlite"'
        raise TypeError(f"dialect: a function needs the kind of its database, as in {example}")
    if model is not None and not is_session(db):
        raise TypeError("model: only a session of SQLAlchemy takes one")


def is_function(db: object) -> bool:
    # Exclude SQLAlchemy's scoped sessions and sqlite3's connections, which are callable too.
    return callable(db) and not is_session(db) and not hasattr(db, "cursor")


def is_session(db: object) -> bool:
    return hasattr(db, "expire_all")


def is_async(db: object) -> bool:
    # Recognize asyncpg by `fetchrow`, since the methods of its pooled connections are not coroutine
    # functions.
    return hasattr(db, "fetchrow") or inspect.iscoroutinefunction(getattr(db, "commit", None))


def driver_dialect(db: object) -> str:
    is_connection = hasattr(db, "cursor")
    for kind in db.__class__.__mro__:
        if is_connection and (dialect := _DIALECTS.get(kind.__module__.partition(".")[0])):
            return dialect
    for method, function in _FUNCTIONS.items():
        if hasattr(db, method):
            line = f'guard.fence({function}, dialect="postgresql")'
            raise TypeError(f'db: with this ORM, write {line}, or "mysql" or "sqlite"')
    raise TypeError(
        f"db: it must be a session of SQLAlchemy, or one connection of SQLAlchemy, Django, "
        f"{', '.join(_DIALECTS)}; not {type(db).__module__}.{type(db).__name__}; for any other "
        f"library, pass a function that runs a statement in the transaction and returns its rows: "
        f'guard.fence(run, dialect="postgresql")'
    )


def _run_in_cursor(connection: Any, statement: str) -> object:
    with contextlib.closing(connection.cursor()) as cursor:
        cursor.execute(statement)
        return _sql_steps.rows_of(statement, cursor)
