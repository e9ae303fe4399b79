"""The decorator `locked`."""

import asyncio
import contextlib
import functools
import inspect
from types import SimpleNamespace

import pytest

import tenure
import tenure.asyncio
from support.waits import forever


def test_a_function_runs_under_the_lock_that_its_arguments_name(blocking, server, key):
    @blocking.locked(key + ":{order.id}:{step}", label="task")
    def ship(order, step="pack"):
        """Ships."""
        guard = tenure.current_guard()
        return guard.key, server.holder(guard.key)

    order = SimpleNamespace(id=7)
    assert ship(order) == (f"{key}:7:pack", "task")
    assert ship(step="send", order=order) == (f"{key}:7:send", "task")
    assert server.is_clean(f"{key}:7:pack")
    assert (ship.__name__, ship.__doc__) == ("ship", "Ships.")
    assert list(inspect.signature(ship).parameters) == ["order", "step"]


async def test_an_async_function_runs_under_its_lock(aio, server, key):
    @aio.locked(lambda order: f"{key}:{order}", label="task")
    async def ship(order):
        guard = tenure.asyncio.current_guard()
        return guard.key, server.holder(guard.key)

    assert inspect.iscoroutinefunction(ship)
    assert await ship(7) == (f"{key}:7", "task")
    assert server.is_clean(f"{key}:7")


@pytest.mark.parametrize("by_function", [False, True])
@pytest.mark.parametrize("is_wrapped", [False, True])
def test_annotations_may_name_what_only_type_checkers_import(
    blocking, key, by_function, is_wrapped
):
    def key_of(order: Order):  # noqa: F821
        return f"{key}:{order}"

    def ship(order: Order) -> orders.Receipt:  # noqa: F821
        return tenure.current_guard().key

    @functools.wraps(ship)
    def wrapper(*args):
        return ship(*args)

    locked = blocking.locked(key_of if by_function else key + ":{order}")
    assert locked(wrapper if is_wrapped else ship)(7) == f"{key}:7"


def test_current_guard_is_that_of_the_innermost_function(blocking, key):
    @blocking.locked(key.encode() + b"{inner}")
    def inner():
        return tenure.current_guard().key

    @blocking.locked(key + "{{outer}}")
    def outer():
        return inner(), tenure.current_guard().key

    assert outer() == (key.encode() + b"{inner}", key + "{outer}")
    with pytest.raises(RuntimeError, match="locked"):
        tenure.current_guard()


async def test_current_guard_of_the_other_api_names_the_right_one(blocking, aio, key):
    @aio.locked(key)
    async def work():
        tenure.current_guard()

    with pytest.raises(RuntimeError, match=r"call tenure\.asyncio\.current_guard"):
        await work()
    with pytest.raises(RuntimeError, match=r"call tenure\.current_guard"):
        blocking.locked(key)(tenure.asyncio.current_guard)()


async def test_a_busy_lock_keeps_the_function_from_running(blocking, aio, rival, key):
    @aio.locked(key, wait=0)
    async def work():
        pytest.fail("it ran without the lock")

    with rival.lock(key).acquire():
        with pytest.raises(tenure.Busy):
            blocking.locked(key, wait=0)(pytest.fail)("it ran without the lock")
        with pytest.raises(tenure.Busy):
            await work()


async def test_a_loss_cancels_an_async_function(aio, server, key):
    @aio.locked(key)
    async def work():
        server.delete(key)
        await forever()

    with pytest.raises(tenure.Lost):
        await work()


async def test_without_cancellation_a_function_outlasts_its_loss(aio, server, key):
    steps = []

    @aio.locked(key, without_cancellation=True)
    async def work():
        server.delete(key)
        await tenure.asyncio.current_guard().lost()
        await asyncio.sleep(0)
        steps.append("saved")

    with pytest.raises(tenure.Lost):
        await work()
    assert steps == ["saved"]


def plain(order):
    return order


def generator(order):
    yield order


async def coroutine(order):
    return order


async def async_generator(order):
    yield order


@pytest.mark.parametrize("function", [generator, coroutine, async_generator])
def test_work_that_would_run_after_the_release_is_refused(blocking, key, function):
    with pytest.raises(TypeError, match=r"^locked: "):
        blocking.locked(key)(function)


@pytest.mark.parametrize("function", [plain, generator, async_generator])
def test_the_asyncio_decorator_takes_only_async_functions(aio, key, function):
    with pytest.raises(TypeError, match=r"^locked: "):
        aio.locked(key)(function)


def test_an_async_function_behind_another_decorator_is_refused(blocking, key):
    work = blocking.locked(key)(lambda order: coroutine(order))
    with pytest.raises(TypeError, match=r"tenure\.asyncio\.Client"):
        work(7)


def test_the_decorator_without_a_key_explains_itself(blocking, aio):
    for work in [blocking.locked(plain), aio.locked(coroutine)]:
        with pytest.raises(TypeError, match=r"@client\.locked\(key\)"):
            work(7)


@pytest.mark.parametrize("template", ["{customer}", "{}", "{0}", "{order", "order}"])
def test_a_bad_template_is_reported_at_the_definition(blocking, template):
    with pytest.raises(ValueError, match=r"^key: "):
        blocking.locked(template)(plain)


def test_a_wrapped_generator_is_refused_unless_the_wrapper_runs_it(blocking, key):
    locked = blocking.locked(key)
    managers = [
        contextlib.contextmanager(generator),
        contextlib.asynccontextmanager(async_generator),
    ]
    for function in managers:
        with pytest.raises(TypeError, match="generator"):
            locked(function)
    for function in [generator, async_generator, *managers]:
        with pytest.raises(TypeError, match="generator"):
            locked(lambda hidden: hidden(7))(function)
    wrapper = locked(functools.wraps(generator)(lambda kind: kind(generator(7))))
    assert wrapper(list) == [7]
    with pytest.raises(TypeError, match="generator"):
        wrapper(enumerate)


async def test_async_work_that_outlives_the_call_is_refused(blocking, aio, key):
    for late in [coroutine(7), async_generator(7)]:
        with pytest.raises(TypeError, match=r"^locked: "):
            await aio.locked(key)(coroutine)(late)
    as_task = functools.wraps(coroutine)(lambda order: asyncio.create_task(coroutine(order)))
    with pytest.raises(TypeError, match=r"^locked: "):
        blocking.locked(key)(as_task)(7)


@pytest.mark.parametrize("template", ["{order}", "{order!r}", lambda order: f"{order}"])
def test_a_value_without_a_stable_text_is_refused(blocking, template):
    for value in [object(), plain, generator(7), {"a", "b"}, frozenset("ab")]:
        for order in [value, [{"a": value}], SimpleNamespace(part=value)]:
            with pytest.raises(tenure.Invalid, match=r"^key: "):
                blocking.locked(template)(plain)(order)


def test_stable_keys_are_those_of_format(blocking, key):
    template = key + "{{{order}}}{order!r:>{width}}"
    key_of = blocking.locked(template)(lambda order, width=9: tenure.current_guard().key)
    for order in [7, None, b"a", ["<a at 0x7f>"], "{'a', 'b'}", {"a"}, {1, 2}, {1: 2, 3: 4}, int]:
        assert key_of(order) == template.format(order=order, width=9)


@pytest.mark.parametrize("field", ["order", "order.real"])
def test_a_field_that_is_its_own_width_is_refused(blocking, aio, key, field):
    def key_of(template):
        return blocking.locked(template)(lambda order: tenure.current_guard().key)(7)

    mistaken = "{order:{" + field + "}}"
    doubled = "{" + mistaken + "}"
    for client, function in [(blocking, plain), (aio, coroutine)]:
        with pytest.raises(tenure.Invalid, match=r"^key: .*own width.*function") as caught:
            client.locked(key + mistaken)(function)
        assert doubled in str(caught.value)
    assert key_of(key + doubled) == key + "{order:7}"
    assert key_of(key + "{order.real:{order.denominator}}") == key + "7"
    assert key_of(lambda order: key + mistaken.format(order=order)) == key + "      7"


async def test_only_the_own_busy_lock_skips_a_call(blocking, aio, rival, key):
    work = blocking.locked(key, skip_if_busy=True)(plain)
    async_work = aio.locked(key, skip_if_busy=True)(coroutine)
    assert (work(7), await async_work(7)) == (7, 7)
    with rival.lock(key).acquire():
        assert (work(7), await async_work(7)) == (None, None)
        with pytest.raises(tenure.Busy):
            blocking.locked(f"{key}:free", skip_if_busy=True)(blocking.lock(key).acquire)(wait=0)
        inner = aio.locked(key, wait=0)(coroutine)
        with pytest.raises(tenure.Busy):
            await aio.locked(f"{key}:free", skip_if_busy=True)(inner)(7)
