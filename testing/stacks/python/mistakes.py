"""Functions that do not run their statements properly."""

import contextlib
import functools
import itertools
from collections.abc import Callable, Iterator
from typing import Any

import tenure
from sale import Sale

Run = Callable[[str], object]


def execute(db: Any, statement: str) -> Any:
    cursor = db.cursor()
    cursor.execute(statement)
    return cursor


def rows_of(db: Any, statement: str) -> object:
    cursor = execute(db, statement)
    return cursor.fetchall() if cursor.description else []


def does_nothing(sale: Sale) -> Iterator[Run]:
    yield lambda statement: [(1,)]


def no_return(sale: Sale) -> Iterator[Run]:
    def run(statement: str) -> None:
        rows_of(db, statement)

    with contextlib.closing(sale.connect(autocommit=False)) as db:
        yield run


def row_count(sale: Sale) -> Iterator[Run]:
    with contextlib.closing(sale.connect(autocommit=False)) as db:
        yield lambda statement: execute(db, statement).rowcount


def autocommit(sale: Sale) -> Iterator[Run]:
    with contextlib.closing(sale.connect(autocommit=True)) as db:
        yield functools.partial(rows_of, db)


def pool(sale: Sale) -> Iterator[Run]:
    with contextlib.closing(sale.connect(autocommit=True)) as first:
        with contextlib.closing(sale.connect(autocommit=True)) as second:
            connections = itertools.cycle([first, second])
            yield lambda statement: rows_of(next(connections), statement)


def transaction_for_each(sale: Sale) -> Iterator[Run]:
    def run(statement: str) -> object:
        execute(db, "BEGIN")
        try:
            return rows_of(db, statement)
        finally:
            execute(db, "COMMIT")

    with contextlib.closing(sale.connect(autocommit=True)) as db:
        yield run


def fence(
    mistake: Callable[[Sale], Iterator[Run]], swallows: bool, guard: tenure.Guard, sale: Sale
) -> None:
    def swallowing(statement: str) -> object:
        with contextlib.suppress(Exception):
            return run(statement)
        return []

    with contextlib.contextmanager(mistake)(sale) as run:
        guard.fence(swallowing if swallows else run, dialect=sale.dialect)


MISTAKES = {
    f"mistake:{mistake.__name__}{suffix}": functools.partial(fence, mistake, bool(suffix))
    for mistake in [does_nothing, no_return, row_count, autocommit, pool, transaction_for_each]
    for suffix in ["", "+swallowed_errors"]
}
