"""Reads the settings of a client of redis-py or valkey-py, without importing that package."""

import codecs
import inspect
import os
from collections.abc import Mapping
from typing import Any
from urllib.parse import quote, urlencode

from . import _arguments
from ._codec import DEFAULT, Codec
from ._errors import Invalid

_SCHEMES = {
    "Connection": "redis",
    "SSLConnection": "rediss",
    "UnixDomainSocketConnection": "redis+unix",
    "SentinelManagedConnection": "redis-sentinel",
    "SentinelManagedSSLConnection": "rediss-sentinel",
}

_OWN_PARAMETERS = ["replicas", "eviction", "max_guarded_calls"]

_REPLACEABLE = ["db", "encoding"]

_COPIED_OF_TLS = ["ssl_ca_certs", "ssl_certfile", "ssl_keyfile", "ssl_cert_reqs"]

# TLS settings that are ignored: tenure checks the host name whenever it verifies the certificate.
# Before redis-py 6, the name was not checked by default.
_IGNORED_OF_TLS = ["ssl_check_hostname"]

# The value of `ssl.TLSVersion.TLSv1_2`, the oldest version that tenure speaks. It is a literal,
# since importing `ssl` takes milliseconds.
_TLS_1_2 = 0x0303

_REMEDIES = {
    "ssl_ca_data": "write the certificates to a file, and name it as ssl_ca_certs",
    "ssl_ca_path": "join the certificates in one file, and name it as ssl_ca_certs",
    "ssl_password": "name an unencrypted private key as ssl_keyfile",
}

_ADVICE = (
    "give tenure.Client an address, such as redis-cluster://…; instead of a mock, use memory:// "
    "for locks, and a real server or the TCP server of fakeredis for guard.data "
    "(docs/python.md#testing-without-a-server)"
)

# The dummy password for a user who has none. It is needed since tenure never sends an empty
# password, and it works since a Redis user with `nopass` accepts any.
_NO_PASSWORD = "nopass"


def arguments_of(
    redis: object, own_login: Mapping[str, object], replace: Mapping[str, object]
) -> dict[str, Any]:
    """Returns the arguments for a `Client` with the database and login of ``redis``."""
    _check_replacements(replace)
    pool = _pool_of(redis)
    scheme = _scheme_of(pool)
    settings = {**pool.connection_kwargs, **replace}
    _refuse_unsupported(settings)
    query = {"db": settings.get("db") or 0}
    # Copy tenure's own parameters. redis-py keeps unknown URL parameters among its settings.
    query |= {name: settings[name] for name in _OWN_PARAMETERS if name in settings}
    if scheme.startswith("rediss"):
        query |= _tls_parameters(settings)
    arguments = _login_at_servers(settings, own_login)
    if scheme == "redis+unix":
        place = quote(os.path.abspath(settings["path"]))
    elif scheme.endswith("-sentinel"):
        sentinels = _sentinels_of(pool, settings, replace)
        place = ",".join(map(_host_and_port, sentinels))
        query["master_name"] = pool.service_name
        arguments |= _login_of_sentinels(sentinels[0])
    else:
        place = _host_and_port(settings)
    return {"address": f"{scheme}://{place}?{urlencode(query, quote_via=quote)}", **arguments}


def codec_of(redis: object, replace: Mapping[str, Any]) -> Codec:
    """Returns a codec that encodes and decodes data as the client ``redis`` does."""
    settings = _pool_of(redis).connection_kwargs
    encoder = settings.get("encoder_class")
    return Codec(
        # If `replace` sets the encoding to None, fall back on the client's. That replacement only
        # allows UTF-8 for the keys of locks, and must not change how data is stored.
        encoding=replace.get("encoding") or settings.get("encoding") or DEFAULT.encoding,
        encoding_errors=settings.get("encoding_errors") or DEFAULT.encoding_errors,
        decode_responses=bool(settings.get("decode_responses")),
        has_custom_encoder=encoder is not None and not _is_of_library(encoder),
    )


def _is_of_library(kind: object) -> bool:
    return kind.__module__.startswith(("redis.", "valkey."))


def _check_replacements(replace: Mapping[str, object]) -> None:
    if not isinstance(replace, Mapping):
        raise _arguments.wrong_type("replace", "a dict of settings", replace)
    for name in replace:
        if name not in _REPLACEABLE and not _is_refusable(name):
            raise Invalid(
                f"replace: {name} cannot be replaced; it takes {', '.join(_REPLACEABLE)}, "
                "redis_connect_func, and the settings that begin with ssl_"
            )


def _pool_of(redis: object) -> Any:
    pool = getattr(redis, "connection_pool", None)
    if isinstance(getattr(pool, "connection_kwargs", None), dict):
        return pool
    if type(redis).__name__ == "Sentinel":
        raise TypeError("redis: a Sentinel names no primary; pass its master_for(name)")
    raise TypeError(f"redis: it must be a redis.Redis, not {type(redis).__name__}; {_ADVICE}")


def _scheme_of(pool: Any) -> str:
    kind = pool.connection_class
    # Accept only the library's known connection classes. Any other class may connect to a different
    # server than its settings name.
    if not _is_of_library(kind) or kind.__name__ not in _SCHEMES:
        raise Invalid(f"connection_class: {kind.__name__} is not supported; {_ADVICE}")
    return _SCHEMES[kind.__name__]


def _sentinels_of(
    pool: Any, of_servers: dict[str, Any], replace: Mapping[str, object]
) -> list[dict[str, Any]]:
    """The settings of each sentinel."""
    manager = pool.sentinel_manager
    if not pool.is_master:
        raise Invalid("redis: locks are on the primary, so pass the client of master_for(name)")
    if getattr(manager, "_force_master_ip", None):
        raise Invalid(
            "force_master_ip: tenure connects to the address that the sentinels announce; "
            "set replica-announce-ip on the servers, and pass a client without it"
        )
    if not manager.sentinels:
        raise Invalid("sentinels: the list is empty")
    has_tls = _scheme_of(pool).startswith("rediss")
    shared = {name: value for name, value in replace.items() if _is_refusable(name)}
    found = []
    for own_pool in map(_pool_of, manager.sentinels):
        settings = {**own_pool.connection_kwargs, **shared}
        _refuse_unsupported(settings)
        is_same = _scheme_of(own_pool) == ("rediss" if has_tls else "redis")
        if not is_same or (has_tls and _tls_parameters(settings) != _tls_parameters(of_servers)):
            raise Invalid(
                "sentinel_kwargs: tenure needs the same TLS settings for sentinels and servers; "
                "use TLS for both, and name the files for both in replace={…}"
            )
        found.append(settings)
    return found


def _is_refusable(name: str) -> bool:
    return name.startswith("ssl_") or name in {"redis_connect_func", "valkey_connect_func"}


def _refuse_unsupported(settings: dict[str, Any]) -> None:
    if codecs.lookup(settings.get("encoding") or "utf-8").name not in {"utf-8", "ascii"}:
        raise Invalid(
            "encoding: it would change the keys; pass keys as bytes, and replace={'encoding': None}"
        )
    for name, value in settings.items():
        is_known = name in _COPIED_OF_TLS or name in _IGNORED_OF_TLS
        is_met = name == "ssl_min_version" and isinstance(value, int) and value <= _TLS_1_2
        if value and _is_refusable(name) and not is_known and not is_met:
            remedy = f"give from_redis replace={{{name!r}: None}}"
            if name in _REMEDIES:
                remedy += f"; there, also {_REMEDIES[name]}"
            raise Invalid(f"{name}: tenure cannot follow this setting; {remedy}")


def _login_at_servers(settings: dict[str, Any], own: Mapping[str, object]) -> dict[str, Any]:
    if "credentials" in own:
        return dict(own)
    if "password" in own or "password_file" in own:
        return {"username": _text(settings.get("username")), **own}
    return _login(settings | dict(own))


def _login(settings: dict[str, Any]) -> dict[str, Any]:
    if settings.get("credential_provider") is not None:
        return {"credentials": _credentials(settings["credential_provider"])}
    username, password = (_text(settings.get(name)) for name in ["username", "password"])
    return {"username": username, "password": password or (username and _NO_PASSWORD)}


def _login_of_sentinels(settings: dict[str, Any]) -> dict[str, Any]:
    if settings.get("credential_provider") is not None:
        raise Invalid(
            "sentinel_kwargs: tenure has no credential_provider for sentinels; "
            "pass a client whose sentinels have a password"
        )
    return {f"sentinel_{name}": value for name, value in _login(settings).items()}


def _text(value: object) -> object:
    """Decodes a user name or password, which redis-py also takes as bytes.

    tenure's client later refuses one that is not UTF-8.
    """
    return value.decode(errors="surrogateescape") if isinstance(value, bytes) else value


def _credentials(provider: object) -> object:
    method = getattr(provider, "get_credentials", None)
    # The method of redis-py's base class only raises an error.
    is_abstract = getattr(method, "__qualname__", None) == "CredentialProvider.get_credentials"
    # Refuse an async method too. It may need the program's event loop, and renewals must not wait
    # for that loop.
    if method is None or is_abstract or inspect.iscoroutinefunction(method):
        raise Invalid(
            f"credential_provider: {type(provider).__name__} has no blocking get_credentials(), "
            "which tenure calls on a thread of its own; add that method, or give from_redis "
            "credentials="
        )
    return method


def _tls_parameters(settings: dict[str, Any]) -> dict[str, str]:
    parameters = {}
    # None and ssl.CERT_NONE are falsy, and both turn verification off.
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


def _host_and_port(settings: dict[str, Any]) -> str:
    host = _arguments.text("host", settings.get("host", "localhost"))
    port = settings.get("port", 6379)
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"
