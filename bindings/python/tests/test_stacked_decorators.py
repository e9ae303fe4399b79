"""`locked` above other decorators locks the right key, or refuses the call."""

import asyncio
import functools
import inspect

import celery
import pytest

import tenure
import tenure.asyncio

ORDER = "order:{order_id}"


@pytest.fixture
def locked():
    with tenure.Client("memory://") as client:
        yield client.locked


def changing(change):
    """A decorator that calls its function with the arguments that ``change`` returns."""

    def decorate(function):
        @functools.wraps(function)
        def run(*args, **kwargs):
            args, added = change(*args)
            return function(*args, **kwargs, **added)

        return run

    return decorate


unchanged = changing(lambda *args: (args, {}))
with_connection = changing(lambda *args: (("connection", *args), {}))


class WithConnection:
    def __init__(self, function):
        functools.update_wrapper(self, function)
        self.function = function

    def __call__(self, *args, **kwargs):
        return self.function("connection", *args, **kwargs)


def held():
    return tenure.current_guard().key


def ship(connection, order_id, quantity=1):
    return held()


INJECTORS = [
    with_connection,
    WithConnection,
    lambda function: unchanged(with_connection(function)),
    lambda function: with_connection(unchanged(function)),
    lambda function: with_connection(functools.cache(function)),
    lambda function: functools.partial(with_connection(function)),
]


@pytest.mark.parametrize("inject", INJECTORS)
def test_a_moved_argument_is_refused_and_one_by_keyword_is_locked(locked, inject):
    work = locked(ORDER)(inject(ship))
    for args in [(7, 2), (7,)]:
        with pytest.raises(TypeError, match=r"^locked: .*`order_id`.*by keyword"):
            work(*args)
    assert work(order_id=7, quantity=2) == "order:7"


def test_a_key_function_needs_the_parameters_of_the_caller(locked):
    right = locked(lambda order_id, quantity=1: f"order:{order_id}")(with_connection(ship))
    assert right(7, 2) == "order:7"
    wrong = locked(lambda connection, order_id, quantity=1: f"order:{order_id}")
    with pytest.raises(TypeError, match=r"^locked: "):
        wrong(with_connection(ship))(7, 2)


def test_a_constant_key_needs_no_arguments(locked):
    assert locked("report")(with_connection(lambda connection: held()))() == "report"


@pytest.mark.parametrize(
    ("change", "function", "args"),
    [
        (lambda *args: (("connection", *args), {}), lambda db, order_id=0: None, [7]),
        (lambda *args: (args[1:], {}), lambda order_id, quantity=1: None, ["request", 7]),
        (lambda *args: (args[::-1], {}), lambda order_id, quantity: None, [2, 7]),
        (lambda *args: (args, {"order_id": 7}), lambda order_id=None: None, []),
        (lambda *args: (("connection", *args), {}), lambda db, order_id, *more: None, [7, 2]),
    ],
)
def test_other_changes_of_the_key_are_refused(locked, change, function, args):
    with pytest.raises(TypeError, match=r"^locked: .*has not run"):
        locked(ORDER)(changing(change)(function))(*args)


@pytest.mark.parametrize(
    "decorator",
    [
        unchanged,
        functools.cache,
        changing(lambda *args: (args, {"quantity": 7})),
        changing(lambda connection, order_id: ((connection, {"id": order_id}), {})),
    ],
)
def test_a_decorator_that_moves_nothing_is_no_obstacle(locked, decorator):
    assert locked(ORDER)(decorator(ship))("connection", 7) == "order:7"


def test_a_converted_argument_may_equal_another(locked):
    def load_order(function):
        @functools.wraps(function)
        def run(order_id, quantity=1):
            return function({"id": order_id}, quantity)

        return run

    work = locked(ORDER)(load_order(lambda order_id, quantity=1: held()))
    assert [work(1, 1), work(1), work(2, 2), work(2, quantity=2)] == ["order:1"] * 2 + [
        "order:2"
    ] * 2


def test_a_converted_argument_may_be_one_that_has_kept_its_place(locked):
    ann = object()
    load = changing(lambda _, actor: ((ann, actor), {}))
    assert locked("user:{user}")(load(lambda user, actor: held()))(7, ann) == "user:7"


@pytest.mark.parametrize("loaded", [object(), None])
def test_a_converted_argument_may_also_be_given_by_keyword(locked, loaded):
    load = changing(lambda _: ((loaded,), {}))
    assert locked("user:{user}")(load(lambda user, actor: held()))(7, actor=loaded) == "user:7"


def test_an_argument_that_is_both_moved_and_converted_is_refused(locked):
    load = changing(lambda order_id, quantity: (("connection", {"id": order_id}, quantity), {}))
    with pytest.raises(TypeError, match=r"^locked: "):
        locked(ORDER)(load(ship))(7, 2)
    parse = changing(lambda *args: (("connection", *map(int, args)), {}))
    with pytest.raises(TypeError, match=r"^locked: "):
        locked(ORDER)(parse(ship))("7", "100")


def test_variadic_parameters_in_the_key(locked):
    def pack(connection, *orders, **notes):
        return held()

    assert locked("{orders}{notes}")(unchanged(pack))("connection", 7, a=1) == "(7,){'a': 1}"
    load = changing(lambda connection, *ids: ((connection, *({"id": one} for one in ids)), {}))
    assert locked("{orders}")(load(pack))("connection", 7) == "(7,)"
    for orders in [(7,), (7, 7)]:
        with pytest.raises(TypeError, match=r"^locked: "):
            locked("{orders}")(with_connection(pack))(*orders)


def test_methods_and_partials(locked):
    class Shop:
        @locked(ORDER)
        @unchanged
        def ship(self, order_id, quantity=1):
            return held()

        @changing(lambda shop, *args: ((shop, "connection", *args), {}))
        def refund(self, connection, order_id, quantity=1):
            return held()

    assert Shop().ship(7) == "order:7"
    assert locked(ORDER)(functools.partial(unchanged(ship), "connection"))(7, 2) == "order:7"
    with pytest.raises(TypeError, match=r"^locked: "):
        locked(ORDER)(Shop().refund)(7, 2)


def test_stacked_locks_and_recursion(locked):
    @unchanged
    def count(order_id, left=1):
        return count(left, left - 1) if left else held()

    assert locked("all:{order_id}")(locked(ORDER)(count))(7, 2) == "order:7"
    with pytest.raises(TypeError, match=r"^locked: "):
        locked(ORDER)(locked("all")(with_connection(ship)))(7, 2)


def test_a_wrapper_gets_one_check_however_often_it_is_locked(locked):
    work = unchanged(ship)
    locked(ORDER)(work)
    check = work.__wrapped__
    locked(ORDER)(work)
    assert work.__wrapped__ is check


def test_a_wrapper_still_recognizes_and_inspects_its_function(locked):
    def function(order_id):
        return held()

    function.calls = 0
    known = {function: ["order_id"]}
    original = function

    @functools.wraps(function)
    def work(*args):
        assert inspect.getfullargspec(function).args == known[function]
        assert (function.__code__.co_varnames, function.__name__) == (("order_id",), "function")
        function.calls += 1
        return function(*args)

    assert locked(ORDER)(work)(7) == "order:7"
    assert original.calls == 1


def test_a_decorator_may_supply_a_keyword_only_argument(locked):
    with_db = changing(lambda *args: (args, {"db": "connection"}))
    assert locked(ORDER)(with_db(lambda order_id, *, db: held()))(7) == "order:7"


def test_a_bound_task_of_celery(locked):
    app = celery.Celery(set_as_current=False)

    def task(self, order_id, quantity=1):
        return held()

    assert app.task(bind=True, name="below")(locked(ORDER)(task))(7, 2) == "order:7"
    assert locked(ORDER)(app.task(bind=True, name="above")(task))(7, 2) == "order:7"


async def test_a_moved_argument_of_an_async_function(aio, key):
    async def send(connection, order_id, quantity=1):
        return tenure.asyncio.current_guard().key

    @aio.locked(key + "{order_id}")
    @functools.wraps(send)
    async def work(*args, **kwargs):
        return await asyncio.create_task(send("connection", *args, **kwargs))

    with pytest.raises(TypeError, match=r"^locked: "):
        await work(7, 2)
    assert await work(order_id=7) == f"{key}7"
