"""The fencing tokens of a multi-lock."""

import sys
from collections.abc import Callable
from typing import Any

from ._arguments import Key


class TokenCopies:
    """Gives each caller a dict of the tokens that is its own to change.

    ``guard.fencing_tokens[key]`` drops its dict at once. A copy for each access would make a loop
    over the keys quadratic, so a copy that was dropped unchanged serves the next caller too.
    """

    def __init__(self, tokens: dict[Key, int]) -> None:
        self._tokens = tokens
        self._last = _Copy(tokens)
        # Measured, since it depends on the version of Python.
        self._own_references = self._last_with_references()[1]

    def take(self) -> dict[Key, int]:
        copy, references = self._last_with_references()
        if references > self._own_references or copy.is_changed:
            copy = _Copy(self._tokens)
            self._last = copy
        return copy

    def _last_with_references(self) -> tuple[_Copy, int]:
        # Take the reference before counting, so that of two threads at least one sees the other's.
        last = self._last
        return last, sys.getrefcount(last)


def _noting_a_change(method: Callable[..., Any]) -> Any:
    def change(copy: _Copy, /, *arguments: object, **keywords: object) -> Any:
        copy.is_changed = True
        return method(copy, *arguments, **keywords)

    return change


class _Copy(dict[Key, int]):
    """A dict that knows whether it was changed."""

    is_changed = False

    __setitem__ = _noting_a_change(dict.__setitem__)
    __delitem__ = _noting_a_change(dict.__delitem__)
    __ior__ = _noting_a_change(dict.__ior__)
    clear = _noting_a_change(dict.clear)
    pop = _noting_a_change(dict.pop)
    popitem = _noting_a_change(dict.popitem)
    setdefault = _noting_a_change(dict.setdefault)
    update = _noting_a_change(dict.update)

    def __reduce__(self) -> tuple[Any, ...]:
        # Pickle a plain dict, which a process without tenure can load.
        return dict, (dict(self),)
