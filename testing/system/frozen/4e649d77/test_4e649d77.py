"""Uses each public name that the release 4e649d77 introduced in Python, and checks its behaviour.

mypy checks it, and `cargo xtask compat` runs it, against today's package; do not edit.
Arguments have the widest type that the release accepts. The server's clock stands still, so each
TTL is exact.
"""

import asyncio
import contextlib
import logging
import os
import pickle
import queue
import sys
from collections.abc import Callable, Iterator
from datetime import timedelta
from logging.handlers import QueueHandler
from typing import Any, Literal

import pytest
import redis
import redis.asyncio
from typing_extensions import assert_type

import tenure
import tenure.asyncio as aio

URL = os.environ["TENURE_TEST_URL"]
ABSENT = -2

Reason = Literal["expired", "paused", "gone", "taken", "max_hold", "released", "stopped"]
Login = tuple[str] | tuple[str, str] | tuple[str, str, float | timedelta]


@pytest.fixture
def key(request: pytest.FixtureRequest) -> str:
    return f"4e649d77:{request.node.name}"


@pytest.fixture
def client() -> Iterator[tenure.Client]:
    with tenure.Client(URL, label="ann") as client:
        yield client


@pytest.fixture
def server() -> Iterator[Any]:
    with redis.Redis.from_url(URL) as server:
        server.execute_command("ACL SETUSER shop on >p@ss/word ~* &* +@all")
        yield server


def users(server: Any) -> set[str]:
    return {connection["user"] for connection in server.client_list()}


def use_aliases(
    key: tenure.Key,
    task_key: tenure.TaskKey,
    seconds: tenure.Seconds,
    reason: tenure.LossReason,
    credentials: tenure.Credentials,
) -> None:
    assert_type(key, str | bytes)
    assert_type(task_key, str | bytes | Callable[..., str | bytes])
    assert_type(seconds, float | timedelta)
    assert_type(reason, Reason)
    assert_type(credentials, Login)


def test_aliases() -> None:
    use_aliases("a", "a", 1, "gone", ("a",))
    assert isinstance(b"a", tenure.Key)
    assert isinstance(timedelta(), tenure.Seconds)


@pytest.mark.parametrize(("username", "password"), [("shop", "p@ss/word")])
def test_a_login(server: Any, username: str | None, password: str | None) -> None:
    with tenure.Client(URL, username=username, password=password) as client:
        [found] = assert_type(client.ping(), list[tenure.Server])
        assert found.trouble is None
        assert "shop" in users(server)

    async def refused() -> None:
        async with aio.Client(URL, username=username, password=password and "wrong") as client:
            assert_type(await client.ping(), list[tenure.Server])

    with pytest.raises(tenure.Invalid):
        asyncio.run(refused())


@pytest.mark.parametrize(
    "credentials", [lambda: ("shop", "p@ss/word"), lambda: ("shop", "p@ss/word", timedelta(1))]
)
def test_credentials(server: Any, credentials: Callable[[], Login] | None) -> None:
    async def ping() -> None:
        client = aio.Client(URL, credentials=credentials)
        await client.ping()
        assert "shop" in users(server)
        await client.aclose()
        with pytest.raises(tenure.Closed):
            await client.ping()

    asyncio.run(ping())
    with pytest.raises(tenure.Invalid):
        tenure.Client(URL, credentials=credentials, password="another")


@pytest.mark.parametrize("model", [redis.Redis, redis.asyncio.Redis])
@pytest.mark.parametrize(("prefix", "options"), [("p:", {"ttl": 60})])
def test_from_redis(key: str, model: Any, prefix: str | bytes, options: tenure.Options) -> None:
    given: object = model.from_url(URL, db=1)
    database: Any = redis.Redis.from_url(URL, db=1)
    with assert_type(tenure.Client.from_redis(given), tenure.Client) as client:
        with client.lock(key).acquire():
            assert database.ttl(key) == 10
    with tenure.Client.from_redis(redis=given, prefix=prefix, **options) as client:
        with client.lock(key).acquire():
            assert database.ttl(f"p:{key}") == 60

    async def use() -> None:
        assert_type(aio.Client.from_redis(given), aio.Client)
        client = aio.Client.from_redis(redis=given, prefix=prefix, **options)
        async with contextlib.aclosing(client), client.lock(key).acquire():
            assert database.ttl(f"p:{key}") == 60

    asyncio.run(use())
    database.close()


def test_busy_names_the_key_and_the_holder(client: tenure.Client, key: str) -> None:
    with client.lock(key).acquire():
        for wanted in (client.lock(key), client.lock_all([key, f"{key}:free"])):
            with pytest.raises(tenure.Busy) as caught:
                wanted.acquire(wait=0)
            assert assert_type(caught.value.key, str | bytes | None) == key
            assert assert_type(caught.value.holder, str | None) == "ann"


def test_a_loss_says_why_and_is_logged(client: tenure.Client, server: Any, key: str) -> None:
    records: queue.Queue[Any] = queue.Queue()
    handler = QueueHandler(records)
    handler.setLevel(logging.ERROR)
    logging.getLogger("tenure").addHandler(handler)
    with pytest.raises(tenure.Lost) as caught, client.lock(key).acquire() as guard:
        server.set(key, "another", ex=60)
        guard.revalidate()
    assert assert_type(caught.value.why, Reason) == "taken"
    assert tenure.Lost(*caught.value.args).reason == "taken"

    record = records.get(timeout=60)
    logging.getLogger("tenure").removeHandler(handler)
    assert (record.tenure_event, record.tenure_key) == ("lost", key)


@pytest.mark.parametrize("skip", [True])
def test_skip_if_busy(client: tenure.Client, key: str, skip: bool) -> None:
    @client.locked(key, skip_if_busy=skip)
    def skipping(number: int) -> str:
        return str(number)

    @client.locked(key, wait=0, skip_if_busy=False)
    def raising(number: int) -> str:
        return str(number)

    assert assert_type(skipping(1), str | None) == "1"
    assert assert_type(raising(1), str) == "1"
    with client.lock(key).acquire():
        assert skipping(1) is None
        with pytest.raises(tenure.Busy):
            raising(1)


@pytest.mark.parametrize("skip", [True])
def test_skip_if_busy_in_asyncio(key: str, skip: bool) -> None:
    client = aio.Client(URL)

    @client.locked(key, skip_if_busy=skip)
    async def skipping(number: int) -> str:
        return str(number)

    @client.locked(key, wait=0, skip_if_busy=False)
    async def raising(number: int) -> str:
        return str(number)

    async def use() -> None:
        assert assert_type(await skipping(1), str | None) == "1"
        assert assert_type(await raising(1), str) == "1"
        async with client, client.lock(key).acquire():
            assert await skipping(1) is None
            with pytest.raises(tenure.Busy):
                await raising(1)

    asyncio.run(use())


@pytest.mark.parametrize("kind", ["acquiring", "guard", "set", "run"])
def test_without_cancellation_a_block_outlives_its_loss(server: Any, key: str, kind: str) -> None:
    async def block(client: aio.Client) -> Any:
        lock = client.lock(key)
        if kind == "acquiring":
            return assert_type(lock.acquire().without_cancellation(), aio.Acquiring[aio.Guard])
        if kind == "guard":
            return assert_type((await lock.acquire()).without_cancellation(), aio.Guard)
        if kind == "set":
            guard = await client.lock_all([key]).acquire()
            return assert_type(guard.without_cancellation(), aio.SetGuard)
        run = await lock.once(tenure.Period.named("p"))
        assert run
        return assert_type(run.without_cancellation(), aio.Run)

    async def use() -> None:
        async with aio.Client(URL) as client, await block(client) as guard:
            server.set(key, "another", ex=60)
            with pytest.raises(tenure.Lost):
                await guard.revalidate()
            # A cancellation would arrive during this request.
            await client.ping()
            finished.append(kind)

    finished: list[str] = []
    with pytest.raises(tenure.Lost):
        asyncio.run(use())
    assert finished == [kind]


def test_pickles_keep_their_settings(client: tenure.Client, server: Any, key: str) -> None:
    originals = (client, client.lock(key, ttl=60), tenure.Period.named("p"))
    copy, lock, period = pickle.loads(pickle.dumps(originals))
    with copy, lock.once(period) as run:
        assert server.ttl(key) == 60
        assert client.lock(key).inspect().holder == "ann"
        with pytest.raises(TypeError):
            pickle.dumps(run)
    assert not client.lock(key).once(tenure.Period.named("p"))


def test_only_the_outermost_block_releases(client: tenure.Client, server: Any, key: str) -> None:
    with client.lock(key).acquire() as guard:
        with guard:
            pass
        assert server.ttl(key) == 10
    assert server.ttl(key) == ABSENT


def test_an_exit_with_zero_records_a_success(client: tenure.Client, key: str) -> None:
    run = client.lock(key).once(tenure.Period.named("p"))
    assert run
    with pytest.raises(SystemExit), run:
        sys.exit(0)
    past_run = client.lock(key).last_run()
    assert past_run is not None
    assert past_run.state == "succeeded"
