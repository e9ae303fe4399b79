"""Reads the settings of a client of redis-py or valkey-py, without importing that package."""

from __future__ import annotations

import codecs
import inspect
import os
from typing import Any
from urllib.parse import quote, urlencode

from . import _arguments
from ._errors import Invalid

_SCHEMES = {
    "Connection": "redis",
    "SSLConnection": "rediss",
    "UnixDomainSocketConnection": "redis+unix",
}

# Before redis-py 6, the host name was not checked by default. We check it with the certificate.
_KNOWN_OF_TLS = [
    "ssl_ca_certs",
    "ssl_certfile",
    "ssl_keyfile",
    "ssl_cert_reqs",
    "ssl_check_hostname",
]

_REMEDIES = {
    "ssl_ca_data": "write the certificates to a file, and pass its path as ssl_ca_certs",
    "ssl_ca_path": "join the certificates in one file, and pass its path as ssl_ca_certs",
    "ssl_password": "pass an unencrypted private key as ssl_keyfile",
}

_ADVICE = "give tenure.Client an address, such as redis-sentinel://… or redis-cluster://…"


def arguments_of(redis: object) -> dict[str, Any]:
    """The arguments of a client that reaches the same database as the same user."""
    pool: Any = getattr(redis, "connection_pool", None)
    if not hasattr(pool, "connection_kwargs"):
        raise TypeError(f"redis: it must be a redis.Redis, not {type(redis).__name__}; {_ADVICE}")
    kind = pool.connection_class
    # Any other class may connect to another server than its settings name.
    if not kind.__module__.startswith(("redis.", "valkey.")) or kind.__name__ not in _SCHEMES:
        raise Invalid(f"connection_class: {kind.__name__} is not supported; {_ADVICE}")
    settings = pool.connection_kwargs
    _refuse_unsupported(settings)
    return {
        "address": _address(_SCHEMES[kind.__name__], settings),
        "username": settings.get("username"),
        "password": settings.get("password"),
        "credentials": _credentials(settings.get("credential_provider")),
    }


def _refuse_unsupported(settings: dict[str, Any]) -> None:
    if codecs.lookup(settings.get("encoding", "utf-8")).name not in {"utf-8", "ascii"}:
        raise Invalid("encoding: it would change the keys; use an address, and keys as bytes")
    for name, value in settings.items():
        is_unknown_tls = name.startswith("ssl_") and name not in _KNOWN_OF_TLS
        if value and (is_unknown_tls or name in {"redis_connect_func", "valkey_connect_func"}):
            remedy = _REMEDIES.get(name, "pass a client without it, or give tenure an address")
            raise Invalid(f"{name}: tenure cannot follow this setting; {remedy}")


def _credentials(provider: object) -> object:
    if provider is None:
        return None
    method = getattr(provider, "get_credentials", None)
    # The method of redis-py's base class only raises an error.
    is_abstract = getattr(method, "__qualname__", None) == "CredentialProvider.get_credentials"
    # An async method may need the program's loop, and renewals must not wait for that loop.
    if method is None or is_abstract or inspect.iscoroutinefunction(method):
        raise Invalid(
            f"credential_provider: {type(provider).__name__} has no blocking get_credentials(), "
            "which tenure calls on a thread of its own; add that method, or give the client an "
            "address and credentials="
        )
    return method


def _tls_parameters(settings: dict[str, Any]) -> dict[str, str]:
    parameters = {}
    # None and ssl.CERT_NONE are false.
    if (settings.get("ssl_cert_reqs", "required") or "none") == "none":
        parameters["ssl_cert_reqs"] = "none"
    elif authorities := settings.get("ssl_ca_certs"):
        parameters["ssl_ca_certs"] = os.fspath(authorities)
    certificate = settings.get("ssl_certfile")
    key = settings.get("ssl_keyfile")
    if certificate:
        parameters["ssl_certfile"] = os.fspath(certificate)
        # As in Python's ssl, the certificate's file may also contain the key.
        parameters["ssl_keyfile"] = os.fspath(key or certificate)
    elif key:
        raise Invalid("ssl_keyfile: a private key needs its certificate; also pass ssl_certfile")
    return parameters


def _address(scheme: str, settings: dict[str, Any]) -> str:
    query = {"db": settings.get("db") or 0}
    if scheme == "rediss":
        query |= _tls_parameters(settings)
    if scheme == "redis+unix":
        place = quote(os.path.abspath(settings["path"]))
    else:
        host = _arguments.text("host", settings.get("host", "localhost"))
        port = settings.get("port", 6379)
        place = f"[{host}]:{port}" if ":" in host else f"{host}:{port}"
    return f"{scheme}://{place}?{urlencode(query, quote_via=quote)}"
