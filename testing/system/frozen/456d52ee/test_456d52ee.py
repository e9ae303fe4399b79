"""Uses each public name that the release 456d52ee introduced in Python, and checks its behaviour.

mypy checks it, and `cargo xtask compat` runs it, against today's package; do not edit.
Arguments have the widest type that the release accepts. The server's clock stands still, so each
TTL is exact.
"""

import asyncio
import contextlib
import hashlib
import os
import re
import uuid
from collections.abc import Callable, Coroutine, Iterator, Mapping
from importlib import import_module
from pathlib import Path
from typing import Any, NamedTuple
from urllib.parse import urlsplit

import pytest
import redis
import redis.asyncio
from typing_extensions import assert_type

import tenure
import tenure.asyncio as aio

URL = os.environ["TENURE_TEST_URL"]
POSTGRES_URL = os.environ["TENURE_TEST_POSTGRES_URL"]
MYSQL_URL = os.environ["TENURE_TEST_MYSQL_URL"]

# The first driver of each dialect also looks at the table.
DRIVERS = {
    "postgresql": ["psycopg", "psycopg2"],
    "mysql": ["pymysql", "mysql.connector"],
    "sqlite": ["sqlite3"],
}

each_dialect = pytest.mark.parametrize("dialect", DRIVERS)


class Row(NamedTuple):
    """A row of `tenure_fences`."""

    name: str
    fence: int
    holder: str
    turn: int


class Database:
    """A new schema with the table of fences. Other programs share the servers.

    Drivers are imported by name, since most have no types.
    """

    def __init__(self, dialect: str, directory: Path) -> None:
        self.dialect = dialect
        self.settings: dict[str, Any] = {"database": str(directory / "shop.db")}
        if dialect != "sqlite":
            url = urlsplit(POSTGRES_URL if dialect == "postgresql" else MYSQL_URL)
            schema = f"python_456d52ee_{uuid.uuid4().hex}"
            self.settings = {"host": url.hostname, "port": url.port, "user": url.username}
            if dialect == "postgresql":
                self.settings |= {"dbname": url.path[1:], "options": f"-csearch_path={schema}"}
            self.run(f"CREATE SCHEMA {schema}")
            if dialect == "mysql":
                self.settings |= {"database": schema, "ssl_disabled": True}
        self.run(assert_type(tenure.FENCE_TABLE, str))

    def connect(self, driver: str = "", **more: object) -> contextlib.closing[Any]:
        module = import_module(driver or DRIVERS[self.dialect][0])
        return contextlib.closing(module.connect(**self.settings, **more))

    def run(self, statement: str) -> list[Any]:
        with self.connect() as db:
            cursor = db.cursor()
            cursor.execute(statement)
            rows = list(cursor.fetchall()) if cursor.description else []
            db.commit()
            return rows

    def insert(self, row: Row) -> None:
        self.run(f"INSERT INTO tenure_fences (name, fence, holder, turn) VALUES {tuple(row)}")

    def rows(self) -> set[Row]:
        found = self.run("SELECT name, fence, holder, turn FROM tenure_fences")
        return {Row(*row) for row in found}

    def turn(self, fences: int) -> int:
        """The column `turn` after so many fences. Only MySQL counts them."""
        return fences if self.dialect == "mysql" else 0

    def row_of(self, key: str, *, fences: int) -> Row:
        """The row that the wire format prescribes for the present holder of a lock."""
        server: Any
        with redis.Redis.from_url(URL) as server:
            name = hashlib.sha256(key.encode()).hexdigest()
            fence = int(server.get(f"{{{key}}}:tenure.fence"))
            return Row(name, fence, hashlib.sha1(server.get(key)).hexdigest(), self.turn(fences))


@pytest.fixture
def database(dialect: str, tmp_path: Path) -> Database:
    return Database(dialect, tmp_path)


@pytest.fixture
def key() -> str:
    return f"456d52ee:{uuid.uuid4().hex}"


@pytest.fixture
def client() -> Iterator[tenure.Client]:
    with tenure.Client(URL) as client:
        yield client


@pytest.fixture
def server() -> Iterator[Any]:
    with redis.Redis.from_url(URL) as server:
        yield server


def receipts(server: Any, start: str) -> list[bytes]:
    """The values of the receipts whose keys begin like this. Checks their IDs and TTLs."""
    keys = server.keys(f"{start}*")
    for key in keys:
        assert re.fullmatch("[0-9a-f]{16}", key.decode().removeprefix(start))
        assert server.pttl(key) == 120_000
    return [server.get(key) for key in keys]


def use_types(
    guard: tenure.Guard | tenure.SetGuard | tenure.Run,
    async_guard: aio.Guard | aio.SetGuard | aio.Run,
    given: object,
    hook: tenure.MetricsHook,
    refused: tenure.Refused,
) -> tenure.Lost:
    assert_type(guard.read(given, given, given), Any)
    assert_type(guard.commit(given), contextlib.AbstractContextManager[Any, None])
    assert_type(guard.fence(given), None)
    assert_type(async_guard.commit(given), contextlib.AbstractAsyncContextManager[Any, None])
    asyncio.run(assert_type(async_guard.read(given, given, given), Coroutine[Any, Any, Any]))
    asyncio.run(assert_type(async_guard.fence(given), Coroutine[Any, Any, None]))
    assert_type(hook, Callable[[str, float, Mapping[str, str]], object])
    return refused


def test_a_commit_is_applied_and_leaves_a_receipt(
    client: tenure.Client, server: Any, key: str
) -> None:
    server.set(key, 10)
    with client.lock(f"{{{key}}}:lock").acquire() as guard:
        left = int(guard.read(server, "GET", key))
        with guard.commit(server) as tx:
            tx.set(key, left - 1, ex=300)
            tx.incr(f"{{{key}}}:sold")
            assert server.get(key) == b"10"
    assert server.mget(key, f"{{{key}}}:sold") == [b"9", b"1"]
    assert server.ttl(key) == 300
    assert receipts(server, f"{{{key}}}:lock:tenure:commit.") == [b""]


def test_a_read_returns_the_plain_reply(client: tenure.Client, server: Any, key: str) -> None:
    server.hset(key, "left", 10)
    run = client.lock(f"{{{key}}}:lock").once(tenure.Period.named("p"))
    assert run
    with run:
        assert run.read(server, "HGETALL", key) == [b"left", b"10"]
        assert run.read(server, "HLEN", key) == 1
        assert run.read(server, "HGET", key, "absent") is None


def test_a_set_has_one_receipt_beside_its_first_lock(
    client: tenure.Client, server: Any, key: str
) -> None:
    with client.lock_all([f"{key}:b", f"{key}:a"]).acquire() as guard:
        with guard.commit(server) as tx:
            tx.set(key, 1)
        assert guard.read(server, "GET", key) == b"1"
    assert receipts(server, f"{{{key}:a}}:tenure.commit.") == [b""]
    assert receipts(server, f"{{{key}:b}}:tenure.commit.") == []


def test_a_lost_lock_is_refused(client: tenure.Client, server: Any, key: str) -> None:
    with pytest.raises(tenure.Lost), client.lock(f"{key}:lock").acquire() as guard:
        server.set(f"{key}:lock", "another", ex=60)
        with pytest.raises(tenure.Refused) as caught, guard.commit(server) as tx:
            tx.set(key, 1)
        with pytest.raises(tenure.Refused):
            guard.read(server, "GET", key)
    assert isinstance(caught.value, tenure.Lost)
    assert caught.value.why == "taken"
    assert not server.exists(key)
    assert receipts(server, f"{{{key}:lock}}:tenure.commit.") == []


def test_a_block_that_raises_commits_nothing(client: tenure.Client, server: Any, key: str) -> None:
    with client.lock(f"{key}:lock").acquire() as guard:
        with pytest.raises(LookupError), guard.commit(server) as tx:
            tx.set(key, 1)
            raise LookupError
    assert not server.exists(key)


def test_a_failing_command_rolls_nothing_back(client: tenure.Client, server: Any, key: str) -> None:
    with client.lock(f"{key}:lock").acquire() as guard:
        with pytest.raises(tenure.Invalid), guard.commit(server) as tx:
            tx.set(key, "first")
            tx.incr(key)
            tx.set(key, "third")
    assert server.get(key) == b"first"
    [receipt] = receipts(server, f"{{{key}:lock}}:tenure.commit.")
    assert receipt.startswith(b"2 ")


def test_what_cannot_be_guarded_is_bad_input(client: tenure.Client, server: Any, key: str) -> None:
    with client.semaphore(f"{key}:permits", 2).permit().acquire() as guard:
        with pytest.raises(tenure.Invalid), guard.commit(server) as tx:
            tx.set(key, 1)
    with client.lock(f"{key}:lock").acquire() as guard:
        with pytest.raises(tenure.Invalid):
            guard.read(server, "SET", key, 1)
        with pytest.raises(tenure.Invalid), redis.Redis.from_url(URL, db=1) as elsewhere:
            guard.read(elsewhere, "GET", key)
    assert not server.exists(key)


@pytest.mark.parametrize("part", [":tenure.commit.", ":tenure:commit."])
def test_the_keys_of_receipts_are_reserved(client: tenure.Client, key: str, part: str) -> None:
    with pytest.raises(tenure.Invalid):
        client.lock(f"{key}{part}1").acquire()


def test_guarded_writes_in_asyncio(server: Any, key: str) -> None:
    async def use() -> None:
        async with aio.Client(URL) as client, redis.asyncio.Redis.from_url(URL) as data:
            async with client.lock(f"{key}:lock").acquire().without_cancellation() as guard:
                left = int(await guard.read(data, "GET", key))
                async with guard.commit(data) as tx:
                    tx.set(key, left - 1)
                server.set(f"{key}:lock", "another", ex=60)
                async with guard.commit(data) as tx:
                    tx.set(key, left - 2)

    server.set(key, 10)
    with pytest.raises(tenure.Refused):
        asyncio.run(use())
    assert server.get(key) == b"9"
    assert receipts(server, f"{{{key}:lock}}:tenure.commit.") == [b""]


@pytest.mark.parametrize(
    ("dialect", "driver"), [(dialect, one) for dialect in DRIVERS for one in DRIVERS[dialect]]
)
def test_a_fence_stores_its_row_and_admits_its_holder_again(
    database: Database, key: str, driver: str
) -> None:
    with tenure.Client(URL, prefix="shop:") as client, database.connect(driver) as db:
        with client.lock(key).acquire() as guard:
            for fences in (1, 2):
                guard.fence(db)
                db.commit()
                assert database.rows() == {database.row_of(f"shop:{key}", fences=fences)}


@each_dialect
def test_a_set_has_a_row_for_each_lock(client: tenure.Client, database: Database, key: str) -> None:
    keys = [f"{key}:b", f"{key}:a"]
    with client.lock_all(keys).acquire() as guard, database.connect() as db:
        guard.fence(db)
        db.commit()
        assert database.rows() == {database.row_of(one, fences=1) for one in keys}


@each_dialect
def test_the_row_of_an_earlier_holder_is_taken_over(
    client: tenure.Client, database: Database, key: str
) -> None:
    with client.lock(key).acquire() as guard, database.connect() as db:
        own = database.row_of(key, fences=7)
        database.insert(own._replace(fence=guard.fencing_token - 1, holder="a" * 40))
        guard.fence(db)
        db.commit()
        assert database.rows() == {database.row_of(key, fences=8)}


# A server that has lost its data may give two holders the same fencing token.
@pytest.mark.parametrize("lead", [0, 1])
@each_dialect
def test_the_row_of_a_later_holder_refuses(
    client: tenure.Client, database: Database, key: str, lead: int
) -> None:
    with pytest.raises(tenure.Refused) as caught:
        with client.lock(key).acquire() as guard, database.connect() as db:
            own = database.row_of(key, fences=7)
            later = own._replace(fence=guard.fencing_token + lead, holder="a" * 40)
            database.insert(later)
            guard.fence(db)
    assert caught.value.why == "taken"
    assert guard.valid_for() is None
    assert database.rows() == {later}


@each_dialect
def test_a_lost_lock_fences_nothing(
    client: tenure.Client, server: Any, database: Database, key: str
) -> None:
    with pytest.raises(tenure.Refused), database.connect() as db:
        with client.lock(key).acquire() as guard:
            server.set(key, "another", ex=60)
            with pytest.raises(tenure.Lost):
                guard.revalidate()
            guard.fence(db)
    assert database.rows() == set()


@each_dialect
def test_a_fence_needs_a_transaction_and_its_table(
    client: tenure.Client, database: Database, key: str
) -> None:
    autocommit: dict[str, Any] = {"autocommit": True}
    if database.dialect == "sqlite":
        autocommit = {"isolation_level": None}
    with client.lock(key).acquire() as guard:
        with pytest.raises(tenure.Invalid), database.connect(**autocommit) as db:
            guard.fence(db)
        database.run("DROP TABLE tenure_fences")
        with pytest.raises(tenure.Invalid), database.connect() as db:
            guard.fence(db)


@pytest.mark.parametrize(
    ("dialect", "url"),
    [
        ("postgresql", "postgresql+psycopg://"),
        ("mysql", "mysql+pymysql://"),
        ("sqlite", "sqlite://"),
    ],
)
def test_sqlalchemy(client: tenure.Client, database: Database, key: str, url: str) -> None:
    sqlalchemy = import_module("sqlalchemy")
    orm = import_module("sqlalchemy.orm")
    with database.connect() as connection, client.lock(key).acquire() as guard:
        pool = sqlalchemy.StaticPool
        engine = sqlalchemy.create_engine(url, creator=lambda: connection, poolclass=pool)
        sessions = orm.sessionmaker(engine)
        for fences, db in enumerate([engine.connect(), sessions(), orm.scoped_session(sessions)]):
            guard.fence(db)
            db.commit()
            assert database.rows() == {database.row_of(key, fences=fences + 1)}


@pytest.mark.parametrize("dialect", ["sqlite"])
def test_django(client: tenure.Client, database: Database, key: str) -> None:
    default = {"ENGINE": "django.db.backends.sqlite3", "NAME": database.settings["database"]}
    settings = import_module("django.conf").settings
    settings.configure(DATABASES={"default": default}, LOGGING_CONFIG=None)
    import_module("django").setup()
    db = import_module("django.db")
    with contextlib.closing(db.connection), client.lock(key).acquire() as guard:
        with import_module("django.db.transaction").atomic():
            guard.fence(db.connection)
        assert database.rows() == {database.row_of(key, fences=1)}


@pytest.mark.parametrize(
    ("dialect", "driver"),
    [
        ("postgresql", "psycopg"),
        ("postgresql", "asyncpg"),
        ("mysql", "aiomysql"),
        ("mysql", "mysql.connector.aio"),
        ("sqlite", "aiosqlite"),
        ("sqlite", "sqlalchemy.ext.asyncio"),
    ],
)
def test_a_fence_in_asyncio(database: Database, key: str, driver: str) -> None:
    module = import_module(driver)
    settings = database.settings

    async def fence_and_commit(guard: aio.Guard) -> None:
        if driver == "asyncpg":
            login = {name: settings[name] for name in ("host", "port", "user")}
            options = {"options": settings["options"]}
            db = await module.connect(**login, database=settings["dbname"], server_settings=options)
            async with db.transaction():
                await guard.fence(db)
            await db.close()
            return
        if driver == "psycopg":
            db = await module.AsyncConnection.connect(**settings)
        elif driver == "aiomysql":
            login = {name: settings[name] for name in ("host", "port", "user")}
            db = await module.connect(**login, db=settings["database"])
        elif driver == "sqlalchemy.ext.asyncio":
            url = f"sqlite+aiosqlite:///{settings['database']}"
            pool = import_module("sqlalchemy").NullPool
            db = module.AsyncSession(module.create_async_engine(url, poolclass=pool))
        else:
            db = await module.connect(**settings)
        try:
            await guard.fence(db)
            await db.commit()
        finally:
            await (db.ensure_closed() if driver == "aiomysql" else db.close())

    async def use() -> None:
        async with aio.Client(URL) as client, client.lock(key).acquire() as guard:
            await fence_and_commit(guard)
            assert database.rows() == {database.row_of(key, fences=1)}

    asyncio.run(use())


@pytest.mark.parametrize("flag", [True])
def test_a_locked_function_can_outlive_its_loss(server: Any, key: str, flag: bool) -> None:
    client = aio.Client(URL)
    finished: list[int] = []

    @client.locked(key, without_cancellation=flag)
    async def rotate(number: int) -> str:
        server.set(key, "another", ex=60)
        with pytest.raises(tenure.Lost):
            await aio.current_guard().revalidate()
        # A cancellation would arrive during this request.
        await client.ping()
        finished.append(number)
        return str(number)

    @client.locked(f"{key}:free", skip_if_busy=flag, without_cancellation=flag)
    async def skipping(number: int) -> str:
        return str(number)

    async def use() -> None:
        async with client:
            assert assert_type(await skipping(1), str | None) == "1"
            with pytest.raises(tenure.Lost):
                assert_type(await rotate(2), str)

    asyncio.run(use())
    assert finished == [2]


@pytest.mark.parametrize(("given", "label"), [("orders", "orders"), (None, "default")])
def test_metrics(key: str, given: str | None, label: str) -> None:
    values: dict[tuple[str, str | None], list[float]] = {}

    def record(name: str, value: float, labels: Mapping[str, str]) -> None:
        if labels.get("class") == label:
            values.setdefault((name, labels.get("reason")), []).append(value)

    options: tenure.Options = {"class_": given}
    tenure.report_metrics(record)
    try:
        with tenure.Client(URL) as client, client.lock(key, **options).acquire():
            assert client.lock(key, class_=given).try_acquire() is None
        tenure.flush_metrics()
    finally:
        tenure.report_metrics(hook=None)
    assert sum(values["tenure_acquired_total", None]) == 1
    assert sum(values["tenure_released_total", None]) == 1
    assert sum(values["tenure_refused_total", "busy"]) == 1
    assert len(values["tenure_wait_seconds", None]) == 1
    assert len(values["tenure_hold_seconds", None]) == 1

    values.clear()
    with tenure.Client(URL, **options) as client:
        client.lock(key).acquire().release()
    tenure.flush_metrics()
    assert values == {}
