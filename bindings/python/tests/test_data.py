"""`guard.data`."""

import asyncio
import contextlib
import gc
import http
import os
import pickle
import signal
import weakref
from unittest import mock

import pytest
import redis
import redis.asyncio
import valkey

import tenure
import tenure.asyncio
from support import OPTIONS, PATIENCE
from support.facade import Facade, running_loop
from support.waits import eventually, forever, until

MIB = 2**20

# The value of a commit that the proxy keeps back.
LATE = b"a late value"


@pytest.fixture
def lock_key(key):
    return f"{{{key}}}:lock"


@pytest.fixture
def data(client, server, key, lock_key):
    with client.lock(lock_key).acquire() as guard:
        yield guard.data
    server.delete(key)


@pytest.fixture
def copy_of(api):
    """`from_redis` of each API in turn. The client also passes through a pickle."""
    with running_loop() as loop, contextlib.ExitStack() as clients:

        def copy_of(source, **arguments):
            package = tenure if api == "blocking" else tenure.asyncio
            client = package.Client.from_redis(source, **OPTIONS, **arguments)
            client = pickle.loads(pickle.dumps(client))
            return clients.enter_context(client if api == "blocking" else Facade(client, loop))

        yield copy_of


def test_replies_are_plain_and_text_on_request(data, key):
    assert data.commit([("HSET", key, "é", 1.5), ["HSET", key, "empty", ""]]) is None
    assert data.read("HGETALL", key) == ["é".encode(), b"1.5", b"empty", b""]
    assert data.read("HMGET", key, "none", "é", "empty", decode=True) == [None, "1.5", ""]
    assert data.read("HLEN", key, decode=True) == 2
    assert data.read("GET", f"{key}:none") is None
    assert data.read("HGETALL", f"{key}:none") == []


def test_several_reads_keep_each_nil_in_its_place(data, key):
    data.commit([("HSET", key, "a", "é")])
    none = ("GET", f"{key}:none")
    reads = [none, ["HMGET", key, "x", "a", "y"], ("HLEN", key), ("SMEMBERS", none[1]), none]
    assert data.read_all(reads) == [None, [None, "é".encode(), None], 1, [], None]
    assert data.read_all(iter(reads), decode=True) == [None, [None, "é", None], 1, [], None]
    assert data.read_all([none, none]) == [None, None]
    for read in reads:
        assert data.read_all([read]) == [data.read(*read)]


def test_one_read_looks_up_7000_members_and_no_more(data: tenure.Data, key: str) -> None:
    data.commit([("SADD", key, 1, 6_999)])
    assert data.read("SMISMEMBER", key, *range(7_000)) == [0, 1, *[0] * 6_997, 1]
    with pytest.raises(tenure.Invalid, match="more than 7000 arguments; split it"):
        data.read("SMISMEMBER", key, *range(7_001))


def test_one_failing_read_fails_the_call_and_is_named(data, key):
    data.commit([("SET", key, 9)])
    with pytest.raises(tenure.Invalid, match=r"command 2 \(HLEN\).*WRONGTYPE"):
        data.read_all([("GET", key), ("HLEN", key)])
    with pytest.raises(tenure.Invalid, match=r"command 2 \(DEL\)"):
        data.read_all([("GET", key), ("DEL", key)])
    assert data.read_all([("GET", key)]) == [b"9"]


def test_a_bad_list_of_reads_sends_nothing(connect, proxy, key):
    good = ("GET", f"{key}:data")
    with connect(proxy.url).lock(key).acquire() as guard:
        for commands, kind, words in [
            ("GET a", TypeError, '^commands: .*"GET".*not str'),
            ({good}, TypeError, "^commands: .*not set"),
            (list(good), TypeError, '^command 1: .*a tuple or a list.*"GET"'),
            ([good, ("GET", None)], tenure.Invalid, "^command 2: .*not NoneType"),
            ([], tenure.Invalid, "the read is empty"),
            ([good] * 10_001, tenure.Invalid, "limit is 10000"),
        ]:
            with pytest.raises(kind, match=words):
                guard.data.read_all(commands)
        with pytest.raises(TypeError, match="positional arguments"):
            guard.data.read_all(good, good)
        with pytest.raises(TypeError, match=r"^decode: "):
            guard.data.read_all([good], decode="gbk")
    assert good[1].encode() not in proxy.requests


def test_values_are_written_as_redis_py_writes_them(data, server, key):
    values = ["票", b"\0\r\n\xff", bytearray(b"a"), memoryview(b"b"), -(2**70), 0.1, 2.0, 1e100]
    data.commit(("RPUSH", key, value) for value in values)
    assert data.read("LRANGE", key, 0, -1) == list(map(server.get_encoder().encode, values))


def test_subclasses_of_numbers_are_written_as_numbers(data, key):
    class Price(float):
        def __repr__(self):
            return "Price()"

    data.commit([("RPUSH", key, http.HTTPStatus.OK, Price(1.5))])
    assert data.read("LRANGE", key, 0, -1) == [b"200", b"1.5"]


def test_a_large_binary_value_arrives_whole(data, key):
    value = os.urandom(17 * MIB)
    data.commit([("SET", key, value)])
    # pytest would take minutes to show the difference.
    is_whole = data.read("GET", key) == value
    assert is_whole


def test_a_long_list_arrives_whole(data, server, key):
    values = [b"%d" % number for number in range(20_000)]
    server.rpush(key, *values)
    assert data.read("LRANGE", key, 0, -1) == values


def test_a_request_or_reply_beyond_the_limit_is_invalid(data, server, key):
    with pytest.raises(tenure.Invalid, match="limit is 32 MiB"):
        data.commit([("SET", key, bytes(32 * MIB + 1))])
    assert not server.exists(key)
    server.setrange(key, 33 * MIB, "x")
    with pytest.raises(tenure.Invalid, match="exceeds 32 MiB"):
        data.read("GET", key)
    assert data.read("EXISTS", key) == 1


def test_bad_input_sends_nothing(connect, proxy, key):
    good = ("SET", f"{key}:data", 1)
    with connect(proxy.url).lock(key).acquire() as guard:
        for commands, kind, words in [
            (None, TypeError, "^commands: .*not NoneType"),
            ("SET a 1", TypeError, "^commands: .*not str"),
            ({good}, TypeError, "^commands: .*not set"),
            (good, TypeError, "^command 1: .*a tuple or a list"),
            ([], tenure.Invalid, "empty"),
            ([good, ()], tenure.Invalid, "command 2 has no key"),
            ([good, (*good, None)], tenure.Invalid, "^command 2: .*not NoneType"),
            ([good, (*good, True)], tenure.Invalid, "^command 2: .*not bool"),
            ([good, (*good, [1])], tenure.Invalid, "^command 2: .*not list"),
            ([good, (*good, "\ud800")], tenure.Invalid, "^command 2: .*cannot encode"),
        ]:
            with pytest.raises(kind, match=words):
                guard.data.commit(commands)
        for command in [(), ("GET",), (good,), (redis.Redis.from_url(proxy.url), "GET", good[1])]:
            with pytest.raises(tenure.Invalid, match="command"):
                guard.data.read(*command)
        with pytest.raises(TypeError, match=r"^decode: "):
            guard.data.read("GET", good[1], decode="gbk")
        assert good[1].encode() not in proxy.requests
        guard.data.commit([good])


def test_calls_go_on_after_a_known_failure(data, key):
    with pytest.raises(tenure.Invalid, match=r"command 2 has failed.*before it were applied"):
        data.commit([("SET", key, b"\xff"), ("LPUSH", key, 1), ("DEL", key)])
    with pytest.raises(tenure.Invalid, match=r"command 2 \(GET\)"):
        data.commit([("DEL", key), ("GET", key)])
    with pytest.raises(tenure.Invalid, match="DEL"):
        data.read("DEL", key)
    with pytest.raises(tenure.Invalid, match=r"^decode: .*decode=False"):
        data.read("GET", key, decode=True)
    assert data.read("GET", key) == b"\xff"


def test_each_exclusive_guard_has_data_with_the_copied_decoding(copy_of, server, key):
    client = copy_of(server, prefix="locks:")
    token = client.lock(f"{key}:resumed").acquire().detach()
    for acquire in [
        lambda: client.lock(f"{key}:resumed").resume(token),
        client.lock_all([f"{key}:b", f"{key}:a"]).acquire,
        client.rw_lock(f"{key}:rw").write().acquire,
        client.semaphore(f"{key}:permits", 2).exclusive().acquire,
        lambda: client.election(f"{key}:leader").campaign("us"),
        lambda: client.lock(f"{key}:job").once(tenure.Period.every(3600)),
    ]:
        with acquire() as guard:
            guard.data.commit([("INCR", key)])
            assert guard.data.read("GET", key) == server.get(key)
            assert guard.data.read_all([("GET", key)]) == [server.get(key)]
        with pytest.raises(tenure.Refused, match="released"):
            guard.data.read_all([("GET", key)])
        with pytest.raises(tenure.Refused, match="released"):
            guard.data.commit([("INCR", key)])
    assert server.get(key) == "6"


@pytest.mark.parametrize("library", [redis, redis.asyncio, valkey])
def test_from_redis_keeps_the_encoding_of_the_data(copy_of, library, url, key, lock_key):
    source = library.from_url(url, decode_responses=True, encoding="gbk", encoding_errors="replace")
    with copy_of(source, replace={"encoding": None}).lock(lock_key).acquire() as guard:
        guard.data.commit([("SET", key, "票🎫")])
        assert guard.data.read("GET", key) == "票?"
        assert guard.data.read("GET", key, decode=False) == "票?".encode("gbk")
        assert guard.data.read_all([("GET", key)], decode=False) == ["票?".encode("gbk")]


@pytest.mark.parametrize("query", ["decode_responses=True", "db=0&decodeResponses=1"])
def test_an_address_that_asks_for_text_needs_decode(connect, url, key, lock_key, query):
    with connect(f"{url}?{query}").lock(lock_key).acquire() as guard:
        guard.data.commit([("SET", key, "paid")])
        assert guard.data.read("GET", key, decode=True) == "paid"
        assert guard.data.read_all([("GET", key)], decode=False) == [b"paid"]
        with pytest.raises(tenure.Invalid, match=r"^decode: .*decode=True"):
            guard.data.read("GET", key)
        with pytest.raises(tenure.Invalid, match=r"^decode: .*decode=True"):
            guard.data.read_all([("GET", key)])


@pytest.mark.parametrize("query", ["decode_responses=False", "db=0"])
def test_any_other_address_gives_bytes(connect, url, key, lock_key, query):
    with connect(f"{url}?{query}").lock(lock_key).acquire() as guard:
        guard.data.commit([("SET", key, "paid")])
        assert guard.data.read("GET", key) == b"paid"


def test_a_pickled_client_needs_decode_too(url, key, lock_key):
    pickled = pickle.dumps(tenure.Client(f"{url}?decode_responses=True", **OPTIONS))
    with pickle.loads(pickled) as client, client.lock(lock_key).acquire() as guard:
        with pytest.raises(tenure.Invalid, match=r"^decode: "):
            guard.data.read("GET", key)


def test_a_custom_encoder_is_refused_only_for_data(copy_of, url, key, lock_key):
    class Encoder(redis.asyncio.connection.Encoder):
        pass

    lock = copy_of(redis.asyncio.from_url(url, encoder_class=Encoder)).lock(lock_key)
    with lock.acquire() as guard, pytest.raises(tenure.Invalid, match=r"^encoder_class: "):
        guard.data.commit([("SET", key, 1)])


@pytest.mark.parametrize("setup", ["PASSWORD", "TLS", "CLUSTER", "SENTINEL"])
def test_each_setup(connect, key, lock_key, setup):
    replicas = 1 if setup == "SENTINEL" else None
    client = connect(os.environ[f"TENURE_TEST_{setup}_URL"], replicas=replicas)
    with client.lock(lock_key).acquire() as guard:
        guard.data.commit([("SET", key, 9)])
        assert guard.data.read("GET", key) == b"9"
        assert guard.data.read_all([("GET", key), ("GET", f"{{{key}}}:none")]) == [b"9", None]


def test_locks_that_cannot_guard_data(client, connect, key, lock_key):
    for lock in [client.rw_lock(lock_key).read(), connect("memory://").lock(lock_key)]:
        with lock.acquire() as guard, pytest.raises(tenure.Invalid, match=r"readers|quorum"):
            guard.data.read("GET", key)


def test_a_set_that_has_lost_one_lock_is_refused(blocking, server, key):
    locks = blocking.lock_all([f"{key}:a", f"{key}:b"])
    with pytest.raises(tenure.Refused), locks.acquire() as guard:
        server.delete(f"{key}:b")
        guard.data.commit([("SET", key, 1)])
    assert not server.exists(key)


async def test_no_call_follows_a_cancelled_commit(proxy, key, lock_key):
    client = tenure.asyncio.Client(proxy.url, **OPTIONS)
    async with client, client.lock(lock_key).acquire() as guard:
        proxy.pause(only_with=LATE)
        commit = asyncio.create_task(guard.data.commit([("SET", key, LATE)]))
        await eventually(lambda: LATE in proxy.requests)
        commit.cancel()
        with pytest.raises(asyncio.CancelledError):
            await commit
        proxy.resume()
        with pytest.raises(tenure.Unavailable, match="earlier commit"):
            await guard.data.read("GET", key)
        with pytest.raises(tenure.Unavailable, match="earlier commit"):
            await guard.data.read_all([("GET", key)])
    # Not even the end of the lease turns this into a refusal.
    with pytest.raises(tenure.Unavailable, match="earlier commit"):
        await guard.data.commit([("SET", key, 2)])


async def test_a_cancelled_read_answers_no_other(proxy, key, lock_key):
    client = tenure.asyncio.Client(proxy.url, **OPTIONS)
    async with client, client.lock(lock_key).acquire() as guard:
        await guard.data.commit([("HSET", key, "first", 1, "second", 2)])
        proxy.pause()
        read = asyncio.create_task(guard.data.read("HGET", key, "first"))
        await eventually(lambda: b"HGET" in proxy.requests)
        read.cancel()
        await asyncio.wait([read])
        proxy.resume()
        assert await guard.data.read("HGET", key, "second") == b"2"


async def test_a_loss_during_a_retried_commit_is_no_refusal(proxy, server, key, lock_key):
    async def lose(guard):
        await eventually(lambda: LATE in proxy.requests)
        server.delete(lock_key)
        with pytest.raises(tenure.Lost):
            await guard.revalidate()

    async with tenure.asyncio.Client(proxy.url, **OPTIONS) as client:
        with pytest.raises(tenure.Lost) as caught:
            try:
                raise tenure.Refused("of the first attempt")
            except tenure.Refused:
                async with client.lock(lock_key).acquire() as guard:
                    proxy.pause(only_with=LATE)
                    losing = asyncio.create_task(lose(guard))
                    await guard.data.commit([("SET", key, LATE)])
        await losing
    assert type(caught.value) is tenure.Lost


async def test_a_refusal_survives_the_cancellation_of_its_cleanup(
    aio, server, key, lock_key, monkeypatch
):
    monkeypatch.setattr("tenure.asyncio._watch._PATIENCE", PATIENCE)
    with pytest.raises(tenure.Refused):
        async with aio.lock(lock_key).acquire() as guard:
            server.delete(lock_key)
            try:
                await guard.data.commit([("SET", key, 1)])
            finally:
                await forever()


def test_after_ctrl_c_in_a_commit_a_loss_does_not_hide_the_doubt(programs, proxy, key, lock_key):
    def program(url, key, lock_key, late):
        signal.signal(signal.SIGINT, signal.default_int_handler)
        lock = tenure.Client(url, **OPTIONS).lock(lock_key)
        try:
            with lock.acquire() as guard:
                with contextlib.suppress(KeyboardInterrupt):
                    guard.data.commit([("SET", key, late)])
                lock.force_release()
                guard.lost()
                guard.data.commit([("SET", key, 2)])
        except tenure.Error as error:
            print(type(error).__name__)

    proxy.pause(only_with=LATE)
    running = programs.start(program, proxy.url, key, lock_key, LATE)
    until(lambda: LATE in proxy.requests)
    running.process.send_signal(signal.SIGINT)
    assert running.wait() == (0, ["Unavailable"])


def test_a_commit_blocks_only_its_greenlet_and_can_be_killed(programs, proxy, key, lock_key):
    def program(url, key, lock_key, late):
        import gevent.monkey
        import gevent.socket

        gevent.monkey.patch_all()
        with tenure.Client(url, **OPTIONS).lock(lock_key).acquire() as guard:
            commit = gevent.spawn(guard.data.commit, [("SET", key, late)])
            gevent.socket.wait_read(0)
            commit.kill()
            try:
                guard.data.read("GET", key)
            except tenure.Unavailable as error:
                print("earlier commit" in str(error))

    proxy.pause(only_with=LATE)
    running = programs.start(program, proxy.url, key, lock_key, LATE)
    until(lambda: LATE in proxy.requests)
    running.proceed()
    assert running.finish() == ["True"]


def test_a_forked_child_writes_only_with_its_own_guard(programs, url, server, key, lock_key):
    def program(url, key, lock_key):
        lock = tenure.Client(url, **OPTIONS).lock(lock_key)

        def count():
            for _ in range(20):
                with lock.acquire() as guard:
                    guard.data.commit([("SET", key, int(guard.data.read("GET", key)) + 1)])

        with lock.acquire() as inherited:
            inherited.data.commit([("SET", key, 0)])
            if os.fork() == 0:
                try:
                    inherited.data.commit([("SET", key, 100)])
                except tenure.Refused:
                    print("refused")
                count()
                os._exit(0)
            input()
        count()
        os.wait()

    running = programs.start(program, url, key, lock_key)
    running.expect("refused")
    running.proceed()
    running.finish()
    assert server.get(key) == "40"


def test_data_leaves_no_cycle_that_would_keep_its_guard(blocking, key, lock_key):
    gc.disable()
    try:
        with blocking.lock(lock_key).acquire() as guard:
            guard.data.read("GET", key)
        find = weakref.ref(guard)
        del guard
        assert find() is None
    finally:
        gc.enable()


@pytest.mark.parametrize("package", [tenure, tenure.asyncio])
def test_a_fake_may_have_data_of_its_own(package):
    class Fake(package.Guard):
        def __init__(self):
            self.data = {"stock": 1}

    assert Fake().data == {"stock": 1}


async def test_autospec_finds_the_methods():
    guard = mock.create_autospec(tenure.asyncio.Guard, instance=True)
    await guard.data.commit([("SET", "stock", 1)])
    guard.data.commit.assert_awaited_once_with([("SET", "stock", 1)])
