"""`read` and `commit` with the user's own Redis client."""

import asyncio
import contextlib
import os
import pickle
from urllib.parse import parse_qs, urlsplit

import pytest
import redis
import redis.asyncio
import valkey
import valkey.asyncio
from redis.backoff import NoBackoff

import tenure
import tenure.asyncio
from support import OPTIONS, PATIENCE
from support.waits import eventually, forever


class Blocking:
    """The blocking API in the shape of asyncio's, so that one test serves both."""

    tenure = tenure
    redis = redis

    @staticmethod
    async def done(result):
        return result

    @staticmethod
    @contextlib.asynccontextmanager
    async def block(manager):
        with manager as value:
            yield value


class Async:
    tenure = tenure.asyncio
    redis = redis.asyncio

    @staticmethod
    async def done(result):
        return await result

    @staticmethod
    def block(manager):
        return manager


class Shop(contextlib.AsyncExitStack):
    """A stock of 10, and clients of one API."""

    def __init__(self, api, url, key):
        super().__init__()
        self.api = Blocking if api == "blocking" else Async
        self.url = url
        self.stock = key
        self.lock_key = f"{{{key}}}:lock"

    async def open(self, client):
        return await self.enter_async_context(self.api.block(client))

    async def locks(self, address=None, **options):
        return await self.open(self.api.tenure.Client(address or self.url, **OPTIONS | options))

    async def redis(self, url=None, **settings):
        return await self.open(self.api.redis.Redis.from_url(url or self.url, **settings))

    async def guard(self, address=None, **options):
        client = await self.locks(address, **options)
        return await self.hold(client.lock(self.lock_key).acquire())

    async def hold(self, acquiring):
        """The guard, outside any block. Its client releases it."""
        self.kept = await self.api.done(acquiring)
        return self.kept

    async def read(self, guard, r, *command):
        return await self.api.done(guard.read(r, *command or ("GET", self.stock)))

    async def commit(self, guard, r, write=None):
        async with self.api.block(guard.commit(r)) as tx:
            write(tx) if write else tx.decr(self.stock)

    async def deduct(self, guard, r):
        left = int(await self.read(guard, r))
        await self.commit(guard, r, lambda tx: tx.set(self.stock, left - 1))

    async def assert_refuses(self, guard, r, kind, words):
        with pytest.raises(kind, match=words):
            await self.read(guard, r)
        with pytest.raises(kind, match=words):
            await self.commit(guard, r)


@pytest.fixture
def shop(api, url, server, key):
    server.set(key, 10)
    return Shop(api, url, key)


def first_address(setup):
    parts = urlsplit(os.environ[f"TENURE_TEST_{setup}_URL"])
    host, port = parts.netloc.split(",")[0].split(":")
    return host, int(port)


@pytest.mark.parametrize("protocol", [2, 3])
@pytest.mark.parametrize("decodes", [False, True])
async def test_reads_and_commits(shop, server, key, protocol, decodes):
    async with shop:
        r = await shop.redis(protocol=protocol, decode_responses=decodes)
        guard = await shop.guard()
        server.script_flush()
        await shop.deduct(guard, r)
        await shop.commit(guard, r, lambda tx: tx.decr(key).hset(f"{key}:h", mapping={"é": 1.5}))
        expected = ["é", "1.5"] if decodes else ["é".encode(), b"1.5"]
        assert await shop.read(guard, r, "HGETALL", f"{key}:h") == expected
        assert await shop.read(guard, r, "GET", f"{key}:none") is None
        assert await shop.read(guard, r, "HMGET", f"{key}:h", "none", "é") == [None, expected[1]]
        with pytest.raises(tenure.Invalid, match=r"command 2 has failed.*before it were applied"):
            await shop.commit(guard, r, lambda tx: tx.decr(key).lpush(key, 1).decr(key))
    assert server.get(key) == "7"


async def test_a_client_of_valkey_py(shop, server, url, key):
    package = valkey if shop.api is Blocking else valkey.asyncio
    async with shop:
        r = await shop.open(package.Valkey.from_url(url))
        client = await shop.open(shop.api.tenure.Client.from_redis(r, **OPTIONS))
        guard = await shop.hold(client.lock(shop.lock_key).acquire())
        server.script_flush()
        await shop.deduct(guard, r)
        server.delete(shop.lock_key)
        await shop.assert_refuses(guard, r, tenure.Refused, "nothing was written")

        cluster = await shop.open(package.ValkeyCluster(*first_address("CLUSTER")))
        await shop.api.done(cluster.set(key, 10))
        await shop.deduct(await shop.guard(os.environ["TENURE_TEST_CLUSTER_URL"]), cluster)
        assert await shop.api.done(cluster.get(key)) == b"9"
    assert server.get(key) == "9"


async def open_primary_of_sentinels(shop, address):
    [name] = parse_qs(urlsplit(address).query)["master_name"]
    sentinel = shop.api.redis.Sentinel([first_address("SENTINEL")])
    await shop.open(sentinel.sentinels[0])
    return await shop.open(sentinel.master_for(name))


async def test_a_commit_with_replicas_needs_its_receipt_at_the_locks_primary(shop, key):
    address = os.environ["TENURE_TEST_SENTINEL_URL"]
    async with shop:
        r = await open_primary_of_sentinels(shop, address)
        guard = await shop.guard(f"{address}&replicas=1")
        await shop.commit(guard, r)
        # As from a former primary, this reply is about a commit that the lock's primary lacks.
        r.execute_command = lambda *_: b"" if shop.api is Blocking else asyncio.sleep(0, b"")
        with pytest.raises(tenure.Unavailable, match="primary does not have it"):
            await shop.commit(guard, r)


async def test_a_call_without_an_answer_is_cancelled_after_the_ttl(url, key, monkeypatch):
    waits, cancelled = [], asyncio.Event()

    async def skip_time(_, timeout):
        waits.append(timeout)
        await asyncio.sleep(0)

    async def never_answer(*_):
        try:
            await asyncio.Event().wait()
        finally:
            cancelled.set()

    async with Shop("asyncio", url, key) as shop:
        r, guard = await shop.redis(), await shop.guard()
        with monkeypatch.context() as patch:
            patch.setattr(r, "execute_command", never_answer)
            patch.setattr(asyncio, "wait", skip_time)
            await shop.assert_refuses(guard, r, tenure.Unavailable, "no answer within 600s")
        await cancelled.wait()
    assert waits == [599, 1] * 2


@pytest.mark.parametrize("ending", [tenure.Unavailable, asyncio.CancelledError])
@pytest.mark.parametrize(
    ("version", "is_cancelled"),
    [("4.3.6", True), ("4.4.0", False), ("4.5.4", False), ("4.5.5", True)],
)
async def test_a_request_is_cancelled_only_if_redis_py_then_closes_its_connection(
    url, key, monkeypatch, ending, version, is_cancelled
):
    reply = asyncio.get_running_loop().create_future()

    async def give_up(*_, **__):
        if ending is asyncio.CancelledError:
            raise ending

    async with Shop("asyncio", url, key) as shop:
        r, guard = await shop.redis(), await shop.guard()
        with monkeypatch.context() as patch:
            patch.setattr(redis, "__version__", version)
            patch.setattr(r, "execute_command", lambda *_: reply)
            patch.setattr(asyncio, "wait", give_up)
            with pytest.raises(ending):
                await guard.read(r, "GET", key)
    assert reply.cancelled() == is_cancelled


async def test_each_exclusive_guard(shop, server, key):
    async with shop:
        r, client, done = await shop.redis(), await shop.locks(prefix="locks:"), shop.api.done
        token = (await done(client.lock(f"{key}:resumed").acquire())).detach()
        for acquiring in [
            lambda: client.lock(f"{key}:resumed").resume(token),
            client.lock_all([f"{key}:b", f"{key}:a"]).acquire,
            client.rw_lock(f"{key}:rw").write().acquire,
            client.semaphore(f"{key}:permits", 2).exclusive().acquire,
            lambda: client.election(f"{key}:leader").campaign("us"),
            lambda: client.lock(f"{key}:job").once(tenure.Period.every(3600)),
        ]:
            async with shop.api.block(await done(acquiring())) as guard:
                await shop.deduct(guard, r)
            await shop.assert_refuses(guard, r, tenure.Refused, "released")
    assert server.get(key) == "4"


async def test_a_cluster_needs_one_slot(shop, key):
    async with shop:
        r = await shop.open(shop.api.redis.RedisCluster(*first_address("CLUSTER")))
        await shop.api.done(r.set(key, 10))
        guard = await shop.guard(os.environ["TENURE_TEST_CLUSTER_URL"])
        await shop.deduct(guard, r)
        slot = redis.crc.key_slot(key.encode())
        apart = next(one for one in [b"a", b"b"] if redis.crc.key_slot(one) != slot)
        # The second lock is not in the cluster, so only redis-py can object.
        for holder in [guard, await shop.guard()]:
            with pytest.raises(tenure.Invalid, match=r"slot.*hash tag.*#renaming-a-lock"):
                await shop.commit(holder, r, lambda tx: tx.decr(key).set(apart, 1))
        assert await shop.api.done(r.get(key)) == b"9"


async def test_the_primary_of_sentinels(shop, key):
    address = os.environ["TENURE_TEST_SENTINEL_URL"]
    async with shop:
        r = await open_primary_of_sentinels(shop, address)
        await shop.api.done(r.set(key, 10))
        await shop.deduct(await shop.guard(address), r)
        assert await shop.api.done(r.get(key)) == b"9"


async def test_a_sharding_proxy_needs_the_hash_tag(shop, key):
    address = os.environ["TENURE_TEST_TWEMPROXY_URL"]
    async with shop:
        url = address.replace("redis+unix:", "unix:")
        r = await shop.redis(url, protocol=2, driver_info=None)
        await shop.api.done(r.set(key, 10))
        shop.lock_key = f"lock:{key}"
        await shop.assert_refuses(
            await shop.guard(address), r, tenure.Invalid, "proxy.*hash tag.*#renaming-a-lock"
        )
        assert await shop.api.done(r.get(key)) == b"10"


async def test_another_database_is_bad_input_and_no_loss(shop, key):
    async with shop:
        r = await shop.redis(db=1)
        guard = await shop.guard()
        await shop.assert_refuses(guard, r, tenure.Invalid, "another database")
        guard.ensure_held()
        assert not await shop.api.done(r.exists(key))


async def test_locks_that_cannot_guard_data(shop, server, key):
    async with shop:
        r, client = await shop.redis(), await shop.locks()
        for lock in [client.rw_lock(f"{key}:r").read(), client.semaphore(f"{key}:s", 2).permit()]:
            async with shop.api.block(lock.acquire()) as guard:
                await shop.assert_refuses(guard, r, tenure.Invalid, "readers and permit holders")
        quorum = await shop.locks(os.environ["TENURE_TEST_QUORUM_URL"], ttl=30)
        await shop.api.done(quorum.open_new(30))
        for other in [quorum, await shop.locks("memory://")]:
            async with shop.api.block(other.lock(shop.lock_key).acquire()) as guard:
                await shop.assert_refuses(guard, r, tenure.Invalid, "quorum")
    assert server.get(key) == "10"


@pytest.mark.parametrize(
    "rules",
    ["~* +@all -eval -evalsha", "~* +@all -decrby", "~KEY +@all", "~{KEY}* +@all"],
)
async def test_a_missing_permission(shop, server, key, rules):
    user = key.replace(":", "-")
    server.execute_command("ACL SETUSER", user, "on", ">pw", *rules.replace("KEY", key).split())
    async with shop:
        shop.callback(server.acl_deluser, user)
        r = await shop.redis(username=user, password="pw")
        with pytest.raises(tenure.Invalid, match=r"needs EVAL|add it to the ACL"):
            await shop.commit(await shop.guard(), r, lambda tx: tx.set(key, 0).decr(key))
    assert server.get(key) == "10"


@pytest.mark.parametrize(
    ("write", "kind", "words"),
    [
        (lambda tx: None, ValueError, "the block's own"),
        (lambda tx: tx.get("a"), tenure.Invalid, r"command 2 \(GET\)"),
        (lambda tx: tx.delete("a", "b"), tenure.Invalid, "more than one key"),
        (lambda tx: tx.ping(), tenure.Invalid, "no key"),
        (lambda tx: tx.set("a", None), tenure.Invalid, "NoneType"),
        (lambda tx: tx.execute(), TypeError, "end of its block"),
    ],
)
async def test_a_bad_block_writes_nothing(shop, server, key, write, kind, words):
    async with shop:
        guard, r = await shop.guard(), await shop.redis()
        with pytest.raises(kind, match=words):
            async with shop.api.block(guard.commit(r)) as tx:
                write(tx.decr(key))
                if kind is ValueError:
                    raise ValueError(words)
    assert server.get(key) == "10"


async def test_no_misuse_is_silent(shop, server, key):
    async with shop:
        guard, r = await shop.guard(), await shop.redis()
        other_api = redis.asyncio if shop.api is Blocking else redis
        for wrong in [r.pipeline(), other_api.Redis(), shop.url]:
            await shop.assert_refuses(guard, wrong, TypeError, "^redis: ")
        with pytest.warns(RuntimeWarning, match="never entered"):
            guard.commit(r)
        commit = guard.commit(r)
        with pytest.raises(tenure.Invalid, match="empty"):
            async with shop.api.block(commit) as tx:
                pass
        with pytest.raises(RuntimeError, match="has ended"):
            tx.decr(key)
        with pytest.raises(RuntimeError, match="only one block"):
            await shop.open(commit)
    assert server.get(key) == "10"


@pytest.mark.parametrize("retries", [0, 1])
async def test_a_commit_whose_reply_is_lost_runs_once(shop, server, proxy, key, retries):
    async with shop:
        r = await shop.redis(proxy.url, retry=shop.api.redis.retry.Retry(NoBackoff(), retries))
        guard = await shop.guard()
        await shop.commit(guard, r)
        proxy.requests.clear()
        proxy.lose_next_reply()
        if retries:
            await shop.commit(guard, r)
        else:
            with pytest.raises(tenure.Unavailable, match="may have been applied"):
                await shop.commit(guard, r)
        assert proxy.requests.count(b"EVALSHA") == 1 + retries
    assert server.get(key) == "8"


async def test_a_holder_that_has_not_noticed_its_loss_is_refused(shop, server, rival, key):
    async with shop:
        r, client = await shop.redis(), await shop.locks(renew=False)
        with pytest.raises(tenure.Refused) as caught:
            async with shop.api.block(client.lock(shop.lock_key).acquire()) as guard:
                await shop.read(guard, r)
                rival.lock(shop.lock_key).steal().release()
                await shop.commit(guard, r)
        assert guard.valid_for() is None
        # No cancellation is left over.
        await asyncio.sleep(0)
    assert server.get(key) == "10"
    copy = pickle.loads(pickle.dumps(caught.value))
    assert (type(copy), copy.args) == (tenure.Refused, caught.value.args)
    assert isinstance(copy, tenure.Lost)


def test_a_refusal_passes_nested_blocks_and_locked(blocking, server, key):
    @blocking.locked(f"{key}:lock")
    def sell():
        with tenure.current_guard() as guard, guard.commit(server) as tx:
            tx.set(key, 1)
            server.delete(guard.key)

    with pytest.raises(tenure.Refused):
        sell()
    assert not server.exists(key)


async def test_a_refusal_survives_the_cancellation_of_its_cleanup(aio, server, url, key):
    @aio.locked(f"{key}:lock")
    async def sell(r):
        guard = tenure.asyncio.current_guard()
        server.delete(guard.key)
        try:
            await guard.read(r, "GET", key)
        finally:
            await forever()

    async with redis.asyncio.Redis.from_url(url) as r:
        with pytest.raises(tenure.Refused):
            await sell(r)


@pytest.mark.parametrize("outcome", [tenure.Refused, tenure.Lost])
async def test_a_loss_waits_for_the_reply_to_a_commit(
    aio, server, proxy, key, monkeypatch, outcome
):
    monkeypatch.setattr("tenure.asyncio._watch._PATIENCE", PATIENCE)

    async def lose(guard):
        await eventually(lambda: b"tenure.commit." in proxy.requests)
        server.delete(guard.key)
        await guard.lost()
        await asyncio.sleep(0)
        if outcome is tenure.Lost:
            # The commit still finds its grant.
            server.set(guard.key, guard.token)
        proxy.resume()

    async with redis.asyncio.Redis.from_url(proxy.url, socket_timeout=None) as r:
        with pytest.raises(tenure.Lost) as caught:
            async with aio.lock(f"{key}:lock").acquire() as guard:
                await guard.read(r, "GET", key)
                proxy.pause()
                losing = asyncio.create_task(lose(guard))
                async with guard.commit(r) as tx:
                    tx.set(key, 1)
                pytest.fail("the block went on after its loss")
        await losing
    assert type(caught.value) is outcome
    assert server.exists(key) == (outcome is tenure.Lost)


async def test_a_loss_cancels_a_call_that_gets_no_answer(aio, server, proxy, key):
    async with redis.asyncio.Redis.from_url(proxy.url, socket_timeout=None) as r:
        with pytest.raises(tenure.Lost) as caught:
            async with aio.lock(f"{key}:lock").acquire() as guard:
                await guard.read(r, "GET", key)
                proxy.pause()
                server.delete(guard.key)
                async with guard.commit(r) as tx:
                    await tx.set(key, 1)
        assert b"EVALSHA" in proxy.requests
        assert type(caught.value) is tenure.Lost


async def test_a_cancelled_commit_does_not_run_after_the_release(aio, server, proxy, key):
    async def sell(r):
        async with aio.lock(f"{key}:lock").acquire() as guard:
            await guard.read(r, "GET", key)
            proxy.pause()
            async with guard.commit(r) as tx:
                tx.set(key, 1)

    def refusals():
        return server.info("errorstats").get("errorstat_NOTHELD", {"count": 0})["count"]

    async with redis.asyncio.Redis.from_url(proxy.url) as r:
        selling = asyncio.create_task(sell(r))
        await eventually(lambda: b"tenure.commit." in proxy.requests)
        selling.cancel()
        with pytest.raises(asyncio.CancelledError):
            await selling
        before = refusals()
        proxy.resume()
        await eventually(lambda: refusals() > before)
    assert not server.exists(key)


def test_no_driver_is_imported_unasked(programs):
    def main():
        import sys

        import tenure.asyncio

        print(
            *{"redis", "django", "sqlalchemy", "sqlite3"} & sys.modules.keys(), tenure.FENCE_TABLE
        )

    assert programs.run(main) == [tenure.FENCE_TABLE]
