"""The decorator `locked`."""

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
