"""Builds the lock's key for a decorated function from the arguments of each call."""

import contextlib
import gc
import inspect
import re
import string
from collections.abc import Callable, Iterator, Mapping
from numbers import Number
from types import FunctionType, ModuleType
from uuid import UUID

from . import _arguments, _wrappers
from ._arguments import Key
from ._errors import Invalid

TaskKey = Key | Callable[..., Key]

_FORMATTER = string.Formatter()

_BRACES = "write {{ and }} for a literal brace"

# Matches text that may show a memory address or a set, and so differ between processes. After a
# match, `_check_stable` inspects the values to be sure.
_SUSPECT = re.compile(r" at 0x|\{[^{]*, ")

# Limits the objects that `_parts` visits, since a value may refer to most objects of the program.
_MAX_PARTS = 2_000


class KeyMaker:
    """Makes the key of each call of one function."""

    def __init__(self, key: TaskKey, function: Callable[..., object]) -> None:
        self._key = key
        # The parameters that the key depends on, and the signature that has them.
        self._names: set[str] = set()
        self._signature = inspect.Signature()
        if callable(key):
            # Some built-in functions have no signature.
            with contextlib.suppress(ValueError):
                self._signature = _wrappers.signature(key)
            self._names = set(self._signature.parameters)
        elif not isinstance(key, bytes):
            self._names = _parameters_in(_arguments.text("key", key))
            if self._names:
                self._signature = _wrappers.signature(function)
            if unknown := self._names - self._signature.parameters.keys():
                raise Invalid(
                    f"key: the function has no parameter for {{{min(unknown)}}}; {_BRACES}"
                )
            if field := _field_with_own_width(key):
                raise _own_width_error(field)
        self._check = _wrappers.insert_check(function) if self._names else None

    def key(self, args: tuple[object, ...], kwargs: dict[str, object]) -> Key:
        if isinstance(self._key, bytes):
            return self._key
        if isinstance(self._key, str):
            return _fill(self._key, self._values(args, kwargs))
        key = self._key(*args, **kwargs)
        text = _arguments.encoded("key", key).decode(errors="replace")
        _check_stable("the function's result", text, (args, kwargs))
        return key

    def verifying(
        self, args: tuple[object, ...], kwargs: dict[str, object]
    ) -> contextlib.AbstractContextManager[None]:
        """Returns a context manager to put around the call.

        In it, the call fails if the function gets other values than the key was made from.
        """
        names = self._names - kwargs.keys()
        if self._check is None or not names:
            return contextlib.nullcontext()
        bound = self._signature.bind_partial(*args)
        given = set(bound.arguments)
        bound.apply_defaults()
        values = {}
        for name in names & bound.arguments.keys():
            kind = self._signature.parameters[name].kind
            # If the key comes from a function, skip the parameters that the caller left out, since
            # that function need not use them. Skip its `*args` too, which differ from those of the
            # decorated function.
            is_unused = name not in given or kind is kind.VAR_POSITIONAL
            if kind is not kind.VAR_KEYWORD and not (callable(self._key) and is_unused):
                values[name] = bound.arguments[name]
        assumption = _wrappers.Assumption(args, tuple(kwargs.values()), values)
        return _wrappers.assuming(self._check, assumption)

    def _values(self, args: tuple[object, ...], kwargs: dict[str, object]) -> Mapping[str, object]:
        """The values of a template's fields."""
        if not self._names:
            return {}
        # Give a dummy value to each keyword-only parameter that the key does not use, so that
        # `bind` succeeds. A decorator may supply such a parameter, which shifts no other argument.
        supplied = {
            name: None
            for name, one in self._signature.parameters.items()
            if one.kind is one.KEYWORD_ONLY and name not in self._names
        }
        try:
            bound = self._signature.bind(*args, **supplied | kwargs)
        except TypeError as error:
            # The call does not fit the signature, perhaps since a decorator adds arguments.
            # Positions are then unreliable, so accept only values that were passed by keyword.
            if missing := self._names - kwargs.keys():
                raise TypeError(
                    f"locked: the call does not fit the function's parameters ({error}), so "
                    f"`{min(missing)}` is unknown; if a decorator adds arguments, "
                    f"{_wrappers.ADVICE}"
                ) from None
            return kwargs
        bound.apply_defaults()
        return bound.arguments


def _fill(template: str, values: Mapping[str, object]) -> str:
    made = ""
    for literal, field, spec, conversion in _FORMATTER.parse(template):
        made += literal
        if field is not None:
            value, _ = _FORMATTER.get_field(field, (), values)
            converted = _FORMATTER.convert_field(value, conversion)
            text = format(converted, (spec or "").format_map(values))
            _check_stable(f"{{{field}}}", text, value)
            made += text
    return made


def _check_stable(name: str, text: str, value: object) -> None:
    """Raises `Invalid` if ``text`` could differ between processes for an equal ``value``."""
    if not _SUSPECT.search(text):
        return
    addresses = {int(digits, 16) for digits in re.findall(r" at 0x([0-9a-fA-F]+)", text)}
    for part in _parts(value):
        if id(part) in addresses:
            raise Invalid(
                f"key: {name} shows the memory address of a {type(part).__name__}, so equal "
                "values would get different locks; use an attribute, such as its id"
            )
        if _shows_random_order(text, part):
            raise Invalid(
                f"key: {name} shows a set, whose order differs between processes; "
                "use a function that sorts it"
            )


def _parts(value: object) -> Iterator[object]:
    """The value and what it contains, nearest first."""
    parts = [value]
    for part in parts:
        yield part
        if len(parts) < _MAX_PARTS and not isinstance(part, type | ModuleType | FunctionType):
            parts += gc.get_referents(part)[:_MAX_PARTS]


def _shows_random_order(text: str, value: object) -> bool:
    if not isinstance(value, set | frozenset) or not 1 < len(value) < len(text):
        return False
    return not all(map(_has_fixed_hash, value)) and f"{{{', '.join(map(repr, value))}}}" in text


def _has_fixed_hash(value: object) -> bool:
    if isinstance(value, tuple | frozenset):
        return all(map(_has_fixed_hash, value))
    return isinstance(value, Number | UUID)


def _parameters_in(template: str) -> set[str]:
    try:
        pieces = list(_FORMATTER.parse(template))
    except ValueError as error:
        raise Invalid(f"key: {error}; {_BRACES}") from None
    names = set()
    for _, field, spec, _ in pieces:
        if field is not None:
            names.add(re.split(r"[.\[]", field)[0])
            names |= _parameters_in(spec or "")
    return names


def _field_with_own_width(template: str) -> str | None:
    """Finds a field such as ``{account:{account}}``, which was meant as a hash tag."""
    for _, field, spec, _ in _FORMATTER.parse(template):
        if spec and (field in _parameters_in(spec) or f"{{{field}}}" in spec):
            return f"{{{field}:{spec}}}"
    return None


def _own_width_error(field: str) -> Invalid:
    return Invalid(
        f'key: {field} pads a value to its own width, so 7 and "7" would get different locks; for '
        f"a hash tag, write {{{field}}}, which renames the lock (docs/migrating.md#renaming-a-lock)"
        "; to keep the lock's name, pass a function that returns the same key"
    )
