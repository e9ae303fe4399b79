"""Checks for the decorator `locked`, which refuses a function whose body would run unlocked."""

import contextlib
import inspect
from collections.abc import AsyncIterator, Callable, Iterator

from . import _arguments
from ._arguments import Seconds

NEEDS_ASYNCIO = "locked: an async function needs a tenure.asyncio.Client"

_GENERATOR = (
    "locked: a generator would run after its lock is released; "
    "return a list, or acquire the lock inside the generator"
)

_LAZY = (
    Iterator,
    AsyncIterator,
    contextlib.AbstractContextManager,
    contextlib.AbstractAsyncContextManager,
)


def longest_wait(wait: Seconds | None, skip_if_busy: bool) -> float | None:
    # With `skip_if_busy` and no `wait`, make one attempt. A call that waited without a limit would
    # never be skipped.
    if _arguments.flag("skip_if_busy", skip_if_busy) and wait is None:
        return 0
    return _arguments.wait("wait", wait)


def check_function(function: Callable[..., object]) -> None:
    if not callable(function):
        raise TypeError("locked: it needs a key; write @client.locked(key) above the function")
    is_of_contextlib = getattr(function, "__globals__", None) is vars(contextlib)
    if _yields(function) or (is_of_contextlib and _yields(getattr(function, "__wrapped__", None))):
        raise TypeError(_GENERATOR)


def check_result(function: Callable[..., object], result: object) -> None:
    """Raises if ``result`` is lazy work, which would run after the release.

    `check_function` is not enough: only a call shows whether a wrapper runs the wrapped function.
    """
    if inspect.iscoroutine(result):
        result.close()
        raise TypeError(f"{NEEDS_ASYNCIO}, and must await its coroutines instead of returning one")
    if inspect.isawaitable(result) and _hides_async(function):
        # A synchronous wrapper has started the async body as a task, which would outlive the lock.
        # Cancel it.
        if cancel := getattr(result, "cancel", None):
            cancel()
        raise TypeError(NEEDS_ASYNCIO)
    if not isinstance(result, _LAZY):
        return
    # @contextmanager keeps its generator in the attribute `gen`.
    body = getattr(result, "gen", None) if type(result).__module__ == "contextlib" else result
    if inspect.isgenerator(body) or inspect.isasyncgen(body) or _yields(inspect.unwrap(function)):
        raise TypeError(_GENERATOR)


def _yields(function: object) -> bool:
    return inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function)


def _hides_async(function: Callable[..., object]) -> bool:
    is_async = inspect.iscoroutinefunction
    return is_async(inspect.unwrap(function)) and not is_async(function)
