"""Uses each public name that the release 94d47586 introduced in Python, and checks its behaviour.

mypy checks it, and `cargo xtask compat` runs it, against today's package; do not edit.
Arguments have the widest type that the release accepts. Libraries are imported by name, since most
have no types.
"""

import asyncio
import contextlib
import math
import os
import socket
import socketserver
import threading
import time
import uuid
from collections.abc import Callable, Coroutine, Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta
from importlib import import_module
from pathlib import Path
from typing import Any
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

DRIVERS = {"postgresql": "psycopg", "mysql": "pymysql", "sqlite": "sqlite3"}

# In seconds. It ends only a test that would hang.
PATIENCE = 60

# In microseconds, as fencing tokens are.
DAY = 86_400_000_000

each_dialect = pytest.mark.parametrize("dialect", DRIVERS)


class Database:
    """A new schema with the table of fences. Other programs share the servers."""

    def __init__(self, dialect: str, path: Path) -> None:
        self.dialect = dialect
        self.settings: dict[str, Any] = {"database": str(path)}
        if dialect != "sqlite":
            url = urlsplit(POSTGRES_URL if dialect == "postgresql" else MYSQL_URL)
            schema = f"python_94d47586_{uuid.uuid4().hex}"
            self.settings = {"host": url.hostname, "port": url.port, "user": url.username}
            if dialect == "postgresql":
                self.settings |= {"dbname": url.path[1:], "options": f"-csearch_path={schema}"}
            else:
                self.settings |= {"ssl_disabled": True}
            self.run(f"CREATE SCHEMA {schema}")
            if dialect == "mysql":
                self.settings |= {"database": schema}
        self.run(tenure.FENCE_TABLE)

    def connect(self, **more: object) -> contextlib.closing[Any]:
        module = import_module(DRIVERS[self.dialect])
        return contextlib.closing(module.connect(**self.settings, **more))

    def run(self, statement: str) -> list[Any]:
        with self.connect() as db:
            rows = rows_of(db, statement)
            db.commit()
            return rows

    def fence(
        self, guard: tenure.Guard | tenure.SetGuard, run: Callable[[Any, str], object]
    ) -> None:
        """Fences a transaction through a function, and commits it unless that fails."""
        with self.connect() as db:
            guard.fence(lambda statement: run(db, statement), dialect=self.dialect)
            db.commit()

    def give_row_to_another(self, fencing_token: int) -> None:
        self.run(f"UPDATE tenure_fences SET fence = {fencing_token}, holder = '{'a' * 40}'")

    def fences(self) -> list[int]:
        """The stored fencing tokens."""
        return [fence for (fence,) in self.run("SELECT fence FROM tenure_fences")]


def cursor_of(db: Any, statement: str) -> Any:
    cursor = db.cursor()
    cursor.execute(statement)
    return cursor


def rows_of(db: Any, statement: str) -> list[Any]:
    cursor = cursor_of(db, statement)
    return list(cursor.fetchall()) if cursor.description else []


def dicts_of(db: Any, statement: str) -> list[dict[str, object]]:
    cursor = cursor_of(db, statement)
    names = [column[0] for column in cursor.description or []]
    return [dict(zip(names, row, strict=True)) for row in cursor.fetchall()] if names else []


@pytest.fixture
def database(dialect: str, tmp_path: Path) -> Database:
    return Database(dialect, tmp_path / "shop.db")


@pytest.fixture
def key() -> str:
    return f"94d47586:{uuid.uuid4().hex}"


@pytest.fixture
def client() -> Iterator[tenure.Client]:
    with tenure.Client(URL) as client:
        yield client


@pytest.fixture
def server() -> Iterator[Any]:
    with redis.Redis.from_url(URL) as server:
        yield server


@pytest.fixture
def replicated(key: str) -> Iterator[str]:
    """An address of the server at which WAIT answers with the number in ``KEY:replicas``.

    The server has no replicas, and a real WAIT would never end while its clock stands still.
    """
    place = urlsplit(URL)

    class Relay(socketserver.StreamRequestHandler):
        def handle(self) -> None:
            upstream = socket.create_connection((place.hostname, place.port or 6379))
            threading.Thread(target=self.copy_replies, args=[upstream], daemon=True).start()
            with upstream, contextlib.suppress(OSError):
                while head := self.rfile.readline():
                    words = [self.read_word() for _ in range(int(head[1:]))]
                    if words[0].upper() == b"WAIT":
                        words = [b"INCRBY", f"{key}:replicas".encode(), b"0"]
                    parts = [b"$%d\r\n%s\r\n" % (len(word), word) for word in words]
                    upstream.sendall(b"*%d\r\n%s" % (len(parts), b"".join(parts)))

        def read_word(self) -> bytes:
            length = int(self.rfile.readline()[1:])
            return self.rfile.read(length + len(b"\r\n"))[:length]

        def copy_replies(self, upstream: socket.socket) -> None:
            with contextlib.suppress(OSError):
                while replies := upstream.recv(4096):
                    self.connection.sendall(replies)

    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Relay) as relay:
        relay.daemon_threads = True
        threading.Thread(target=relay.serve_forever, args=[0.01], daemon=True).start()
        yield f"redis://127.0.0.1:{relay.server_address[1]}"
        relay.shutdown()


def use_types(
    guard: tenure.Guard | tenure.SetGuard | tenure.Run,
    async_guard: aio.Guard | aio.SetGuard | aio.Run,
    given: object,
    text: str | None,
    wait: float | timedelta | None,
    path: str | os.PathLike[str] | None,
    credentials: Callable[[], tuple[str, str]] | None,
    replace: Mapping[str, object] | None,
) -> None:
    assert_type(guard.fence(given, given, dialect=text), None)
    fence = async_guard.fence(given, given, dialect=text)
    asyncio.run(assert_type(fence, Coroutine[Any, Any, None]))
    for kind in (tenure.Client, aio.Client):
        client = kind(URL, sentinel_username=text, sentinel_password=text, wait=wait)
        client.lock("a", wait=wait)
        client.lock_all(["a"], wait=wait)
        client.semaphore("a", 2, wait=wait)
        client.rw_lock("a", wait=wait)
        client.election("a", wait=wait)
        kind.from_redis(given, username=text, password=text, password_file=path)
        kind.from_redis(given, credentials=credentials, replace=replace, wait=wait)


def test_a_default_wait_limits_each_call_that_gives_none(client: tenure.Client, key: str) -> None:
    async def acquire() -> None:
        async with aio.Client(URL, wait=timedelta(0)) as hasty:
            await hasty.lock(key).acquire()

    with client.lock(key).acquire(), tenure.Client(URL, wait=0) as hasty:
        calls: list[Callable[[], object]] = [
            hasty.lock(key).acquire,
            hasty.lock_all([key]).acquire,
            hasty.semaphore(key, 2).permit().acquire,
            hasty.rw_lock(key).read().acquire,
            hasty.locked(key)(lambda: None),
            client.lock(key, wait=0).acquire,
            lambda: asyncio.run(acquire()),
        ]
        for call in calls:
            with pytest.raises(tenure.Busy):
                call()


def test_a_call_or_lock_lifts_the_default_wait(client: tenure.Client, key: str) -> None:
    calls: list[Callable[[tenure.Client], object]] = [
        lambda hasty: hasty.lock(key).acquire(wait=math.inf).release(),
        lambda hasty: hasty.lock(key, wait=None).acquire().release(),
        lambda hasty: hasty.locked(key, wait=math.inf)(lambda: None)(),
    ]
    deadline = time.monotonic() + PATIENCE
    for call in calls:
        with tenure.Client(URL, wait=0) as hasty, ThreadPoolExecutor() as threads:
            with client.lock(key).acquire():
                waiter = threads.submit(call, hasty)
                while not client.lock(key).inspect().waiting:
                    assert not waiter.done()
                    assert time.monotonic() < deadline
                    time.sleep(0.005)
            waiter.result(PATIENCE)


def test_valid_for_ends_with_the_maximum_hold(client: tenure.Client, key: str) -> None:
    with client.lock(key, ttl=3600, max_hold=600).acquire() as guard:
        assert 0 < (guard.valid_for() or 0) <= 600


def test_a_commit_succeeds_only_once_the_replicas_have_it(
    replicated: str, server: Any, key: str
) -> None:
    server.set(f"{key}:replicas", 1)
    with tenure.Client(f"{replicated}?replicas=1", ttl=3600) as client:
        with client.lock(f"{key}:lock").acquire() as guard:
            with guard.commit(server) as tx:
                tx.incr(key)
            assert server.get(key) == b"1"
            server.set(f"{key}:replicas", 0)
            with pytest.raises(tenure.Unavailable), guard.commit(server) as tx:
                tx.incr(key)
            guard.ensure_held()
            server.set(f"{key}:replicas", 1)


def test_the_replicas_confirm_a_commit_in_asyncio(replicated: str, server: Any, key: str) -> None:
    async def use() -> None:
        client = aio.Client(f"{replicated}?replicas=1", ttl=3600)
        async with client, redis.asyncio.Redis.from_url(URL) as data:
            async with client.lock(f"{key}:lock").acquire() as guard:
                async with guard.commit(data) as tx:
                    tx.incr(key)
                server.set(f"{key}:replicas", 0)
                with pytest.raises(tenure.Unavailable):
                    async with guard.commit(data) as tx:
                        tx.incr(key)
                server.set(f"{key}:replicas", 1)

    server.set(f"{key}:replicas", 1)
    asyncio.run(use())


def test_a_commit_may_have_ten_thousand_commands(
    client: tenure.Client, server: Any, key: str
) -> None:
    with client.lock(f"{key}:lock").acquire() as guard:
        with guard.commit(server) as tx:
            for _ in range(10_000):
                tx.incr(key)
        with pytest.raises(tenure.Invalid), guard.commit(server) as tx:
            for _ in range(10_001):
                tx.incr(key)
    assert server.get(key) == b"10000"


def test_valkey_py(server: Any, key: str) -> None:
    server.set(key, 10)
    with import_module("valkey").Valkey.from_url(URL) as data:
        with (
            tenure.Client.from_redis(data) as client,
            client.lock(f"{key}:lock").acquire() as guard,
        ):
            left = int(guard.read(data, "GET", key))
            with guard.commit(data) as tx:
                tx.set(key, left - 1)
    assert server.get(key) == b"9"


def test_a_login_of_the_caller_replaces_the_copied_one(
    server: Any, key: str, tmp_path: Path
) -> None:
    server.execute_command("ACL", "SETUSER", key, "on", ">new", "~*", "+@all")
    file = tmp_path / "password"
    file.write_text("new", encoding="utf-8")
    file.chmod(0o600)
    outdated = redis.Redis.from_url(URL, username=key, password="old")
    of_another = redis.Redis.from_url(URL, username="nobody", password="new")
    for client in [
        tenure.Client.from_redis(outdated, password="new"),
        tenure.Client.from_redis(outdated, password_file=file),
        tenure.Client.from_redis(of_another, username=key),
        tenure.Client.from_redis(of_another, credentials=lambda: (key, "new")),
    ]:
        with client:
            assert client.ping()
            assert key in [one["user"] for one in server.client_list()]


def test_replace_changes_a_copied_setting(key: str) -> None:
    theirs = redis.Redis.from_url(URL, encoding="gbk")
    with pytest.raises(tenure.Invalid):
        tenure.Client.from_redis(theirs)
    with tenure.Client.from_redis(theirs, replace={"encoding": None, "db": 1}) as client:
        with client.lock(key).acquire(), redis.Redis.from_url(URL, db=1) as elsewhere:
            assert elsewhere.exists(key)


# A client connects only at its first call, so this needs no sentinel.
def test_the_settings_of_sentinels_are_accepted() -> None:
    place = urlsplit(URL)
    login = {"username": "app", "password": "secret"}
    sentinels = import_module("redis").Sentinel(
        [(place.hostname, place.port)], sentinel_kwargs=login
    )
    tenure.Client.from_redis(sentinels.master_for("shop")).close()
    with pytest.raises(tenure.Invalid):
        tenure.Client.from_redis(sentinels.slave_for("shop"))

    address = f"redis-sentinel://{place.netloc}?master_name=shop"
    tenure.Client(address, sentinel_username="app", sentinel_password="secret").close()
    with pytest.raises(tenure.Invalid):
        tenure.Client(address, sentinel_username="app")


@each_dialect
def test_a_function_fences_and_admits_its_holder_again(
    client: tenure.Client, database: Database, key: str
) -> None:
    with client.lock(key).acquire() as guard:
        for run in (cursor_of, rows_of, dicts_of):
            database.fence(guard, run)
            assert database.fences() == [guard.fencing_token]


@each_dialect
def test_a_function_fences_each_lock_of_a_set(
    client: tenure.Client, database: Database, key: str
) -> None:
    with client.lock_all([f"{key}:b", f"{key}:a"]).acquire() as guard:
        database.fence(guard, rows_of)
    assert len(database.fences()) == 2


@each_dialect
def test_a_row_from_the_future_is_bad_input_and_a_later_holder_refuses(
    client: tenure.Client, database: Database, key: str
) -> None:
    with pytest.raises(tenure.Refused), client.lock(key).acquire() as guard:
        database.fence(guard, rows_of)
        database.give_row_to_another(guard.fencing_token + DAY)
        with pytest.raises(tenure.Invalid):
            database.fence(guard, rows_of)
        guard.ensure_held()
        database.give_row_to_another(guard.fencing_token + 1)
        database.fence(guard, rows_of)


@each_dialect
def test_a_function_needs_a_dialect_a_transaction_and_rows(
    client: tenure.Client, database: Database, key: str
) -> None:
    def without_rows(db: Any, statement: str) -> None:
        rows_of(db, statement)

    with client.lock(key).acquire() as guard:
        with pytest.raises(TypeError):
            guard.fence(database.run)
        with pytest.raises(tenure.Invalid):
            guard.fence(database.run, dialect="oracle")
        # Each statement gets a transaction of its own, as in a pool.
        with pytest.raises(tenure.Invalid):
            guard.fence(database.run, dialect=database.dialect)
        with pytest.raises(tenure.Invalid):
            database.fence(guard, without_rows)


def test_any_other_error_of_the_function_is_raised_as_it_is(
    client: tenure.Client, key: str
) -> None:
    def fail(statement: str) -> None:
        raise ConnectionResetError

    with client.lock(key).acquire() as guard, pytest.raises(ConnectionResetError):
        guard.fence(fail, dialect="postgresql")


@pytest.mark.parametrize("dialect", ["mysql"])
def test_an_old_snapshot_is_worth_a_retry(
    client: tenure.Client, database: Database, key: str
) -> None:
    with database.connect() as db:
        rows_of(db, "SELECT fence FROM tenure_fences")
        with client.lock(key).acquire() as earlier:
            database.fence(earlier, rows_of)
        with client.lock(key).acquire() as guard:
            with pytest.raises(tenure.Unavailable):
                guard.fence(db)
            db.rollback()
            guard.fence(db)


@pytest.mark.parametrize("dialect", ["postgresql"])
def test_a_function_and_a_pool_of_asyncpg(database: Database, key: str) -> None:
    settings = database.settings
    login = {name: settings[name] for name in ("host", "port", "user")}
    options = {"database": settings["dbname"], "server_settings": {"options": settings["options"]}}

    async def use() -> None:
        pool = import_module("asyncpg").create_pool(**login, **options, min_size=1)
        async with aio.Client(URL) as client, pool, pool.acquire() as db:
            async with client.lock(key).acquire() as guard, db.transaction():
                await guard.fence(db.fetch, dialect="postgresql")
            assert database.fences() == [guard.fencing_token]
            async with client.lock(key).acquire() as guard, db.transaction():
                await guard.fence(db)
            assert database.fences() == [guard.fencing_token]

    asyncio.run(use())


def model_in(database: Database) -> Any:
    """A model of SQLAlchemy, whose table has one row."""
    sqlalchemy = import_module("sqlalchemy")
    database.run("CREATE TABLE items (id INTEGER PRIMARY KEY, quantity INTEGER)")
    database.run("INSERT INTO items VALUES (7, 10)")
    members = {
        "__tablename__": "items",
        "id": sqlalchemy.Column(sqlalchemy.Integer, primary_key=True),
        "quantity": sqlalchemy.Column(sqlalchemy.Integer),
    }
    return type("Item", (import_module("sqlalchemy.orm").declarative_base(),), members)


def test_a_model_names_the_database_of_a_session(
    client: tenure.Client, key: str, tmp_path: Path
) -> None:
    sqlalchemy = import_module("sqlalchemy")
    paths = [tmp_path / "default.db", tmp_path / "shop.db"]
    default, shop = (Database("sqlite", path) for path in paths)
    model = model_in(shop)
    engines = [
        sqlalchemy.create_engine(f"sqlite:///{path}", poolclass=sqlalchemy.NullPool)
        for path in paths
    ]
    sessions = import_module("sqlalchemy.orm").sessionmaker(engines[0], binds={model: engines[1]})
    with client.lock(key).acquire() as guard:
        with sessions() as session:
            guard.fence(session)
            session.get(model, 7).quantity -= 1
            with pytest.raises(tenure.Invalid):
                session.flush()
        with sessions.begin() as session:
            guard.fence(session, model)
            session.get(model, 7).quantity -= 1
    assert shop.run("SELECT quantity FROM items") == [(9,)]
    assert shop.fences() == [guard.fencing_token]
    assert default.fences() == []


@pytest.mark.parametrize("dialect", ["sqlite"])
def test_the_objects_of_an_async_session_stay_usable(database: Database, key: str) -> None:
    module = import_module("sqlalchemy.ext.asyncio")
    url = f"sqlite+aiosqlite:///{database.settings['database']}"
    engine = module.create_async_engine(url, poolclass=import_module("sqlalchemy").NullPool)
    model = model_in(database)

    async def use() -> None:
        async with aio.Client(URL) as client, module.AsyncSession(engine) as session:
            item = await session.get(model, 7)
            database.run("UPDATE items SET quantity = 9")
            async with client.lock(key).acquire() as guard:
                await guard.fence(session, model)
                assert item.id == 7
                assert (await session.get(model, 7)).quantity == 9

    asyncio.run(use())


def test_a_fence_that_is_never_awaited_fails_its_block(key: str) -> None:
    def run(statement: str) -> asyncio.Future[None]:
        return asyncio.get_running_loop().create_future()

    async def use() -> None:
        async with aio.Client(URL) as client, client.lock(key).acquire() as guard:
            guard.fence(run, dialect="postgresql").close()

    with pytest.raises(RuntimeError):
        asyncio.run(use())


def test_a_set_is_one_granted_call(key: str) -> None:
    granted: list[float] = []

    def record(name: str, value: float, labels: Mapping[str, str]) -> None:
        if name == "tenure_granted_total" and labels["class"] == "sets":
            granted.append(value)

    tenure.report_metrics(record)
    try:
        with tenure.Client(URL, class_="sets") as client:
            locks = client.lock_all([f"{key}:a", f"{key}:b"])
            with locks.acquire():
                assert locks.try_acquire() is None
        tenure.flush_metrics()
    finally:
        tenure.report_metrics(None)
    assert sum(granted) == 1
