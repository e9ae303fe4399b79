"""Notices when a decorator below `locked` gives the arguments of a call to other parameters.

A wrapper shows the signature of the function that it wraps, whether it passes the arguments on
unchanged or puts a connection before them. Only that function sees the difference, so a check
goes between it and its wrapper.
"""

from __future__ import annotations

import contextlib
import functools
import inspect
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextvars import ContextVar
from dataclasses import dataclass
from types import MethodType
from typing import Any

ADVICE = (
    "pass it by keyword, or give `locked` a function that takes the caller's arguments "
    "and returns the key"
)


@dataclass(frozen=True)
class Assumption:
    """What a key assumes about the parameters of the function."""

    # The caller's arguments.
    positional: tuple[object, ...]
    by_keyword: tuple[object, ...]
    values: Mapping[str, object]

    def verify(self, args: tuple[object, ...], received: inspect.BoundArguments) -> None:
        """A wrapper may convert an argument, as from an id to its record, but must not move it."""
        # An argument that is still in its place may also be the result of a conversion.
        places = zip(self.positional, received.args, strict=False)
        moved = [before for before, after in places if before is not after]
        moved += self.positional[len(received.args) :]
        given = (*self.positional, *self.by_keyword)
        received.apply_defaults()
        parameters = received.signature.parameters
        defaults = dict(enumerate(one.default for one in parameters.values()))
        passed = [one for index, one in enumerate(args) if one is not defaults.get(index)]
        for name, assumed in self.values.items():
            actual = received.arguments.get(name, assumed)
            if actual is assumed:
                continue
            is_converted = _count(assumed, passed) < _count(assumed, given)
            if parameters[name].kind is inspect.Parameter.VAR_POSITIONAL:
                is_converted = isinstance(assumed, tuple) and len(actual) == len(assumed)
            if (_count(actual, moved) or not is_converted) and str(actual) != str(assumed):
                raise TypeError(
                    f"locked: a decorator below it changes the arguments, so the key does not "
                    f"have the value of `{name}`, and the function has not run; {ADVICE}"
                )


# Those of the calls that have not reached their function yet.
_assumptions: ContextVar[tuple[tuple[Check, Assumption], ...]]
_assumptions = ContextVar("tenure.assumptions", default=())


class Check:
    """Stands in for a function, also towards a wrapper that inspects it or uses it as a key."""

    __slots__ = ("_function", "_signature")

    _function: Callable[..., Any]
    _signature: inspect.Signature

    def __init__(self, function: Callable[..., object]) -> None:
        object.__setattr__(self, "_function", function)
        object.__setattr__(self, "_signature", inspect.signature(function))

    def __call__(self, /, *args: object, **kwargs: object) -> object:
        for check, assumption in _assumptions.get():
            if check is self:
                assumption.verify(args, self._signature.bind(*args, **kwargs))
        # The function may call itself, with other arguments.
        if inspect.iscoroutinefunction(self._function):
            return _await_without_assumptions(self._function, args, kwargs)
        with _assuming_only(()):
            return self._function(*args, **kwargs)

    def __getattribute__(self, name: str) -> Any:
        if name in ("_function", "_signature", "__call__", "__get__", "__reduce_ex__"):
            return object.__getattribute__(self, name)
        return getattr(self._function, name)

    def __setattr__(self, name: str, value: object) -> None:
        setattr(self._function, name, value)

    def __get__(self, instance: object, owner: type | None = None) -> object:
        return self if instance is None else MethodType(self, instance)

    def __eq__(self, other: object) -> bool:
        return other is self or self._function == other

    def __hash__(self) -> int:
        return hash(self._function)

    def __repr__(self) -> str:
        return repr(self._function)

    def __reduce_ex__(self, protocol: object) -> tuple[Any, ...]:
        return Check, (self._function,)


def insert_check(function: Callable[..., object]) -> Check | None:
    """Returns the check before the innermost function; ``None`` if nothing wraps that."""
    wrapper, wrapped = _innermost_wrapper(function)
    if type(wrapped) is Check:
        return wrapped
    if wrapper is None:
        return None
    try:
        check = Check(wrapped)
    except ValueError:
        # Some built-in functions have no signature.
        return None
    for cell in getattr(wrapper, "__closure__", None) or ():
        # A cell may be empty.
        with contextlib.suppress(ValueError):
            if cell.cell_contents is wrapped:
                cell.cell_contents = check
    for name in {"__wrapped__", *getattr(wrapper, "__dict__", ())}:
        with contextlib.suppress(AttributeError):
            if getattr(wrapper, name) is wrapped:
                setattr(wrapper, name, check)
    return check


def assuming(check: Check, assumption: Assumption) -> contextlib.AbstractContextManager[None]:
    """Within the block, ``check`` refuses a call that contradicts the assumption."""
    return _assuming_only((*_assumptions.get(), (check, assumption)))


@contextlib.contextmanager
def _assuming_only(assumptions: tuple[tuple[Check, Assumption], ...]) -> Iterator[None]:
    outer = _assumptions.set(assumptions)
    try:
        yield
    finally:
        _assumptions.reset(outer)


async def _await_without_assumptions(
    function: Callable[..., Any], args: tuple[object, ...], kwargs: dict[str, object]
) -> object:
    with _assuming_only(()):
        return await function(*args, **kwargs)


def _innermost_wrapper(function: Any) -> tuple[Any, Any]:
    """That wrapper, or ``None``, and what it wraps."""
    found = (None, function)
    while type(function) is not Check:
        if isinstance(function, functools.partial):
            function = function.func
        elif inspect.ismethod(function):
            function = function.__func__
        elif hasattr(function, "__wrapped__"):
            # The caches of functools change no argument, and keep their function out of reach.
            if type(function).__name__ != "_lru_cache_wrapper":
                found = (function, function.__wrapped__)
            function = function.__wrapped__
        else:
            break
    return found


def _count(value: object, values: Iterable[object]) -> int:
    """An id stays the same argument if a wrapper parses it, or turns it into text."""
    if type(value) not in (int, str):
        return sum(value is one for one in values)
    return sum(type(one) in (int, str) and str(one) == str(value) for one in values)
