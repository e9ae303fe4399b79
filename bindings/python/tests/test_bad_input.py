"""Bad input names its argument, and sends nothing."""

import contextlib
import math
from datetime import date, timedelta

import pytest
import redis
import redis.asyncio

import tenure
import tenure.asyncio
from tenure import Period

TIMES = ["ttl", "max_hold", "min_hold", "min_validity", "node_limit", "fence_retention", "max_ttl"]
FLAGS = ["renew", "other_libraries", "overwrite_data", "repair"]
NO_TIMES = ["10", True, [1]]
BAD_TIMES = [-1, math.nan, -math.inf, 10**400, timedelta(seconds=-1)]


@pytest.fixture
def client(proxy, connect, key):
    """A client that must send nothing about any key."""
    client = connect(proxy.url, prefix=key)
    yield client
    # Whatever was sent before has arrived when this is answered.
    client.lock("/last").inspect()
    assert proxy.requests.count(key.encode()) == proxy.requests.count(f"{key}/last".encode()) > 0


@contextlib.contextmanager
def refused(kind, name):
    with pytest.raises(kind, match=rf"\b{name}\b") as raised:
        yield
    assert kind is TypeError or isinstance(raised.value, tenure.Invalid)


def test_another_schedule_is_refused_in_the_terms_of_python():
    # Far from today, so that the job does not become due during the test.
    month = (date.today() + timedelta(days=180)).month
    with tenure.Client("memory://") as client:
        lock = client.lock("report")
        lock.once(Period.cron(f"0 11 1 {month} *", "UTC")).succeed()
        with pytest.raises(tenure.Invalid, match="old one with the period's option `was` to"):
            lock.once(Period.cron(f"0 10 1 {month} *", "UTC"))


def test_the_tests_know_all_options():
    assert {*TIMES, *FLAGS, "label", "class_"} == set(tenure.Options.__annotations__)


def test_times(client):
    for name in TIMES:
        for value in NO_TIMES:
            with refused(TypeError, name):
                client.lock("k", **{name: value})
        for value in [*BAD_TIMES, math.inf]:
            with refused(ValueError, name):
                client.lock("k", **{name: value})


@pytest.mark.parametrize(
    ("name", "value"),
    [
        ("ttl", 0.05),
        ("ttl", 2**62),
        ("max_hold", 0),
        ("min_hold", 0),
        ("min_validity", 10**6),
        ("node_limit", 0),
        ("fence_retention", 0.5),
        ("max_ttl", 1),
        ("label", "x" * 65),
    ],
)
def test_options_out_of_range(client, name, value):
    with refused(ValueError, name):
        client.lock("k", **{name: value}).acquire()
    with refused(ValueError, name):
        client.lock_all(["k", "l"], **{name: value}).try_acquire()


def test_flags_and_labels(client):
    for name in [*FLAGS, "label"]:
        with refused(TypeError, name):
            client.lock("k", **{name: 1})
    with refused(ValueError, "label"):
        client.lock("k", label="\ud800")


def test_unknown_options_get_advice(client):
    with pytest.raises(TypeError, match=r"^tll: .*\bttl\b"):
        client.lock("k", tll=1)
    with pytest.raises(TypeError, match=r"^timeout: .*renew=False.*max_hold"):
        client.lock("k", timeout=1)
    with pytest.raises(TypeError, match=r"^blocking_timeout: .*acquire\(wait="):
        client.lock("k", blocking_timeout=1)


def test_waits(client):
    lock = client.lock("k")
    calls = [
        lock.acquire,
        client.lock_all(["k"]).acquire,
        lambda wait: lock.once(Period.every(60), wait=wait),
        lambda wait: client.election("k").campaign("a", wait=wait),
        lambda wait: client.locked("k", wait=wait),
    ]
    for call in calls:
        for value in NO_TIMES:
            with refused(TypeError, "wait"):
                call(wait=value)
        for value in BAD_TIMES:
            with refused(ValueError, "wait"):
                call(wait=value)


def test_keys(client):
    for value in [None, 7, ["k"]]:
        with refused(TypeError, "key"):
            client.lock(value)
    for value in ["", "k" * 10**6, "\ud800", "k:tenure:fence"]:
        with refused(ValueError, "key"):
            client.lock(value).acquire()
    for value in ["ab", b"ab", None, ["k", 7]]:
        with refused(TypeError, "keys"):
            client.lock_all(value)
    with refused(ValueError, "keys"):
        client.lock_all([]).acquire()
    with refused(ValueError, "the number of locks"):
        client.lock_all(str(number) for number in range(1025)).acquire()


def test_tokens(client):
    lock = client.lock("k")
    for call in [lock.resume, lock.release]:
        with refused(TypeError, "token"):
            call(None)
        with refused(ValueError, "token"):
            call("")


def test_shares(client):
    for name, call in [
        ("limit", lambda value: client.semaphore("k", value)),
        ("permits", client.semaphore("k", 3).permits),
    ]:
        for value in [1.0, "1", True]:
            with refused(TypeError, name):
                call(value)
        for value in [0, -1, 2**32]:
            with refused(ValueError, name):
                call(value)
    with refused(ValueError, "permits"):
        client.semaphore("k", 3).permits(4)
    with refused(ValueError, "permits"):
        client.semaphore("k", 1000).permits(101).acquire()
    with refused(TypeError, "guard"):
        client.rw_lock("k").downgrade("token")


def test_candidates(client):
    with refused(TypeError, "value"):
        client.election("k").campaign(7)
    with refused(ValueError, "value"):
        client.election("k").campaign("x" * 1000)


def test_periods(client):
    lock = client.lock("k")
    for kind, name, call in [
        (TypeError, "period", lambda: 60),
        (TypeError, "length", lambda: Period.every("1h")),
        (ValueError, "(length|every)", lambda: Period.every(0)),
        (TypeError, "name", lambda: Period.named(1)),
        (ValueError, "(name|period)", lambda: Period.named("")),
        (ValueError, "keep", lambda: Period.named("a", keep=0)),
        (ValueError, "retries", lambda: Period.named("a", retries=-1)),
        (TypeError, "retry", lambda: Period.named("a", retry=1)),
        (ValueError, "expression", lambda: Period.cron("daily", "UTC")),
        (ValueError, "zone", lambda: Period.cron("0 3 * * *", "Mars/Olympus")),
        (TypeError, "was", lambda: Period.cron("0 3 * * *", "UTC", was="0 2 * * *")),
        (ValueError, "was", lambda: Period.cron("0 3 * * *", "UTC", was=Period.every(60))),
    ]:
        with refused(kind, name):
            lock.once(call())


@pytest.mark.parametrize("form", ["{}\r", "{} ", "\ufeff{}", '"{}"'])
def test_stray_characters_in_a_prefix_or_a_period(client: tenure.Client, form: str) -> None:
    for kind in [tenure.Client, tenure.asyncio.Client]:
        with refused(ValueError, "prefix"):
            kind("memory://", prefix=form.format("lock:"))
    with refused(ValueError, "period"):
        client.lock("k").once(Period.named(form.format("v7")))


def test_clients(connect, url):
    for value in [None, 6379, b"redis://127.0.0.1", [url, None]]:
        with refused(TypeError, "address"):
            connect(value)
    for value in ["", [], "http://127.0.0.1", f"{url}?colour=red", f"{url}\ud800"]:
        with refused(ValueError, "address"):
            connect(value)
    for name in ["prefix", "password_file", "ttl", "decode_responses"]:
        with refused(TypeError, name):
            connect(url, **{name: object()})


@pytest.mark.parametrize("kind", [redis.Redis, redis.asyncio.Redis])
def test_a_redis_client_as_the_address_points_to_from_redis(connect, url, kind):
    with pytest.raises(TypeError, match=r"^address: .*not Redis; .*Client\.from_redis"):
        connect(kind.from_url(url))


def test_a_command_instead_of_a_redis_client_points_to_guard_data(connect):
    client = connect("memory://")
    for guard in [
        client.lock("a").acquire(),
        client.lock_all(["b", "c"]).acquire(),
        client.lock("d").once(Period.named("job")),
    ]:
        with guard:
            with pytest.raises(TypeError, match=r"^redis: .*not str; .*guard\.data\.read$"):
                guard.read("GET", "k")
            with pytest.raises(TypeError, match=r"^redis: .*not list; .*guard\.data\.commit$"):
                guard.commit([("SET", "k", 1)])


def test_a_guard_stays_held_after_bad_input(connect, url, key):
    lock = connect(url).lock(key)
    with lock.acquire() as guard:
        with refused(TypeError, "ttl"):
            guard.extend(None)
        for value in [*BAD_TIMES, 0, 2**62]:
            with refused(ValueError, "ttl"):
                guard.extend(value)
    with lock.once(Period.named("a")) as run:
        for kind, code in [(TypeError, "1"), (ValueError, 2**31)]:
            with refused(kind, "code"):
                run.fail(code)
        run.ensure_held()


@pytest.mark.parametrize("time", [1e-12, 2**53 / 1000, 2**63 - 1024, timedelta.max])
def test_extreme_times_cause_no_panic(connect, key, capfd, time):
    client = connect("memory://")
    calls = [
        lambda: client.lock(key).acquire(wait=time).release(),
        lambda: client.lock_all([key]).acquire(wait=time).release(),
        lambda: client.lock(key).once(Period.every(time), wait=time).withdraw(),
        lambda: client.lock(key).once(Period.every(60, delayed_by=time), wait=time).withdraw(),
        lambda: client.lock(key).once(Period.cron("@daily", "UTC", tolerance=time)).withdraw(),
        lambda: client.open_new(time),
    ]
    for call in calls:
        with contextlib.suppress(tenure.Error):
            call()
    for name in TIMES:
        with contextlib.suppress(tenure.Error), client.lock(name, **{name: time}).acquire():
            pass
    client.lock("last").acquire().release()
    assert "panicked" not in capfd.readouterr().err


def test_with_on_a_lock_shows_the_right_form(client, api):
    start = "async with" if api == "asyncio" else "with"
    for lock, form in [
        (client.lock("k"), r"lock\.acquire\(\)"),
        (client.lock_all(["k"]), r"locks?\.acquire\(\)"),
        (client.semaphore("k", 2), r"semaphore\.permit\(\)\.acquire\(\)"),
        (client.rw_lock("k"), r"lock\.read\(\)\.acquire\(\)"),
        (client.election("k"), r"election\.campaign\(value\)"),
    ]:
        with pytest.raises(TypeError, match=f"`{start} {form}"), lock:
            pytest.fail("the block ran without the lock")
