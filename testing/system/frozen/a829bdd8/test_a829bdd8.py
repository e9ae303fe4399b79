"""Runs each function of `api_a829bdd8`, and checks the behaviour that users of a829bdd8 rely on.

`cargo xtask compat` runs it against today's package; do not edit. Most tests run with the blocking
API and with that for asyncio. The server's clock stands still, so each TTL is exact.
"""

import asyncio
import inspect
import os
import types
import typing
from collections.abc import Iterator
from contextlib import AsyncExitStack, ExitStack
from datetime import timedelta
from pathlib import Path
from typing import Any, Literal

import api_a829bdd8 as api
import pytest
import redis

import tenure
import tenure.asyncio as aio

# The frozen functions drop guards, which the end of each test releases.
pytestmark = pytest.mark.filterwarnings("ignore::RuntimeWarning")

only_asyncio = pytest.mark.parametrize("w", ["asyncio"], indirect=True)

HOUR = 3600
ABSENT = -2


class World:
    """A client of either API, and a connection of redis-py that shows what it has stored."""

    def __init__(self, is_async: bool, key: str) -> None:
        self.is_async = is_async
        self.key = key
        self.url = os.environ["TENURE_TEST_URL"]
        self.module: Any = aio if is_async else tenure
        self.client = self.module.Client(self.url, label="ann")
        self.redis: Any = redis.Redis.from_url(self.url)
        self.loop = asyncio.new_event_loop()
        self._results: list[Any] = []
        self._locks = 0

    def wait(self, result: Any) -> Any:
        """The result of a call of either API."""
        return self.loop.run_until_complete(result) if inspect.isawaitable(result) else result

    def call(self, name: str, /, **arguments: Any) -> list[Any]:
        """Calls a frozen function, and returns the values that it has given to `assert_type`."""
        function = getattr(api, f"use_{name}", None)
        if self.is_async:
            function = getattr(api, f"use_aio_{name}", function)
        assert function is not None
        # The functions for asyncio take no timeout.
        taken = {name: arguments[name] for name in inspect.signature(function).parameters}
        self._results = []
        self.wait(function(**taken))
        return self._results

    def assert_type(self, value: Any, kind: Any) -> Any:
        assert has_type(value, kind), f"{value!r} is no {kind}"
        self._results.append(value)
        return value

    def new_lock(self, **options: Any) -> Any:
        self._locks += 1
        return self.client.lock(f"{self.key}:{self._locks}", **options)

    def new_guard(self) -> Any:
        return self.wait(self.new_lock().acquire())

    def new_run(self) -> Any:
        return self.wait(self.new_lock().once(tenure.Period.named("p")))

    def last_run(self, key: str) -> Any:
        return self.wait(self.client.lock(key).last_run())

    def lose(self, guard: Any, key: str) -> Any:
        self.redis.set(key, "another", ex=HOUR)
        with pytest.raises(tenure.Lost):
            self.wait(guard.revalidate())
        return guard

    def ttl(self, key: str) -> Any:
        return self.redis.ttl(key)


@pytest.fixture(params=["blocking", "asyncio"])
def w(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> Iterator[World]:
    world = World(request.param == "asyncio", f"a829bdd8:{request.node.name}")
    monkeypatch.setattr(api, "assert_type", world.assert_type)
    yield world
    world.wait(world.client.close())
    world.loop.close()
    world.redis.close()


def has_type(value: object, kind: Any) -> bool:
    origin = typing.get_origin(kind)
    if origin is Literal:
        return value in typing.get_args(kind)
    if origin in (types.UnionType, typing.Union):
        return any(has_type(value, one) for one in typing.get_args(kind))
    return isinstance(value, int | float if kind is float else origin or kind)


class Several:
    """Passes for one object, and forwards each use to one of several real ones.

    A frozen function may acquire one lock twice, or extend a lease after its loss. So each use of
    a name in `others` goes to the next object of its list, which is in the state that it needs.
    """

    def __init__(self, usual: Any, **others: list[Any]) -> None:
        self._usual = usual
        self._others = {name: iter(objects) for name, objects in others.items()}

    def __getattr__(self, name: str) -> Any:
        return getattr(next(self._others[name]) if name in self._others else self._usual, name)

    def __bool__(self) -> bool:
        return bool(self._usual.__bool__())

    def __enter__(self) -> Any:
        self._block = ExitStack()
        return self._block.enter_context(self._usual)

    def __exit__(self, *details: Any) -> None:
        self._block.__exit__(*details)

    async def __aenter__(self) -> Any:
        self._async_block = AsyncExitStack()
        return await self._async_block.enter_async_context(self._usual)

    async def __aexit__(self, *details: Any) -> None:
        await self._async_block.__aexit__(*details)


def test_defaults(w: World) -> None:
    client = w.module.Client(w.url)
    guard = w.wait(client.lock(w.key).acquire())
    assert w.ttl(w.key) == 10
    assert w.wait(client.lock(w.key).inspect()).holder.endswith(f"/{os.getpid()}")
    assert guard.slots == ()
    w.wait(client.close())
    assert w.ttl(w.key) == ABSENT


def test_modules(w: World) -> None:
    seen = []

    def work() -> None:
        # Each `current_guard` refuses the guard of the other API, so one line always raises.
        with pytest.raises(RuntimeError):
            api.use_modules()
        seen.append(w.module.current_guard().key)

    async def async_work() -> None:
        work()

    w.wait(w.client.locked(w.key)(async_work if w.is_async else work)())
    assert seen == [w.key]
    assert tenure.__version__.startswith("0.1.")


def test_errors(w: World, tmp_path: Path) -> None:
    assert w.call("errors") == ["gone"]
    _, invalid, errors = api.use_errors()
    assert isinstance(invalid, ValueError)
    assert all(isinstance(error, tenure.Error) and str(error) == "a" for error in errors)

    guard = w.new_guard()
    with pytest.raises(tenure.Busy):
        w.wait(w.client.lock(guard.key).acquire(wait=0))
    with pytest.raises(tenure.Invalid):
        w.wait(w.new_lock(ttl=0.001).acquire())
    with pytest.raises(tenure.Unavailable):
        w.wait(w.module.Client(f"redis+unix://{tmp_path}/s").lock(w.key).try_acquire())
    w.wait(w.client.close())
    with pytest.raises(tenure.Closed):
        w.wait(w.new_lock().acquire())


def test_constructors_and_options(w: World) -> None:
    options = tenure.Options(
        ttl=timedelta(hours=1),
        max_hold=2 * HOUR,
        min_hold=60,
        renew=False,
        label="bob",
        other_libraries=True,
        min_validity=1,
        node_limit=30,
        fence_retention=HOUR,
        overwrite_data=False,
        max_ttl=HOUR,
        repair=True,
    )
    assert w.call("options", options=options) == list(options.values())
    w.call("constructors", address=[w.url], prefix=b"p:", file=None, options=options)

    client = w.module.Client([w.url], prefix=b"p:", **options)
    guard = w.wait(client.lock(w.key).acquire())
    assert guard.key == w.key
    assert w.ttl(f"p:{w.key}") == HOUR
    assert w.wait(client.lock(w.key).inspect()).holder == "bob"
    w.wait(guard.release())
    assert 0 < w.ttl(f"p:{w.key}") < 120
    w.wait(client.close())


@only_asyncio
def test_acquiring(w: World) -> None:
    async def use() -> None:
        async with aio.Client(w.url) as client:
            awaited, entered = (client.lock(f"{w.key}:{n}").acquire() for n in (1, 2))

            class Both(Several):
                def __await__(self) -> Any:
                    return awaited.__await__()

            both: Any = Both(entered)
            assert await api.use_acquiring(both) is both
            assert (w.ttl(f"{w.key}:1"), w.ttl(f"{w.key}:2")) == (10, ABSENT)

    w.wait(use())


def test_decorator(w: World) -> None:
    # The function is decorated twice, and locks are not re-entrant.
    keys = [f"{w.key}:outer", f"{w.key}:inner"]
    arguments = {"client": w.client, "wait": 0, "options": {}}
    assert w.call("decorator", key=lambda number: keys.pop(), **arguments) == ["1"]
    assert keys == []
    with pytest.raises(tenure.Busy):
        w.call("decorator", key=w.key + ":{number}", **arguments)
    assert w.redis.exists(f"{{{w.key}:1}}:tenure.fence")
    assert w.ttl(f"{w.key}:1") == ABSENT


def test_client(w: World) -> None:
    guard = w.new_guard()
    arguments = {"key": w.key, "options": {}, "keys": [w.key], "limit": 3, "max_ttl": 30}
    lock, _, semaphore, rw_lock, election, [server], entered = w.call(
        "client", client=w.client, **arguments
    )
    assert {lock.key, semaphore.key, rw_lock.key, election.key} == {w.key}
    assert entered is w.client
    assert w.ttl(guard.key) == ABSENT

    address, _, trouble = w.call("server", server=server)
    assert address in w.url
    assert trouble is None


def test_election(w: World) -> None:
    election = w.client.election(w.key)
    several = Several(election, campaign=[election, w.client.election(f"{w.key}:other")])
    key, _, _, leader, observer = w.call("election", election=several, value="here", wait=0)
    assert key == w.key
    term = w.wait(w.client.lock(w.key).inspect()).last_fencing_token
    assert w.call("leader", leader=leader) == ["here", term]
    assert w.wait(anext(observer) if w.is_async else next(observer)) == leader
    with pytest.raises(tenure.Busy):
        w.wait(election.campaign("there", wait=0))


def test_guard(w: World) -> None:
    guard, extended, detached, lost = (w.new_guard() for _ in range(4))
    w.lose(lost, lost.key)
    several = Several(guard, lost=[lost] * 3, extend=[extended] * 2, detach=[detached])
    valid_for, loss, entered, key, fencing_token, token, slots, detached_token = w.call(
        "guard", guard=several, timeout=None, ttl=HOUR
    )
    assert 0 < valid_for <= 10
    assert loss.reason == "taken"
    assert (entered, key, slots) == (guard, guard.key, ())
    assert fencing_token > 0
    assert token != detached_token
    assert w.ttl(guard.key) == ABSENT
    assert guard.valid_for() is None
    assert w.ttl(extended.key) >= HOUR
    assert w.redis.get(detached.key).decode() == detached_token


def test_a_loss_ends_a_block_with_an_error(w: World) -> None:
    lock = w.new_lock(max_hold=1)

    async def work() -> None:
        if w.is_async:
            async with lock.acquire():
                await asyncio.Event().wait()
        else:
            with lock.acquire() as guard:
                guard.lost()

    with pytest.raises(tenure.Lost) as caught:
        w.wait(work())
    assert caught.value.reason == "max_hold"


def test_lock(w: World) -> None:
    lock, second, resumed, copy, stolen, job = (w.new_lock() for _ in range(6))
    token = w.wait(resumed.acquire()).detach()
    w.redis.copy(resumed.key, copy.key)
    w.redis.set(stolen.key, "another", ex=HOUR)
    several = Several(
        lock,
        acquire=[lock, second],
        resume=[resumed, lock],
        release=[resumed, copy],
        steal=[stolen],
        force_release=[second],
        once=[job, job],
        last_run=[job],
    )
    key, _, tried, continued, thief, freed, inspection, run, past_run = w.call(
        "lock", lock=several, wait=0, token=token, period=tenure.Period.named("p")
    )
    assert (key, tried, freed) == (lock.key, None, "ann")
    assert continued.token == token
    assert [w.ttl(one.key) for one in (resumed, copy, second)] == [ABSENT] * 3
    assert w.redis.get(stolen.key).decode() == thief.token
    assert (past_run.state, past_run.fencing_token) == ("started", run.fencing_token)

    holder, ttl_left, _, last_token, *rest = w.call("inspection", inspection=inspection)
    assert (holder, ttl_left) == ("ann", 10)
    assert last_token > 0
    assert rest == [0, (), 0, (), None, True]


@only_asyncio
def test_waiters_get_growing_fencing_tokens_in_order(w: World) -> None:
    async def queue() -> None:
        async with aio.Client(w.url) as client:
            lock = client.lock(w.key)
            holder = await lock.acquire()
            waiting = []
            for label in ["bob", "cat"]:
                waiting.append(asyncio.create_task(client.lock(w.key, label=label).acquire()))
                while (await lock.inspect()).waiting != len(waiting):  # noqa: ASYNC110
                    await asyncio.sleep(0.005)
            waiters.extend((await lock.inspect()).waiters)
            for task in waiting:
                await holder.release()
                earlier, holder = holder, await task
                assert holder.fencing_token > earlier.fencing_token

    waiters: list[tenure.Waiter] = []
    w.wait(queue())
    assert [w.call("waiter", waiter=waiter)[0] for waiter in waiters] == ["bob", "cat"]


def test_lock_set(w: World) -> None:
    first, second, free = (f"{w.key}:{name}" for name in "abc")
    sets = [w.client.lock_all([key]) for key in (first, second)]
    several = Several(w.client.lock_all([free, second]), acquire=sets)
    _, tried = w.call("lock_set", lock_set=several, wait=0)
    assert tried is None
    assert (w.ttl(first), w.ttl(second)) == (10, 10)
    assert w.wait(w.client.lock(free).acquire(wait=60)).key == free


def test_set_guard(w: World) -> None:
    guard, extended, lost = (
        w.wait(w.client.lock_all([f"{w.key}:{name}1", f"{w.key}:{name}2"]).acquire())
        for name in "abc"
    )
    w.lose(lost, f"{w.key}:c2")
    several = Several(guard, lost=[lost] * 3, extend=[extended] * 2)
    valid_for, loss, entered, tokens = w.call("set_guard", set_guard=several, timeout=0, ttl=HOUR)
    assert 0 < valid_for <= 10
    assert (loss.reason, entered) == ("taken", guard)
    assert {key: w.ttl(key) for key in tokens} == {f"{w.key}:a1": ABSENT, f"{w.key}:a2": ABSENT}
    assert min(w.ttl(key) for key in extended.fencing_tokens) >= HOUR


def test_periods(w: World) -> None:
    options = tenure.PeriodOptions(
        retries=1, keep=None, force=False, delayed_by=None, tolerance=None, was=None
    )
    assert w.call("period_options", period_options=options) == list(options.values())
    arguments = {"length": timedelta(days=1), "name": "p", "expression": "@daily", "zone": "UTC"}
    every, named, cron = w.call("period", options=options, **arguments)
    assert w.wait(w.new_lock().once(named)).scheduled is None
    for period in [every, cron]:
        scheduled = w.wait(w.new_lock().once(period)).scheduled
        assert (scheduled.hour, scheduled.minute, scheduled.utcoffset()) == (0, 0, timedelta(0))


def test_run(w: World) -> None:
    run, lost, succeeded, withdrawn, *failed = (w.new_run() for _ in range(7))
    w.lose(lost, lost.key)
    several = Several(run, lost=[lost] * 3, succeed=[succeeded], fail=failed, withdraw=[withdrawn])
    _, loss, entered, key, fencing_token, _, *rest = w.call(
        "run", run=several, timeout=0, ttl=HOUR, code=3
    )
    assert (loss.reason, entered, key) == ("taken", run, run.key)
    assert rest == [(), 1, None, True]
    state, holder, token, attempt, _, _, code = w.call("past_run", past_run=w.last_run(key))
    assert (state, holder, token, attempt, code) == ("succeeded", "ann", fencing_token, 1, None)
    assert [w.last_run(one.key).code for one in failed] == [None, 3, 3]

    def again(earlier: Any, **options: Any) -> Any:
        return w.wait(w.client.lock(earlier.key).once(tenure.Period.named("p", **options)))

    assert w.call("skipped", skipped=again(run)) == ["done", "ann", w.last_run(key), False]
    assert again(succeeded).reason == "done"
    assert again(failed[0]).reason == "failed"
    assert again(failed[1], retries=1).attempt == 2
    assert again(withdrawn).attempt == 1
    assert again(withdrawn).reason == "running"


def test_rw_lock(w: World) -> None:
    rw_lock = w.client.rw_lock(w.key)
    writer = w.wait(rw_lock.write().acquire())
    assert w.wait(rw_lock.read().try_acquire()) is None
    # The last line downgrades the writer again.
    with pytest.raises(tenure.Lost):
        w.call("rw_lock", rw_lock=rw_lock, guard=writer)
    assert w.wait(rw_lock.write().try_acquire()) is None
    assert w.wait(rw_lock.read().try_acquire()).key == w.key


def test_semaphore(w: World) -> None:
    semaphore = w.client.semaphore(w.key, 3)
    key, one, two, exclusive, available = w.call("semaphore", semaphore=semaphore, permits=2)
    assert (key, available) == (w.key, 3)
    assert w.wait(two.acquire()).slots == (0, 1)
    [holder] = w.wait(exclusive.inspect()).permit_holders
    assert w.call("permit_holder", permit_holder=holder) == ["ann", 2, 10]
    assert w.wait(two.try_acquire()) is None
    assert w.wait(exclusive.try_acquire()) is None
    assert w.wait(one.acquire()).slots == (2,)
    assert w.wait(semaphore.available()) == 0
