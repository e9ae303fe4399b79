"""One hold for many orders. Where time passes, the lock is scripted and the clock is virtual."""

import asyncio
import contextlib
import contextvars
import gc
import math
import pickle
import weakref
from datetime import timedelta

import aiosqlite
import pytest

import tenure
from support import OPTIONS, PATIENCE
from support.databases import Database
from support.waits import eventually, forever
from tenure.asyncio import Batcher, BatchError

WAIT = 10


class ScriptedLock(tenure.asyncio.Lock):
    """Each acquisition waits for `grant`, or fails with `error` at the end of its wait."""

    key = "stock"

    def __init__(self):
        self.queue = []
        self.error = tenure.Busy

    @contextlib.asynccontextmanager
    async def acquire(self, *, wait):
        loop = asyncio.get_running_loop()
        turn = loop.create_future()
        timer = loop.call_later(wait, lambda: turn.done() or turn.set_exception(self.error("late")))
        self.queue.append(turn)
        try:
            await turn
        finally:
            timer.cancel()
            self.queue.remove(turn)
            # Otherwise this frame and the error of the turn would form a cycle.
            turn = None
        yield None

    def grant(self, position=0):
        self.queue[position].set_result(None)


class LateLock(ScriptedLock):
    """Grants a cancelled acquisition, as if that grant had already been on its way."""

    @contextlib.asynccontextmanager
    async def acquire(self, *, wait):
        with contextlib.suppress(asyncio.CancelledError):
            async with super().acquire(wait=wait):
                pass
        yield None


class Sale:
    """A batcher at a scripted lock. It stops the clock of the running loop."""

    def __init__(self, **settings):
        self.now = 0
        asyncio.get_running_loop().time = lambda: self.now
        self.lock = ScriptedLock()
        self.batches = []
        self.work = echo
        self.batcher = Batcher(lambda _: self.lock, self._record, wait=WAIT, **settings)

    async def _record(self, guard, key, orders):
        self.batches.append(dict(orders))
        return await self.work(guard, key, orders)

    async def submit(self, order_id, order=1, key=7):
        call = asyncio.create_task(self.batcher.submit(key, order_id, order))
        await settle()
        return call

    async def line_up(self, *batches):
        """Makes one waiting batch of each text, and returns the calls. Each letter is an ID.

        Each text must fill its batch. A dot is a caller who then leaves, so its seat is vacant.
        """
        calls = [(letter, await self.submit(letter)) for letter in "".join(batches)]
        await cancel(*(call for letter, call in calls if letter == "."))
        assert len(self.lock.queue) == len(batches)
        return [call for letter, call in calls if letter != "."]

    def served(self):
        """The IDs of each batch that the work has got."""
        return ["".join(batch) for batch in self.batches]

    async def advance(self, seconds):
        self.now += seconds
        await settle()

    async def grant(self, position=0):
        self.lock.grant(position)
        await settle()


class Item:
    """A key or an order that can be weakly referenced."""


class Panic(BaseException):
    pass


async def settle():
    # More turns of the loop than the longest chain of callbacks takes.
    for _ in range(20):
        await asyncio.sleep(0)


async def cancel(*calls):
    for call in calls:
        call.cancel()
    await settle()


async def echo(guard, key, orders):
    return dict(reversed(orders.items()))


async def outcomes(batcher, key, ids="ab"):
    calls = [batcher.submit(key, order_id, 1) for order_id in ids]
    return await asyncio.gather(*calls, return_exceptions=True)


@pytest.fixture
def no_cycle_collector():
    gc.disable()
    yield
    gc.enable()


@pytest.fixture
def memory():
    client = tenure.asyncio.Client("memory://", **OPTIONS)
    yield client
    asyncio.run(client.close())


async def test_the_work_has_no_callers_context_and_outlives_the_first_caller():
    user = contextvars.ContextVar("user", default="nobody")
    go_on = asyncio.Event()

    async def work(guard, key, orders):
        await go_on.wait()
        return dict.fromkeys(orders, user.get())

    user.set("alice")
    sale = Sale()
    sale.work = work
    first = await sale.submit("a")
    second = await sale.submit("b")
    await sale.grant()
    first.cancel()
    await settle()
    go_on.set()
    assert await second == "nobody"


@pytest.mark.parametrize("others", [{}, {"b": 1}])
async def test_an_order_that_is_withdrawn_at_the_grant_is_not_run(others):
    sale = Sale()
    withdrawn = await sale.submit("a")
    calls = [await sale.submit(order_id) for order_id in others]
    # The batch takes its next step before the cancelled caller does.
    sale.lock.grant()
    withdrawn.cancel()
    await settle()
    assert sale.batches == ([others] if others else [])
    assert [call.result() for call in calls] == list(others.values())


@pytest.mark.parametrize("kind", [tenure.Busy, tenure.Unavailable])
async def test_a_latecomer_joins_the_next_batch(kind):
    sale = Sale()
    sale.lock.error = kind
    first = await sale.submit("a")
    await sale.advance(WAIT - 1)
    late = await sale.submit("b")
    await sale.advance(1)
    assert type(first.exception()) is kind
    await sale.advance(WAIT - 2)
    await sale.grant()
    assert late.result() == 1
    assert sale.batches == [{"b": 1}]


@pytest.mark.parametrize("kind", [tenure.Busy, tenure.Unavailable])
async def test_the_deadline_gives_the_locks_last_error_and_ends_an_empty_batch(kind):
    sale = Sale()
    sale.lock.error = kind
    first = await sale.submit("a")
    await sale.advance(2)
    late = await sale.submit("b")
    await sale.advance(WAIT - 2)
    await sale.advance(1)
    assert not late.done()
    await sale.advance(1)
    assert type(first.exception()) is type(late.exception()) is kind
    assert sale.lock.queue == []


async def test_a_lock_that_is_unavailable_at_once_is_not_tried_in_a_loop():
    sale = Sale()
    call = await sale.submit("a")
    for _ in range(2):
        sale.lock.queue[0].set_exception(tenure.Unavailable("down"))
        await settle()
    assert type(call.exception()) is tenure.Unavailable


async def test_only_the_second_unavailable_in_a_row_is_final():
    sale = Sale()
    call = await sale.submit("a")
    for kind in [tenure.Busy, tenure.Unavailable, tenure.Busy, *[tenure.Unavailable] * 2]:
        assert not call.done()
        sale.lock.queue[0].set_exception(kind("early"))
        await settle()
    assert type(call.exception()) is tenure.Unavailable
    assert sale.lock.queue == []


async def test_a_latecomer_keeps_its_wait_if_two_older_batches_end_out_of_order():
    sale = Sale(max_size=2)
    sale.lock.error = tenure.Unavailable
    calls = [await sale.submit(order_id) for order_id in "abc"]
    await cancel(calls[0])
    await sale.advance(1)
    late = await sale.submit("d")
    await cancel(calls[2])
    for position in [1, 0]:
        sale.lock.queue[position].set_exception(tenure.Unavailable("down"))
        await settle()
    assert not late.done()
    await sale.grant()
    assert late.result() == 1


async def test_a_repeated_id_keeps_its_whole_wait_in_an_older_batch():
    sale = Sale(max_size=2)
    sale.lock.error = tenure.Unavailable
    _, older = await sale.line_up("ab")
    await sale.advance(1)
    await sale.submit("z")
    repeated = await sale.submit("z")
    await sale.grant(1)
    assert sale.served() == ["za"]
    assert len(sale.lock.queue) == 1
    await sale.advance(WAIT - 1)
    assert type(older.exception()) is tenure.Unavailable
    assert not repeated.done()
    await sale.advance(1)
    assert type(repeated.exception()) is tenure.Unavailable


@pytest.mark.parametrize(
    ("batches", "granted", "served"),
    [
        pytest.param(["a....", "b....", "c....", "d....", "e...."], 2, ["cdeba"], id="order"),
        pytest.param(["ab.", "c..", "def"], 1, ["cde", "abf"], id="size"),
        pytest.param(["abc", "def"], 0, ["abc", "def"], id="full"),
        pytest.param(["a...", "abb.", "bc.."], 0, ["abc", "ab", "b"], id="no ID twice"),
        pytest.param(["aaa", "bcd"], 0, ["abc", "da", "a"], id="a repeated ID has no seat"),
    ],
)
async def test_a_granted_batch_fills_its_vacant_seats(batches, granted, served):
    sale = Sale(max_size=len(batches[0]))
    calls = await sale.line_up(*batches)
    await sale.grant(granted)
    while sale.lock.queue:
        await sale.grant()
    assert sale.served() == served
    assert [call.result() for call in calls] == [1] * len(calls)


async def test_a_moved_order_fails_with_its_new_batch_before_its_wait_ends():
    async def fail(guard, key, orders):
        raise tenure.Unavailable("down")

    sale = Sale(max_size=2)
    sale.work = fail
    calls = await sale.line_up("a.", "b.")
    await sale.grant()
    assert [type(call.exception()) for call in calls] == [tenure.Unavailable] * 2
    assert sale.served() == ["ab"]
    assert sale.lock.queue == []


async def test_a_batch_takes_no_orders_of_another_key():
    sale = Sale()
    await sale.submit("a", key="tea")
    await sale.submit("b", key="rice")
    await sale.grant()
    assert sale.served() == ["a"]


async def test_an_emptied_batch_leaves_the_queue(aio, rival, server, key):
    go_on = asyncio.Event()

    async def work(guard, key, orders):
        await go_on.wait()
        return dict.fromkeys(orders, len(orders))

    batcher = Batcher(aio.lock, work, wait=10 * PATIENCE, max_size=2)
    with rival.lock(key).acquire():
        leaving, *calls = [asyncio.create_task(batcher.submit(key, letter, 1)) for letter in "abc"]
        await eventually(lambda: len(server.waiters(key)) == 2)
        await cancel(leaving)
    await eventually(lambda: not server.waiters(key))
    go_on.set()
    assert await asyncio.gather(*calls) == [2, 2]


async def test_a_cancelled_batch_takes_nothing():
    sale = Sale(max_size=2)
    sale.lock = LateLock()
    leaving, staying = await sale.line_up("a.", "b.")
    await cancel(leaving)
    assert sale.served() == []
    await sale.grant()
    assert staying.result() == 1


async def test_a_caller_that_is_cancelled_at_the_grant_gets_no_seat():
    sale = Sale(max_size=3)
    calls = await sale.line_up("ab.", "cde")
    # The batch takes its next step before the cancelled callers do.
    sale.lock.grant()
    await cancel(calls[1], calls[2])
    assert sale.served() == ["ade"]
    assert sale.lock.queue == []


async def test_the_work_goes_on_for_a_moved_order_alone():
    sale = Sale(max_size=2)
    sale.work = lambda guard, key, orders: asyncio.sleep(1, orders)
    original, moved, left_behind = await sale.line_up("a.", "bc")
    await sale.grant()
    await cancel(original, left_behind)
    # The moved order no longer keeps its old batch waiting.
    assert sale.lock.queue == []
    await sale.advance(1)
    assert moved.result() == 1


async def test_the_work_is_cancelled_when_the_moved_callers_leave_too():
    sale = Sale(max_size=2)
    working = asyncio.get_running_loop().create_future()
    sale.work = lambda *_: working
    original, moved, _ = await sale.line_up("a.", "bc")
    await sale.grant()
    await cancel(original)
    assert not working.cancelled()
    await cancel(moved)
    assert working.cancelled()
    assert len(sale.lock.queue) == 1


async def test_the_wait_never_ends_an_order_that_was_moved():
    sale = Sale(max_size=2)
    sale.work = lambda guard, key, orders: asyncio.sleep(2 * WAIT, orders)
    moved, left_behind = await sale.line_up("ab")
    # This postpones the calls, which gives each a timer of its own.
    sale.lock.queue[0].set_exception(tenure.Busy("early"))
    await settle()
    await sale.submit("c")
    await sale.grant(1)
    assert sale.served() == ["ca"]
    await sale.advance(WAIT)
    assert type(left_behind.exception()) is tenure.Busy
    await sale.advance(WAIT)
    assert moved.result() == 1


async def test_results_are_matched_by_id_and_a_repeated_id_waits_for_the_next_batch():
    sale = Sale()
    calls = [await sale.submit(order_id, order) for order, order_id in enumerate("abaa")]
    await sale.grant()
    await sale.grant()
    await sale.advance(WAIT)
    assert sale.batches == [{"a": 0, "b": 1}, {"a": 2}]
    assert [call.result() for call in calls[:3]] == [0, 1, 2]
    assert type(calls[3].exception()) is tenure.Busy


async def test_the_last_cancellation_leaves_the_queue(aio, rival, server, key):
    batcher = Batcher(aio.lock, echo, wait=10 * PATIENCE)
    with rival.lock(key).acquire():
        calls = asyncio.create_task(outcomes(batcher, key))
        await eventually(lambda: len(server.waiters(key)) == 1)
        calls.cancel()
        await eventually(lambda: not server.waiters(key))
    assert await outcomes(batcher, key) == [1, 1]


async def test_the_last_cancellation_cancels_the_work_and_lets_it_roll_back():
    steps = []

    async def work(guard, key, orders):
        try:
            await forever()
        finally:
            await asyncio.sleep(0)
            steps.append("rolled back")

    sale = Sale()
    sale.work = work
    calls = [await sale.submit(order_id) for order_id in "ab"]
    await sale.grant()
    for call in calls:
        assert steps == []
        call.cancel()
        await settle()
    assert steps == ["rolled back"]


async def test_the_wait_never_ends_an_order_that_was_taken():
    sale = Sale()
    sale.work = lambda guard, key, orders: asyncio.sleep(3 * WAIT, orders)
    first = await sale.submit("a")
    await sale.advance(1)
    late = await sale.submit("b")
    await sale.advance(WAIT - 1)
    await sale.grant()
    await sale.advance(WAIT)
    await sale.advance(2 * WAIT)
    assert type(first.exception()) is tenure.Busy
    assert late.result() == 1


@pytest.mark.parametrize(
    ("raised", "kind"),
    [
        (tenure.Busy, BatchError),
        (tenure.Invalid, BatchError),
        (tenure.Closed, BatchError),
        (KeyError, BatchError),
        (Panic, BatchError),
        (asyncio.CancelledError, BatchError),
        (tenure.Lost, tenure.Lost),
        (tenure.Refused, tenure.Refused),
        (tenure.Unavailable, tenure.Unavailable),
    ],
)
async def test_failed_work_runs_once_and_gives_each_caller_its_own_error(memory, raised, kind):
    runs = []

    async def work(guard, key, orders):
        runs.append(orders)
        raise raised("failed")

    first, second = await outcomes(Batcher(memory.lock, work, wait=PATIENCE), "stock")
    assert len(runs) == 1
    assert first is not second
    for error in [first, second]:
        assert type(error) is kind
        assert type(error.__cause__) is raised
        assert ("may have been stored" in str(error)) == (kind is BatchError)
        rebuilt = pickle.loads(pickle.dumps(error))
        assert (type(rebuilt), str(rebuilt)) == (kind, str(error))


@pytest.mark.parametrize(
    ("lock_of", "cause"),
    [
        pytest.param(lambda client, _: client.lock_all(["a", "b"]), TypeError, id="a set"),
        pytest.param(lambda _, blocking: blocking.lock("a"), TypeError, id="a blocking lock"),
        pytest.param(lambda *_: None, TypeError, id="no lock"),
        pytest.param(lambda *_: {}["a"], KeyError, id="an error"),
    ],
)
async def test_a_failure_before_the_work_says_that_the_order_was_not_run(
    memory, blocking, lock_of, cause
):
    batcher = Batcher(lambda _: lock_of(memory, blocking), echo, wait=PATIENCE)
    with pytest.raises(BatchError, match="this order was not run") as caught:
        await batcher.submit("stock", "a", 1)
    assert "stored" not in str(caught.value)
    assert type(caught.value.__cause__) is cause


async def test_callers_share_no_error_of_the_lock():
    busy = tenure.Busy("held")
    busy.key = "stock"
    busy.holder = "rival"
    sale = Sale()
    sale.lock.error = lambda _: busy
    calls = [await sale.submit(order_id) for order_id in "ab"]
    await sale.advance(WAIT)
    first, second = (call.exception() for call in calls)
    first.holder = "changed"
    assert (str(second), second.key, second.holder) == ("held", "stock", "rival")


async def test_a_loss_cancels_the_work_and_keeps_its_reason(memory):
    async def work(guard, key, orders):
        async with await memory.lock(key).steal():
            with contextlib.suppress(tenure.Lost):
                await guard.revalidate()
            await forever()

    errors = await outcomes(Batcher(memory.lock, work, wait=PATIENCE), "stock")
    assert [(type(error), error.reason) for error in errors] == [(tenure.Lost, "taken")] * 2


@pytest.mark.parametrize(
    ("results", "first"), [({"a": 0, "z": 1}, int), (None, BatchError), ([1, 1], BatchError)]
)
async def test_a_missing_result_is_an_error(memory, results, first):
    batcher = Batcher(memory.lock, lambda *_: asyncio.sleep(0, results), wait=PATIENCE)
    assert list(map(type, await outcomes(batcher, "stock"))) == [first, BatchError]


async def test_a_batch_that_is_cancelled_before_its_first_step_answers(memory):
    call = asyncio.create_task(Batcher(memory.lock, echo, wait=PATIENCE).submit("stock", "a", 1))
    before = asyncio.all_tasks()
    await asyncio.sleep(0)
    (batch,) = asyncio.all_tasks() - before
    batch.cancel()
    with pytest.raises(BatchError, match="CancelledError"):
        await call


def test_a_loop_does_not_join_the_batch_of_another(memory):
    stuck = ScriptedLock()
    locks = iter([stuck, memory.lock("stock")])
    batcher = Batcher(lambda _: next(locks), echo, wait=10 * PATIENCE)
    # It stands still, as that of the parent does in a forked child.
    with contextlib.closing(asyncio.new_event_loop()) as stopped:
        call = stopped.create_task(batcher.submit("stock", "z", 2))
        stopped.run_until_complete(settle())
        assert asyncio.run(outcomes(batcher, "stock")) == [1, 1]
        stuck.grant()
        assert stopped.run_until_complete(call) == 2


async def test_memory_is_bounded_by_the_wait_while_nothing_is_granted():
    sale = Sale(max_size=3)
    sale.lock.error = tenure.Unavailable
    orders = weakref.WeakSet()
    for number in range(10 * WAIT):
        order = Item()
        orders.add(order)
        call = await sale.submit(str(number), order)
        call.add_done_callback(lambda done: done.cancelled() or done.exception())
        await sale.advance(1)
    gc.collect()
    assert 0 < len(orders) <= WAIT
    assert len(sale.lock.queue) <= WAIT


@pytest.mark.usefixtures("no_cycle_collector")
@pytest.mark.parametrize("ending", ["served", "failed", "cancelled", "busy"])
async def test_finished_orders_and_idle_keys_need_no_cycle_collector(ending):
    async def work(guard, key, orders):
        if ending == "failed":
            raise KeyError
        return dict.fromkeys(orders)

    async def buy(key, order_id):
        order = Item()
        alive.update([key, order])
        with contextlib.suppress(tenure.Error, asyncio.CancelledError):
            await batcher.submit(key, order_id, order)

    sale = Sale()
    batcher = Batcher(lambda _: sale.lock, work, wait=WAIT, max_size=2)
    alive = weakref.WeakSet()
    key = Item()
    # At a grant, the second "a" is postponed and "b" is moved.
    calls = [asyncio.create_task(buy(key, order_id)) for order_id in "aabc"]
    del key
    await settle()
    assert len(alive) == 5
    if ending == "cancelled":
        await cancel(*calls)
    if ending == "busy":
        await sale.advance(WAIT)
    while sale.lock.queue:
        await sale.grant()
    assert all(call.done() for call in calls)
    assert len(alive) == 0


async def test_idle_keys_leave_nothing():
    sale = Sale()
    keys = [Item() for _ in range(3)]
    alive = weakref.WeakSet(keys)
    calls = [await sale.submit("a", key=key) for key in keys]
    await sale.grant()
    calls[1].cancel()
    await sale.advance(WAIT)
    assert type(calls[2].exception()) is tenure.Busy
    del keys, calls
    gc.collect()
    assert len(alive) == 0
    assert asyncio.all_tasks() == {asyncio.current_task()}


@pytest.mark.parametrize(
    ("name", "kind", "values"),
    [
        ("wait", tenure.Invalid, [0, -1, math.inf, math.nan, timedelta(0)]),
        ("wait", TypeError, [None, "5", True]),
        ("max_size", tenure.Invalid, [0, -1]),
        ("max_size", TypeError, [None, 1.5, True]),
        ("lock_of", TypeError, ["stock"]),
        ("work", TypeError, [None]),
    ],
)
def test_a_bad_setting_is_refused_at_once(memory, name, kind, values):
    for value in values:
        with pytest.raises(kind, match=f"^{name}: "):
            Batcher(**{"lock_of": memory.lock, "work": echo, "wait": WAIT, name: value})


async def test_a_call_that_cannot_succeed_does_not_wait(memory, blocking):
    batcher = Batcher(memory.lock, echo, wait=timedelta(days=1))
    with pytest.raises(TypeError, match=r"^order_id: "):
        await batcher.submit("stock", 1, 1)
    with pytest.raises(tenure.Invalid):
        await batcher.submit("", "a", 1)
    with pytest.raises(BatchError) as caught:
        await Batcher(blocking.lock, echo, wait=PATIENCE).submit("stock", "a", 1)
    assert "tenure.asyncio.Lock" in str(caught.value.__cause__)
    await memory.close()
    with pytest.raises(tenure.Closed):
        await batcher.submit("stock", "a", 1)


async def test_a_batch_has_one_key_and_at_most_100_orders(memory):
    async def work(guard, key, orders):
        return dict.fromkeys(orders, (guard.key, len(orders)))

    batcher = Batcher(memory.lock, work, wait=PATIENCE)
    many = map(str, range(101))
    tea, rice = await asyncio.gather(outcomes(batcher, "tea", many), outcomes(batcher, "rice"))
    assert tea == [("tea", 100)] * 100 + [("tea", 1)]
    assert rice == [("rice", 2)] * 2


async def test_batches_sell_a_stock_with_data(aio, server, key):
    async def sell(guard, stock, orders):
        left = int(await guard.data.read("GET", stock))
        sold = list(orders)[:left]
        await guard.data.commit([("SET", stock, left - len(sold))])
        return {order_id: order_id in sold for order_id in orders}

    server.set(key, 5)
    batcher = Batcher(lambda stock: aio.lock(f"{{{stock}}}:lock"), sell, wait=PATIENCE, max_size=3)
    assert sorted(await outcomes(batcher, key, "abcdefgh")) == [False] * 3 + [True] * 5
    assert server.get(key) == "0"


async def test_batches_sell_a_stock_with_a_fence(aio, key, tmp_path):
    database = Database("sqlite", tmp_path)
    database.reset(stock=5)

    async def sell(guard, key, orders):
        async with aiosqlite.connect(**database.settings) as db:
            await guard.fence(db)
            [(left,)] = await db.execute_fetchall("SELECT n FROM stock")
            sold = list(orders)[:left]
            await db.execute("UPDATE stock SET n = ?", [left - len(sold)])
            await db.commit()
        return {order_id: order_id in sold for order_id in orders}

    batcher = Batcher(aio.lock, sell, wait=PATIENCE, max_size=3)
    assert sorted(await outcomes(batcher, key, "abcdefgh")) == [False] * 3 + [True] * 5
    assert database.stock() == 0
