"""`fence`."""

import asyncio
import contextlib
import functools
import json
import os
import sqlite3
from pathlib import Path

import aiomysql
import aiosqlite
import asyncpg
import flask
import flask_sqlalchemy
import mysql.connector
import mysql.connector.aio
import psycopg
import psycopg2.extras
import pymysql
import pytest
import sqlalchemy
from sqlalchemy import orm
from sqlalchemy.ext import asyncio as async_orm

import tenure
from support import OPTIONS, TTL
from support.databases import KINDS, Database, run
from support.waits import eventually, in_thread, until

READ = "SELECT n FROM stock"

each_kind = pytest.mark.parametrize("kind", KINDS)
each_server = pytest.mark.parametrize("kind", ["postgres", "mysql"])


class Base(orm.DeclarativeBase):
    pass


class Stock(Base):
    __tablename__ = "stock"
    id: orm.Mapped[int] = orm.mapped_column(primary_key=True)
    n: orm.Mapped[int]


@pytest.fixture(scope="module")
def databases(tmp_path_factory):
    directory = tmp_path_factory.mktemp("sql")
    return functools.cache(lambda kind: Database(kind, directory))


@pytest.fixture
def database(databases, kind):
    databases(kind).reset()
    return databases(kind)


def supersede(database):
    database.run("UPDATE tenure_fences SET fence = fence + 1")


def deduct(guard, db):
    guard.fence(db)
    run(db, f"UPDATE stock SET n = {run(db, READ) - 1}")


def waiting_transactions(database):
    if database.kind == "postgres":
        return database.run("SELECT count(*) FROM pg_locks WHERE NOT granted")
    return database.run(
        "SELECT variable_value + 0 FROM information_schema.global_status "
        "WHERE variable_name = 'innodb_row_lock_current_waits'"
    )


def sqlite_with_rows(**settings):
    connection = sqlite3.connect(**settings)
    connection.row_factory = sqlite3.Row
    return connection


@pytest.mark.parametrize(
    ("kind", "driver", "settings"),
    [
        ("postgres", psycopg.connect, {}),
        ("postgres", psycopg.connect, {"row_factory": psycopg.rows.dict_row}),
        ("postgres", psycopg2.connect, {}),
        ("postgres", psycopg2.connect, {"cursor_factory": psycopg2.extras.RealDictCursor}),
        ("mysql", pymysql.connect, {}),
        ("mysql", pymysql.connect, {"cursorclass": pymysql.cursors.SSDictCursor}),
        ("mysql", mysql.connector.connect, {}),
        ("sqlite", sqlite3.connect, {}),
        ("sqlite", sqlite_with_rows, {}),
    ],
)
def test_each_driver_is_fenced_until_a_later_holder(blocking, database, key, driver, settings):
    with contextlib.closing(driver(**database.settings, **settings)) as db:
        with pytest.raises(tenure.Refused, match="later holder") as caught:
            with blocking.lock(key).acquire() as guard:
                guard.fence(db)
                guard.fence(db)
                db.commit()
                supersede(database)
                guard.fence(db)
    assert (caught.value.reason, guard.valid_for()) == ("taken", None)


async def open_asyncpg(dbname, **settings):
    connection = await asyncpg.connect(database=dbname, **settings)
    await connection.execute("BEGIN")
    return connection


@pytest.mark.parametrize(
    ("kind", "driver"),
    [
        ("postgres", psycopg.AsyncConnection.connect),
        ("postgres", open_asyncpg),
        ("mysql", lambda database, **settings: aiomysql.connect(db=database, **settings)),
        ("mysql", functools.partial(mysql.connector.aio.connect, ssl_disabled=True)),
        ("sqlite", aiosqlite.connect),
    ],
)
async def test_each_async_driver(aio, blocking, database, key, driver):
    db = await driver(**database.settings)
    try:
        with pytest.raises(tenure.Refused, match="later holder"):
            async with aio.lock(key).acquire() as guard:
                await guard.fence(db)
                await (db.execute("COMMIT; BEGIN") if driver is open_asyncpg else db.commit())
                supersede(database)
                await guard.fence(db)
        with blocking.lock(f"{key}:other").acquire() as guard:
            with pytest.raises(TypeError, match=r"tenure\.asyncio"):
                guard.fence(db)
    finally:
        await getattr(db, "ensure_closed", db.close)()


@each_kind
def test_each_exclusive_guard(blocking, database, key):
    with (
        tenure.Client(os.environ["TENURE_TEST_QUORUM_URL"], **OPTIONS | {"ttl": 30}) as quorum,
        database.connect() as db,
    ):
        quorum.open_new(30)
        token = blocking.lock(f"{key}:resumed").acquire().detach()
        for acquire in [
            lambda: blocking.lock(f"{key}:resumed").resume(token),
            blocking.lock_all([f"{key}:b", f"{key}:a"]).acquire,
            lambda: blocking.election(f"{key}:leader").campaign("us"),
            lambda: blocking.lock(f"{key}:job").once(tenure.Period.every(3600)),
            quorum.lock(key).acquire,
        ]:
            with acquire() as guard:
                deduct(guard, db)
                db.commit()
            with pytest.raises(tenure.Refused, match="released"):
                deduct(guard, db)
        with blocking.rw_lock(key).read().acquire() as reader:
            with pytest.raises(tenure.Invalid, match="readers"):
                deduct(reader, db)
    assert database.stock() == 5


@each_kind
def test_the_row_has_digests_of_the_key_and_the_lock_token(url, server, kind, tmp_path):
    """The clients in Rust and Go fence each other only if they write the same row.

    So testing/go/fence_test.go and the tests of testing/drivers/seller have the same literals.
    """
    name = "2284537000545db9f71d15b590e76e2b3da9670225b4756613e764dea614f10e"
    holders = {
        "0123456789abcdef0123456789abcdef@web%201": "79ce304f6e235c2aed195b7cf257a83c11d813ae",
        "fedcba9876543210fedcba9876543210@web%202": "ae57964613ecc7c04bfc10f785e4dc910a1d5c4b",
    }
    database = Database(kind, tmp_path)
    database.reset()
    turn = 0
    with tenure.Client(url, prefix="shop:", **OPTIONS) as client, database.connect() as db:
        for fence, (token, holder) in enumerate(holders.items(), 1700000000000001):
            server.set("shop:订单", token, ex=TTL)
            server.set("{shop:订单}:tenure.fence", fence, ex=TTL)
            with client.lock("订单").resume(token) as guard:
                for _ in range(2):
                    guard.fence(db)
                    with contextlib.closing(db.cursor()) as cursor:
                        cursor.execute("SELECT name, fence, holder, turn FROM tenure_fences")
                        rows = list(cursor.fetchall())
                    db.commit()
                    turn += kind == "mysql"
                    assert rows == [(name, fence, holder, turn)]


@each_server
def test_a_release_before_the_commit_is_harmless(blocking, database, key):
    def sell():
        with database.connect() as db, blocking.lock(key).acquire() as guard:
            deduct(guard, db)
            db.commit()

    with database.connect() as db:
        with blocking.lock(key).acquire() as guard:
            deduct(guard, db)
        successor = in_thread(sell)
        until(lambda: waiting_transactions(database))
        db.commit()
    successor.result()
    assert database.stock() == 8


@each_server
def test_an_old_snapshot_fails(blocking, database, key, kind):
    errors = {
        "postgres": pytest.raises(psycopg.errors.SerializationFailure),
        "mysql": pytest.raises(tenure.Unavailable, match="READ COMMITTED"),
    }
    with database.connect() as early, database.connect() as db:
        run(early, "SET TRANSACTION ISOLATION LEVEL REPEATABLE READ")
        assert run(early, READ) == 10
        with blocking.lock(key).acquire() as guard:
            deduct(guard, db)
            db.commit()
        with blocking.lock(key).acquire() as guard:
            with errors[kind]:
                deduct(guard, early)
            early.rollback()
            deduct(guard, early)
            early.commit()
    assert database.stock() == 8


@pytest.mark.parametrize("kind", ["mysql"])
def test_snapshot_isolation_raises_the_drivers_error(blocking, database, key):
    with database.connect() as early, database.connect() as db:
        run(early, "SET innodb_snapshot_isolation = ON")
        assert run(early, READ) == 10
        with blocking.lock(key).acquire() as guard:
            deduct(guard, db)
            db.commit()
        with blocking.lock(key).acquire() as guard:
            with pytest.raises(pymysql.OperationalError, match="1020"):
                deduct(guard, early)
            early.rollback()
            deduct(guard, early)
            early.commit()
    assert database.stock() == 8


@each_kind
def test_autocommit_and_a_missing_table(blocking, database, key):
    with blocking.lock(key).acquire() as guard:
        with database.connect(autocommit=True) as db:
            with pytest.raises(tenure.Invalid, match="autocommit"):
                deduct(guard, db)
        database.run("DROP TABLE tenure_fences")
        with database.connect() as db, pytest.raises(tenure.Invalid) as caught:
            deduct(guard, db)
    assert tenure.FENCE_TABLE in str(caught.value)
    assert database.stock() == 10


@each_server
def test_a_missing_permission(blocking, database, key, kind):
    user = database.name if kind == "postgres" else f"{database.name}@'127.0.0.1'"
    database.run(f"CREATE USER {user}")
    database.run(f"GRANT SELECT, UPDATE ON stock TO {user}")
    with blocking.lock(key).acquire() as guard, database.connect(user=database.name) as db:
        with pytest.raises(tenure.Invalid, match="grant SELECT, INSERT and UPDATE"):
            deduct(guard, db)
        db.rollback()
        assert database.stock() == 10
        database.run(f"GRANT SELECT, INSERT, UPDATE ON tenure_fences TO {user}")
        deduct(guard, db)


@pytest.mark.parametrize("kind", ["postgres"])
def test_privileges_on_columns_suffice(blocking, database, key):
    user = f"{database.name}_columns"
    database.run(f"CREATE USER {user}")
    database.run(f"GRANT SELECT, UPDATE ON stock TO {user}")
    privileges = "SELECT (name, fence, holder), INSERT, UPDATE (fence, holder)"
    database.run(f"GRANT {privileges} ON tenure_fences TO {user}")
    for _ in range(2):
        with blocking.lock(key).acquire() as guard, database.connect(user=user) as db:
            deduct(guard, db)
            db.commit()
    assert database.stock() == 8


def test_a_savepoint_is_fenced_with_only_the_documented_permissions(blocking, key):
    database = Database("postgres", None)
    database.reset()
    database.run(f"CREATE USER {database.name}")
    database.run(f"GRANT SELECT, INSERT, UPDATE ON tenure_fences TO {database.name}")
    database.run("REVOKE EXECUTE ON FUNCTION set_config(text, text, boolean) FROM PUBLIC")
    with database.connect(autocommit=True, user=database.name) as db:
        # The inner transaction is a savepoint.
        with blocking.lock(key).acquire() as guard, db.transaction(), db.transaction():
            guard.fence(db)
    assert database.run("SELECT fence FROM tenure_fences") == guard.fencing_token


@pytest.fixture(scope="module")
def behind_a_view():
    """PostgreSQL with only a view of the fences, as migration tools such as pgroll arrange."""
    database = Database("postgres", None)
    database.run(tenure.FENCE_TABLE)
    database.run("ALTER TABLE tenure_fences RENAME TO fences")
    database.run("CREATE VIEW tenure_fences AS SELECT * FROM fences")
    return database


@pytest.mark.parametrize("is_clock_stopped", [False, True])
def test_a_view_is_fenced_only_in_one_transaction(blocking, behind_a_view, key, is_clock_stopped):
    def execute(statement):
        if is_clock_stopped:
            for clock in ["CURRENT_TIMESTAMP", "clock_timestamp()"]:
                statement = statement.replace(clock, "to_timestamp(1800000000)")
        return run(db, statement)

    def in_a_savepoint(statement):
        with db.transaction():
            return execute(statement)

    def commits_writes(statement):
        value = execute(statement)
        if not statement.startswith("SELECT"):
            db.commit()
        return value

    with blocking.lock(key).acquire() as guard, behind_a_view.connect(autocommit=True) as db:
        for function in [execute, in_a_savepoint]:
            with db.transaction():
                guard.fence(function, dialect="postgresql")
            with pytest.raises(tenure.Invalid, match="autocommit"):
                guard.fence(function, dialect="postgresql")
        db.autocommit = False
        with pytest.raises(tenure.Invalid, match="autocommit"):
            guard.fence(commits_writes, dialect="postgresql")


@pytest.mark.parametrize("level", ["READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"])
def test_a_pooler_may_send_plain_reads_to_a_standby(blocking, behind_a_view, key, level):
    def like_pgpool(statement):
        is_plain_read = statement.startswith("SELECT") and "FOR UPDATE" not in statement
        return run(standby if is_plain_read else primary, statement)

    with behind_a_view.connect() as primary, behind_a_view.connect() as standby:
        # Only the second holder finds a row.
        for _ in range(2):
            with blocking.lock(key).acquire() as guard:
                run(primary, f"SET TRANSACTION ISOLATION LEVEL {level}")
                guard.fence(like_pgpool, dialect="postgresql")
                primary.commit()
            assert behind_a_view.run("SELECT max(fence) FROM fences") == guard.fencing_token


def test_a_function_with_two_connections_does_not_wait_for_itself(blocking, behind_a_view, key):
    def splits_reads(statement):
        return run(reader if statement.startswith("SELECT") else writer, statement)

    with behind_a_view.connect() as reader, behind_a_view.connect() as writer:
        with blocking.lock(key).acquire() as guard:
            guard.fence(writer)
            writer.commit()
            run(writer, "SET LOCAL lock_timeout = '5s'")
            with pytest.raises(tenure.Invalid, match="autocommit"):
                guard.fence(splits_reads, dialect="postgresql")


def test_a_hidden_error_does_not_pass_on_an_earlier_fence(blocking, behind_a_view, key):
    def hides_timeouts(statement):
        with contextlib.suppress(psycopg.errors.LockNotAvailable), db.transaction():
            return run(db, statement)

    with behind_a_view.connect() as db, behind_a_view.connect() as successor:
        with blocking.lock(key).acquire() as guard:
            guard.fence(db)
            db.commit()
            run(successor, "UPDATE tenure_fences SET fence = fence + 1")
            run(db, "SET LOCAL lock_timeout = 1")
            with pytest.raises(tenure.Invalid, match="pass on errors"):
                guard.fence(hides_timeouts, dialect="postgresql")


@pytest.mark.parametrize("kind", ["sqlite"])
def test_what_is_no_connection(blocking, database, key):
    engine = sqlalchemy.create_engine(database.url("sqlite"))
    with blocking.lock(key).acquire() as guard, database.connect() as db:
        for wrong in [None, "sqlite://", engine, db.cursor()]:
            with pytest.raises(TypeError, match=r"^db: "):
                guard.fence(wrong)


@pytest.mark.parametrize("kind", ["sqlite"])
async def test_a_function_needs_its_dialect_and_the_right_guard(aio, blocking, database, key):
    async with aiosqlite.connect(**database.settings) as db:
        with blocking.lock(key).acquire() as guard:
            with pytest.raises(TypeError, match=r"^dialect: "):
                guard.fence(print, "sqlite")
            with pytest.raises(tenure.Invalid, match=r"^dialect: .*oracle"):
                guard.fence(print, dialect="oracle")
            with pytest.raises(TypeError, match=r"tenure\.asyncio"):
                guard.fence(lambda statement: asyncio.sleep(0), dialect="sqlite")
        async with aio.lock(key).acquire() as guard:
            await guard.fence(db.execute, dialect="sqlite")
            await db.rollback()
            # A blocking function is done without an `await`.
            with database.connect() as plain:
                guard.fence(plain.execute, dialect="sqlite")
                assert run(plain, "SELECT max(fence) FROM tenure_fences") == guard.fencing_token


def test_any_other_error_of_a_function_is_raised_as_it_is(blocking, key):
    def fail(statement):
        raise ConnectionResetError

    with blocking.lock(key).acquire() as guard, pytest.raises(ConnectionResetError):
        guard.fence(fail, dialect="postgresql")


@pytest.mark.filterwarnings("ignore:coroutine .* was never awaited")
@each_kind
async def test_a_function_without_its_await_is_refused(aio, database, key, kind):
    async def forgetful(statement):
        asyncio.to_thread(database.run, statement)

    async with aio.lock(key).acquire() as guard:
        with pytest.raises(tenure.Invalid, match="function"):
            await guard.fence(forgetful, dialect=kind.replace("postgres", "postgresql"))


@pytest.mark.parametrize("kind", ["postgres"])
async def test_an_async_pipeline_needs_a_transaction(aio, database, key):
    db = await psycopg.AsyncConnection.connect(**database.settings, autocommit=True)
    async with db, aio.lock(key).acquire() as guard, db.pipeline():
        async with db.transaction():
            await guard.fence(db)
        with pytest.raises(tenure.Invalid, match="autocommit"):
            await guard.fence(db.execute, dialect="postgresql")


@pytest.mark.parametrize("kind", ["mysql"])
def test_mysql_sees_no_error_and_a_table_without_transactions_is_refused(blocking, database, key):
    with blocking.lock(key).acquire() as guard, database.connect() as db:
        errors = "SELECT variable_value FROM information_schema.session_status "
        errors += "WHERE variable_name = 'com_set_option'"
        before = run(db, errors)
        guard.fence(db)
        assert run(db, errors) == before
        db.rollback()

        database.run("ALTER TABLE tenure_fences ENGINE=MyISAM")
        with pytest.raises(tenure.Invalid, match="InnoDB"):
            guard.fence(db)
        db.rollback()
        run(db, "DROP TABLE tenure_fences")
        run(db, "SET default_storage_engine = MyISAM")
        run(db, tenure.FENCE_TABLE)
        guard.fence(db)


@each_kind
def test_a_row_from_the_future_has_a_remedy(blocking, database, key):
    with blocking.lock(key).acquire() as guard, database.connect() as db:
        guard.fence(db)
        db.commit()
        database.run(f"UPDATE tenure_fences SET fence = fence + {8 * 3600 * 10**6}")
        with pytest.raises(tenure.Invalid, match="minutes ahead") as caught:
            guard.fence(db)
        db.rollback()
        database.run(str(caught.value).partition("run: ")[2])
        deduct(guard, db)
        db.commit()
    assert database.stock() == 9


each_engine = pytest.mark.parametrize(
    ("kind", "scheme"),
    [("postgres", "postgresql+psycopg"), ("mysql", "mariadb+pymysql"), ("sqlite", "sqlite")],
)


def engine_of(database, scheme):
    return sqlalchemy.create_engine(database.url(scheme), poolclass=sqlalchemy.NullPool)


@pytest.fixture
def default(kind, scheme, tmp_path):
    """The engine of a second database, for a session that has its stock in the first."""
    other = Database(kind, tmp_path)
    other.reset()
    return engine_of(other, scheme)


@each_engine
@pytest.mark.parametrize("reads_first", [False, True])
def test_a_session_may_read_but_not_write_beside_its_fence(
    blocking, database, key, scheme, default, reads_first
):
    session = orm.Session(default, binds={Stock: engine_of(database, scheme)})
    with session, blocking.lock(key).acquire() as guard:
        if reads_first:
            session.get(Stock, 1)
        guard.fence(session)
        session.execute(sqlalchemy.text("UPDATE stock SET n = n"))
        stock = session.get(Stock, 1)
        # The read has locked nothing, or this would wait.
        with database.connect() as other:
            guard.fence(other)
        stock.n -= 1
        with pytest.raises(tenure.Invalid, match=r"fence\(session, Item\)"):
            session.commit()
        session.rollback()

        guard.fence(session)
        guard.fence(session, Stock)
        session.get(Stock, 1).n -= 2
        session.commit()
        # The next transaction has no fence.
        session.get(Stock, 1).n -= 3
        session.commit()
    assert database.stock() == 5


@pytest.mark.parametrize(("kind", "scheme"), [("postgres", "postgresql+psycopg")])
def test_a_write_beside_the_fence_is_known_by_its_first_word(
    blocking, database, key, scheme, default
):
    session = orm.Session(default, binds={Stock: engine_of(database, scheme)})
    with session, blocking.lock(key).acquire() as guard:
        guard.fence(session)
        other = session.connection({"mapper": Stock})
        other.exec_driver_sql("/* a */ SELECT n AS update FROM stock FOR UPDATE /* b */ -- DELETE")
        for write in [
            "-- sell\nUPDATE stock SET n = 0",
            "/* it's a sale */ insert into stock VALUES (2, 0)",
            "TRUNCATE stock",
        ]:
            with pytest.raises(tenure.Invalid, match="outside its fence"):
                other.exec_driver_sql(write)


@pytest.mark.parametrize(("kind", "scheme"), [("postgres", "postgresql+psycopg")])
def test_a_session_reads_a_column_named_update_beside_its_fence(
    blocking, database, key, scheme, default
):
    class Permission(orm.declarative_base()):
        __tablename__ = "permissions"
        id: orm.Mapped[int] = orm.mapped_column(primary_key=True)
        # SQLAlchemy does not quote this name for PostgreSQL.
        update: orm.Mapped[bool]

    database.run('CREATE TABLE permissions AS SELECT 1 AS id, true AS "update"')
    session = orm.Session(default, binds={Permission: engine_of(database, scheme)})
    with session, blocking.lock(key).acquire() as guard:
        guard.fence(session)
        assert session.get(Permission, 1).update


@pytest.mark.parametrize(("kind", "scheme"), [("postgres", "postgresql+psycopg")])
def test_a_session_that_reads_and_writes_on_different_engines(blocking, database, key, scheme):
    reader, writer = engine_of(database, scheme), engine_of(database, scheme)

    class Routing(orm.Session):
        def get_bind(self, *_, **__):
            return writer if self._flushing else reader

    with Routing() as session:
        with blocking.lock(key).acquire() as guard:
            guard.fence(session, Stock)
            session.get(Stock, 1).n -= 1
        with pytest.raises(tenure.Invalid, match="to one engine"):
            session.commit()
    assert database.stock() == 10


@pytest.mark.parametrize(("kind", "scheme"), [("sqlite", "sqlite")])
def test_flask_with_all_its_models_in_another_database(blocking, database, key, scheme, default):
    app = flask.Flask("shop")
    app.config["SQLALCHEMY_BINDS"] = {None: default.url, "shop": database.url(scheme)}
    db = flask_sqlalchemy.SQLAlchemy(app)

    class Item(db.Model):
        __bind_key__ = "shop"
        id = db.Column(db.Integer, primary_key=True)

    with app.app_context(), blocking.lock(key).acquire() as guard:
        with pytest.raises(tenure.Invalid, match="has no models"):
            guard.fence(db.session)
        db.session.rollback()
        # Now only plain SQL on the default database can be meant.
        database.run("DROP TABLE tenure_fences")
        guard.fence(db.session)
        db.session.rollback()
        for engine in db.engines.values():
            engine.dispose()


@pytest.mark.parametrize(("kind", "scheme"), [("sqlite", "sqlite")])
def test_a_model_chooses_the_database(blocking, database, key, scheme):
    session = orm.Session(binds={Stock: engine_of(database, scheme)})
    with session, blocking.lock(key).acquire() as guard:
        with pytest.raises(tenure.Invalid, match="no default database"):
            guard.fence(session)
        with pytest.raises(TypeError, match=r"^model: "):
            guard.fence(session, "stock")
        guard.fence(session, Stock)


@pytest.mark.parametrize("kind", ["postgres"])
async def test_an_async_session_reads_its_objects_again(aio, database, key):
    engine = async_orm.create_async_engine(database.url("postgresql+asyncpg"))
    database.run("INSERT INTO stock VALUES (2, 0)")
    async with async_orm.AsyncSession(engine) as session, aio.lock(key).acquire() as guard:
        stock, deleted = await session.get(Stock, 1), await session.get(Stock, 2)
        database.run("UPDATE stock SET n = 5; DELETE FROM stock WHERE id = 2")
        await guard.fence(session)
        assert stock.n == 5
        assert deleted is not None
        assert await session.get(Stock, 2) is None
    await engine.dispose()


@pytest.mark.parametrize("kind", ["sqlite"])
async def test_the_statements_of_an_async_fence_do_not_grow_with_the_session(aio, database, key):
    base = orm.declarative_base()

    class Line(base):
        __tablename__ = "lines"
        id: orm.Mapped[int] = orm.mapped_column(primary_key=True)
        order_id: orm.Mapped[int] = orm.mapped_column(sqlalchemy.ForeignKey("orders.id"))

    class Order(base):
        __tablename__ = "orders"
        id: orm.Mapped[int] = orm.mapped_column(primary_key=True)
        lines = orm.relationship(Line)

    base.metadata.create_all(engine_of(database, "sqlite"))
    engine = async_orm.create_async_engine(database.url("sqlite+aiosqlite"))
    statements = []
    sqlalchemy.event.listen(
        engine.sync_engine, "before_cursor_execute", lambda *it: statements.append(it)
    )
    counts = []
    for size in [1, 100]:
        async with async_orm.AsyncSession(engine, expire_on_commit=False) as session:
            orders = [Order(lines=[Line(), Line()]) for _ in range(size)]
            session.add_all(orders)
            await session.commit()
            statements.clear()
            async with aio.lock(key).acquire() as guard:
                await guard.fence(session)
            assert [len(order.lines) for order in orders] == [2] * size
            counts.append(len(statements))
    await engine.dispose()
    assert counts[0] == counts[1] < 20


@each_engine
def test_sqlalchemy(blocking, database, key, scheme):
    engine = sqlalchemy.create_engine(database.url(scheme), poolclass=sqlalchemy.NullPool)
    sessions = orm.sessionmaker(engine, expire_on_commit=False)
    with blocking.lock(key).acquire() as guard:
        for session in [sessions(), orm.scoped_session(sessions)]:
            with contextlib.closing(session):
                stock = session.get(Stock, 1)
                session.commit()
                database.run("UPDATE stock SET n = n - 1")
                guard.fence(session)
                stock.n -= 1
                with pytest.raises(tenure.Invalid, match="changed objects"):
                    guard.fence(session)
                session.commit()
        with engine.begin() as connection:
            guard.fence(connection)
        with engine.connect().execution_options(isolation_level="AUTOCOMMIT") as connection:
            with pytest.raises(tenure.Invalid, match="autocommit"):
                guard.fence(connection)
    assert database.stock() == 6


@pytest.mark.parametrize(
    ("kind", "scheme"),
    [
        ("postgres", "postgresql+asyncpg"),
        ("mysql", "mysql+aiomysql"),
        ("sqlite", "sqlite+aiosqlite"),
    ],
)
async def test_async_sqlalchemy(aio, database, key, scheme):
    engine = async_orm.create_async_engine(database.url(scheme))
    sessions = async_orm.async_sessionmaker(engine, class_=async_orm.AsyncSession)
    scoped = async_orm.async_scoped_session(sessions, asyncio.current_task)
    ways = [
        (sessions(), lambda guard, db: guard.fence(db)),
        (sessions(), lambda guard, db: db.run_sync(guard.fence)),
        (scoped, lambda guard, db: guard.fence(db)),
        (await engine.connect(), lambda guard, db: guard.fence(db)),
    ]
    for number, (db, fence) in enumerate(ways):
        with pytest.raises(tenure.Refused, match="later holder"):
            async with aio.lock(f"{key}:{number}").acquire() as guard:
                await fence(guard, db)
                await db.commit()
                supersede(database)
                try:
                    await fence(guard, db)
                finally:
                    await asyncio.sleep(0)
        await db.close()
    with pytest.raises(RuntimeError, match="was not fenced"):
        async with aio.lock(key).acquire() as guard:
            with pytest.warns(RuntimeWarning, match="fence.* was never awaited"):
                guard.fence(sessions())
    await engine.dispose()


@pytest.mark.parametrize("kind", ["postgres"])
async def test_a_fence_that_waits_can_be_cancelled(aio, database, key):
    async def sell():
        async with await psycopg.AsyncConnection.connect(**database.settings) as db:
            async with aio.lock(key).acquire() as guard:
                await guard.fence(db)
                await db.execute("UPDATE stock SET n = 0")

    with database.connect() as earlier:
        async with aio.lock(key).acquire() as guard:
            await guard.fence(earlier)
        selling = asyncio.create_task(sell())
        await eventually(lambda: waiting_transactions(database))
        selling.cancel()
        with pytest.raises(asyncio.CancelledError):
            await selling
    assert database.stock() == 10
    assert not (await aio.lock(key).inspect()).is_held


@pytest.mark.parametrize("kind", ["postgres", "sqlite"])
def test_a_locked_view_of_django_needs_its_transaction(programs, database, url, key, kind):
    sales = 20
    database.reset(stock=sales)
    if kind == "postgres":
        settings = {name.upper(): value for name, value in database.settings.items()}
        settings |= {"ENGINE": "django.db.backends.postgresql", "NAME": database.name}
    else:
        settings = {"ENGINE": "django.db.backends.sqlite3", "NAME": database.settings["database"]}
        settings["OPTIONS"] = {"timeout": database.settings["timeout"]}
    shop = Path(__file__).parent / "apps" / "shop.py"
    sold, outside = programs.python(shop, url, key, json.dumps(settings), str(sales)).finish()
    assert (sold, database.stock()) == (f"sold {sales}", 0)
    assert "autocommit" in outside
