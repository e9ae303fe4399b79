"""Pickles objects as their settings."""

import functools
from collections.abc import Callable
from typing import Any, Self


class Shared:
    """Makes a shallow copy share the native object, instead of rebuilding it as a pickle does."""

    def __copy__(self) -> Self:
        copy = object.__new__(type(self))
        vars(copy).update(vars(self))
        return copy


class Rebuilt(Shared):
    """An object that is pickled as the call that created it, which unpickling repeats."""

    def _from(self, method: Callable[..., object], /, *args: object, **options: object) -> Self:
        self._origin = (method, args, options)
        return self

    def __reduce__(self) -> tuple[Any, ...]:
        method, args, options = self._origin
        return functools.partial(method, **options), args
