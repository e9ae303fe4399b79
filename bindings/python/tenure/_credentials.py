"""Credentials that rotate."""

import inspect
from collections.abc import Callable

from . import _arguments, _native
from ._arguments import Seconds
from ._errors import Invalid

# The first two forms are those of redis-py's `CredentialProvider.get_credentials`.
Credentials = tuple[str] | tuple[str, str] | tuple[str, str, Seconds]


def check(provider: object) -> None:
    if not callable(provider):
        raise _arguments.wrong_type("credentials", "a function", provider)
    if inspect.iscoroutinefunction(provider):
        raise TypeError("credentials: it must not be async; it runs in a thread, and may block")


def answer(service: _native.Service, provider: Callable[[], object]) -> None:
    """Calls the provider if the engine waits for credentials."""
    if not service.is_asked():
        return
    try:
        result = provider()
    except BaseException as error:
        # Report only the error's type, since its text may contain a secret.
        service.fail(f"the function `credentials` raised {type(error).__name__}")
        return
    try:
        service.answer(*_parts(result))
    except (TypeError, Invalid) as error:
        service.fail(f"the function `credentials` returned a bad {error}")


def _parts(result: object) -> tuple[str, str, float | None]:
    match result:
        case (password,):
            username, lifetime = None, None
        case (username, password):
            lifetime = None
        case (username, password, time):
            lifetime = _arguments.limit("lifetime", time)
        case _:
            raise TypeError("result: it must be (username, password), and may add a lifetime")
    return (
        _arguments.text("username", username or ""),
        _arguments.text("password", password),
        lifetime,
    )
