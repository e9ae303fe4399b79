"""Runs the SQL statements that fence a transaction. The engine chooses and checks them."""

import inspect
from collections.abc import Awaitable, Callable, Mapping
from typing import Any

from . import _native

# Runs one statement. Returns its rows or a cursor, or an awaitable of these.
type RunSql = Callable[[str], object]

# How deep `first_value` descends: through the rows, a row and a value, with room for a wrapper.
_MAX_DEPTH = 4


def finish(steps: _native.SqlFence, run: RunSql) -> None:
    pending = advance(steps, run)
    if pending is None:
        return
    if inspect.iscoroutine(pending):
        pending.close()
    raise TypeError("db: an async function needs a guard of tenure.asyncio, and `await`")


def advance(steps: _native.SqlFence, run: RunSql) -> Awaitable[object] | None:
    """Runs statements until the fence is done, or the result of one must be awaited."""
    while statement := steps.statement():
        try:
            result = run(statement)
            if inspect.isawaitable(result):
                return result
            rows = rows_of(statement, result)
        except Exception as error:
            if not is_expected(steps, error):
                raise
        else:
            steps.answered(first_value(rows))
    return None


def rows_of(statement: str, result: Any) -> object:
    if is_in_pipeline(result):
        # Make psycopg run the statement: leaving a pipeline block sends a sync. With autocommit,
        # that also ends the implicit transaction.
        with result.connection.pipeline():
            pass
    return fetch(statement, result)


def is_in_pipeline(result: Any) -> bool:
    """Whether this is a cursor in psycopg's pipeline mode, whose statement may not have run yet."""
    if not hasattr(result, "pgresult"):
        return False
    return bool(getattr(result.connection.pgconn, "pipeline_status", 0))


def fetch(statement: str, result: Any) -> object:
    # Drivers refuse to fetch from a statement that has no rows.
    if not statement.startswith("SELECT"):
        return None
    return result.fetchall() if hasattr(result, "fetchall") else result


def is_expected(steps: _native.SqlFence, error: Exception) -> bool:
    """Whether the fence goes on after this error. Raises `Invalid` if the cause is known."""
    # Use the driver's original error, since SQLAlchemy's text repeats the statement.
    original = getattr(error, "orig", None) or error
    code = getattr(original, "sqlstate", None) or getattr(original, "pgcode", None)
    return steps.failed(f"{code} {original}" if code else str(original))


def first_value(rows: Any) -> int | None:
    """Guesses the first value of the first row. The engine refuses a wrong guess."""
    value = rows
    for _ in range(_MAX_DEPTH):
        if isinstance(value, str | bytes | bytearray):
            break
        if isinstance(value, Mapping):
            value = next(iter(value.values()), None)
        elif hasattr(value, "tenure"):
            value = value.tenure
        elif hasattr(value, "__iter__") or hasattr(value, "__getitem__"):
            value = next(iter(value), None)
    try:
        number = int(value)
    except TypeError, ValueError, OverflowError:
        return None
    return number if abs(number) < 2**63 else None
