"""Programs that work with the release 456d52ee, although they use no further name.

mypy checks them, and `cargo xtask compat` runs them, against today's package; do not edit.
"""

import asyncio
import functools
import os
import uuid
from collections.abc import Callable
from importlib import import_module
from pathlib import Path
from typing import Any

import tenure
import tenure.asyncio as aio

POSTGRES_URL = os.environ["TENURE_TEST_POSTGRES_URL"]

# By name, since the models are made at run time, and so have no types.
sqlalchemy = import_module("sqlalchemy")
orm = import_module("sqlalchemy.orm")


def model(base: type, table: str, **attributes: object) -> Any:
    key = sqlalchemy.Column(sqlalchemy.Integer, primary_key=True)
    return type(table.title(), (base,), {"__tablename__": table, "id": key, **attributes})


def test_the_statements_of_an_async_fence_do_not_grow_with_the_session(tmp_path: Path) -> None:
    module = import_module("sqlalchemy.ext.asyncio")
    address = f"sqlite+aiosqlite:///{tmp_path / 'shop.db'}"
    engine = module.create_async_engine(address, poolclass=sqlalchemy.NullPool)
    base = orm.declarative_base()
    line = model(base, "lines", order_id=sqlalchemy.Column(sqlalchemy.ForeignKey("orders.id")))
    order = model(base, "orders", lines=orm.relationship(line))
    statements: list[object] = []

    async def use() -> None:
        async with engine.begin() as db:
            await db.run_sync(base.metadata.create_all)
            await db.exec_driver_sql(tenure.FENCE_TABLE)
        session = module.AsyncSession(engine, expire_on_commit=False)
        async with aio.Client("memory://") as client, session:
            orders = [order(id=number, lines=[line(), line()]) for number in range(100)]
            session.add_all(orders)
            await session.commit()
            listen = sqlalchemy.event.listen
            listen(engine.sync_engine, "before_cursor_execute", lambda *it: statements.append(it))
            async with client.lock("order").acquire() as guard:
                await guard.fence(session)

    asyncio.run(use())
    assert len(statements) < 20


def test_a_fence_needs_only_the_documented_permissions_of_postgresql() -> None:
    psycopg = import_module("psycopg")
    name = f"python_456d52ee_{uuid.uuid4().hex}"
    with psycopg.connect(POSTGRES_URL, autocommit=True) as admin:
        admin.execute(f"CREATE DATABASE {name}")
        admin.execute(f"CREATE USER {name}")
    with (
        psycopg.connect(POSTGRES_URL, dbname=name, autocommit=True) as db,
        tenure.Client("memory://") as client,
    ):
        db.execute(tenure.FENCE_TABLE)
        db.execute(f"GRANT SELECT, INSERT, UPDATE ON tenure_fences TO {name}")
        db.execute("REVOKE EXECUTE ON FUNCTION set_config(text, text, boolean) FROM PUBLIC")
        db.execute(f"SET ROLE {name}")
        # The inner one is a savepoint.
        with client.lock("stock").acquire() as guard, db.transaction(), db.transaction():
            guard.fence(db)
        assert db.execute("SELECT fence FROM tenure_fences").fetchone() == (guard.fencing_token,)


def test_a_session_reads_a_column_named_update_in_another_database() -> None:
    base = orm.declarative_base()
    right = model(base, "rights", update=sqlalchemy.Column("update", sqlalchemy.Boolean))
    shop = sqlalchemy.create_engine("sqlite://")
    # Unlike SQLite's, this dialect does not quote the name.
    auth = sqlalchemy.create_engine(POSTGRES_URL.replace("://", "+psycopg://"))
    with (
        tenure.Client("memory://") as client,
        orm.Session(shop, binds={right: auth}) as session,
    ):
        session.execute(sqlalchemy.text(tenure.FENCE_TABLE))
        create = 'CREATE TEMPORARY TABLE rights AS SELECT 1 AS id, true AS "update"'
        session.connection({"mapper": right}).exec_driver_sql(create)
        with client.lock("stock").acquire() as guard:
            guard.fence(session)
            assert session.get(right, 1).update
    shop.dispose()
    auth.dispose()


def test_a_converted_argument_may_also_be_another_argument() -> None:
    users = {7: object()}

    def loads_user(function: Callable[..., object]) -> Callable[..., object]:
        @functools.wraps(function)
        def load(user: int, *args: object, **kwargs: object) -> object:
            return function(users.get(user), *args, **kwargs)

        return load

    with tenure.Client("memory://") as client:

        @client.locked("user:{user}")
        @loads_user
        def edit(user: object, actor: object) -> object:
            return tenure.current_guard().key, user is actor

        assert edit(7, actor=users[7]) == ("user:7", True)
        assert edit(9, actor=None) == ("user:9", True)
