"""One sale through each library, with the line that the manual prints."""

import contextlib
import functools
from collections.abc import Callable
from typing import Any, NamedTuple

import tenure
import tenure.asyncio
from sale import READ, Sale, write

POSTGRESQL = ["postgresql", "pgbouncer"]
MYSQL = ["mariadb", "mysql"]
EVERYWHERE = [*POSTGRESQL, *MYSQL, "sqlite"]
# Prepared statements with names do not survive PgBouncer 1.18.
WITHOUT_PGBOUNCER = ["postgresql", *MYSQL, "sqlite"]


class Stack(NamedTuple):
    sell: Callable[..., Any]
    kinds: list[str]


@functools.cache
def django_item(url: str) -> Any:
    import django
    import pymysql
    from django.conf import settings
    from django.db import models

    pymysql.install_as_MySQLdb()
    sale = Sale(url, False, lambda: None)
    database = {name.upper(): value for name, value in sale.settings.items()}
    database["NAME"] = database.pop("DATABASE")
    database["ENGINE"] = "django.db.backends." + sale.dialect.replace("sqlite", "sqlite3")
    if sale.dialect == "sqlite":
        database["OPTIONS"] = {"timeout": 60}
    settings.configure(DATABASES={"default": database})
    django.setup()
    meta = type("Meta", (), {"app_label": "shop", "db_table": "stock"})
    fields = {"sku": models.IntegerField(primary_key=True), "quantity": models.IntegerField()}
    return type("Item", (models.Model,), {"__module__": __name__, "Meta": meta, **fields})


def with_django(guard: tenure.Guard, sale: Sale) -> None:
    from django.db import connection, transaction

    model = django_item(sale.url)
    with contextlib.nullcontext() if sale.is_autocommit else transaction.atomic():
        guard.fence(connection)
        item = model.objects.get(sku=7)
        item.quantity -= 1
        item.save()
        guard.release()
        sale.written()


@functools.cache
def sqlalchemy_item() -> Any:
    from sqlalchemy import Integer, orm

    class Base(orm.DeclarativeBase):
        pass

    class Item(Base):
        __tablename__ = "stock"
        sku = orm.mapped_column(Integer, primary_key=True)
        quantity = orm.mapped_column(Integer)

    return Item


def engine_settings(sale: Sale, *, is_async: bool = False, name: str = "tenure") -> dict[str, Any]:
    from sqlalchemy import NullPool

    drivers = {"postgresql": "psycopg", "mysql": "pymysql", "sqlite": "pysqlite"}
    if is_async:
        drivers = {"postgresql": "asyncpg", "mysql": "aiomysql", "sqlite": "aiosqlite"}
    # SQLAlchemy has one more slash before an absolute path.
    separator = ":///" if sale.dialect == "sqlite" else "://"
    url = sale.url.replace("://", f"+{drivers[sale.dialect]}{separator}")
    settings: dict[str, Any] = {"url": url.removesuffix("tenure") + name, "poolclass": NullPool}
    if sale.dialect == "sqlite":
        settings["connect_args"] = {"timeout": 60}
    if sale.is_autocommit:
        settings["isolation_level"] = "AUTOCOMMIT"
    return settings


def deduct_in_session(guard: tenure.Guard, sale: Sale, session: Any, model: Any) -> None:
    session.get(model, 7).quantity -= 1
    session.flush()
    guard.release()
    sale.written()
    session.commit()


def with_sqlalchemy(guard: tenure.Guard, sale: Sale) -> None:
    from sqlalchemy import create_engine, orm

    with orm.Session(create_engine(**engine_settings(sale))) as session:
        guard.fence(session)
        deduct_in_session(guard, sale, session, sqlalchemy_item())


def with_binds(guard: tenure.Guard, sale: Sale) -> None:
    from sqlalchemy import create_engine, orm

    Item = sqlalchemy_item()
    default = create_engine(**engine_settings(sale, name="other"))
    with orm.Session(default, binds={Item: create_engine(**engine_settings(sale))}) as session:
        guard.fence(session, Item)
        deduct_in_session(guard, sale, session, Item)


async def with_async_sqlalchemy(guard: tenure.asyncio.Guard, sale: Sale, has_binds: bool) -> None:
    from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine

    Item = sqlalchemy_item()
    engine = create_async_engine(**engine_settings(sale, is_async=True))
    async with AsyncSession(binds={Item: engine}) if has_binds else AsyncSession(engine) as session:
        if has_binds:
            await guard.fence(session, Item)
        else:
            await guard.fence(session)
        item = await session.get_one(Item, 7)
        item.quantity -= 1
        await session.flush()
        await guard.release()
        sale.written()
        await session.commit()


def with_flask(guard: tenure.Guard, sale: Sale, has_binds: bool) -> None:
    from flask import Flask
    from flask_sqlalchemy import SQLAlchemy

    app = Flask("shop")
    binds: dict[str | None, object] = {None: engine_settings(sale)}
    if has_binds:
        binds = {None: engine_settings(sale, name="other"), "shop": engine_settings(sale)}
    app.config["SQLALCHEMY_BINDS"] = binds
    db: Any = SQLAlchemy(app)
    fields = {"sku": db.Column(db.Integer, primary_key=True), "quantity": db.Column(db.Integer)}
    place = {"__tablename__": "stock", "__bind_key__": "shop" if has_binds else None}
    Item = type("Item", (db.Model,), fields | place)
    with app.app_context():
        if has_binds:
            guard.fence(db.session, Item)
        else:
            guard.fence(db.session)
        deduct_in_session(guard, sale, db.session, Item)


async def with_asyncpg_pool(guard: tenure.asyncio.Guard, sale: Sale) -> None:
    import asyncpg

    async with asyncpg.create_pool(sale.url, min_size=1) as pool, pool.acquire() as connection:
        async with contextlib.nullcontext() if sale.is_autocommit else connection.transaction():
            await guard.fence(connection)
            await connection.execute(write(await connection.fetchval(READ)))
            await guard.release()
            sale.written()


async def with_tortoise(guard: tenure.asyncio.Guard, sale: Sale) -> None:
    from tortoise import Tortoise, connections
    from tortoise.transactions import in_transaction

    dialect = sale.dialect
    url = sale.url.replace("postgresql:", "asyncpg:")
    if dialect == "sqlite":
        url += "?journal_mode=DELETE&busy_timeout=60000"
    await Tortoise.init(db_url=url, modules={"shop": ["sale"]})
    try:
        autocommit = contextlib.nullcontext(connections.get("default"))
        async with autocommit if sale.is_autocommit else in_transaction() as tx:
            await guard.fence(tx.execute_query_dict, dialect=dialect)
            (row,) = await tx.execute_query_dict(READ)
            await tx.execute_query(write(row["quantity"]))
            await guard.release()
            sale.written()
    finally:
        await Tortoise.close_connections()


def with_peewee(guard: tenure.Guard, sale: Sale) -> None:
    import peewee

    dialect = sale.dialect
    db: Any
    if dialect == "sqlite":
        db = peewee.SqliteDatabase(**sale.settings, timeout=60)
    elif dialect == "mysql":
        db = peewee.MySQLDatabase(**sale.settings)
    else:
        db = peewee.PostgresqlDatabase(**sale.settings)
    with contextlib.closing(db), contextlib.nullcontext() if sale.is_autocommit else db.atomic():
        guard.fence(db.execute_sql, dialect=dialect)
        db.execute_sql(write(db.execute_sql(READ).fetchone()[0]))
        guard.release()
        sale.written()


def with_pipeline(guard: tenure.Guard, sale: Sale) -> None:
    with sale.connect(autocommit=True) as connection, connection.pipeline():
        with contextlib.nullcontext() if sale.is_autocommit else connection.transaction():
            guard.fence(connection)
            connection.execute(write(connection.execute(READ).fetchone()[0]))
            guard.release()
            sale.written()


STACKS = {
    "django": Stack(with_django, EVERYWHERE),
    "sqlalchemy": Stack(with_sqlalchemy, EVERYWHERE),
    "sqlalchemy-binds": Stack(with_binds, EVERYWHERE),
    "sqlalchemy-async": Stack(
        functools.partial(with_async_sqlalchemy, has_binds=False), WITHOUT_PGBOUNCER
    ),
    "sqlalchemy-async-binds": Stack(
        functools.partial(with_async_sqlalchemy, has_binds=True), WITHOUT_PGBOUNCER
    ),
    "flask-sqlalchemy": Stack(functools.partial(with_flask, has_binds=False), EVERYWHERE),
    "flask-sqlalchemy-binds": Stack(functools.partial(with_flask, has_binds=True), EVERYWHERE),
    "asyncpg-pool": Stack(with_asyncpg_pool, ["postgresql"]),
    "tortoise": Stack(with_tortoise, WITHOUT_PGBOUNCER),
    "peewee": Stack(with_peewee, EVERYWHERE),
    "psycopg-pipeline": Stack(with_pipeline, POSTGRESQL),
}
