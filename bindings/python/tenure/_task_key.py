"""The key of a decorated function, from the arguments of each call."""

from __future__ import annotations

import inspect
import re
import string
from collections.abc import Callable
from typing import TypeAlias

from . import _arguments
from ._arguments import Key
from ._errors import Invalid

TaskKey: TypeAlias = Key | Callable[..., Key]


def key_maker(key: TaskKey, function: Callable[..., object]) -> Callable[..., Key]:
    """Returns a function with the same parameters that returns the key."""
    if not callable(function):
        raise TypeError("locked: it needs a key; write @client.locked(key) above the function")
    if inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function):
        raise TypeError("locked: a generator would run after its lock is released")
    if callable(key):
        return key
    if isinstance(key, bytes):
        return lambda *_, **__: key
    template = _arguments.text("key", key)
    signature = inspect.signature(function)
    _check_fields(template, signature)

    def make(*args: object, **kwargs: object) -> Key:
        bound = signature.bind(*args, **kwargs)
        bound.apply_defaults()
        return template.format_map(bound.arguments)

    return make


def _check_fields(template: str, signature: inspect.Signature) -> None:
    advice = "write {{ and }} for a literal brace"
    try:
        fields = [field for _, field, _, _ in string.Formatter().parse(template)]
    except ValueError as error:
        raise Invalid(f"key: {error}; {advice}") from None
    for field in fields:
        if field is not None and re.split(r"[.\[]", field)[0] not in signature.parameters:
            raise Invalid(f"key: the function has no parameter for {{{field}}}; {advice}")
