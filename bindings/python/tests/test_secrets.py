"""No text shows a password or a lock token."""

import logging
import os

import pytest

import tenure

SECRET = "hunter2"


def all_texts(error):
    """Of the error and of those behind it, even where a traceback would hide them."""
    if error is None:
        return ""
    behind = all_texts(error.__cause__) + all_texts(error.__context__)
    return f"{error} {error!r} {error.args!r} {vars(error)!r} {behind}"


def error_of(kind, call, *args, **kwargs):
    with pytest.raises(kind) as raised:
        call(*args, **kwargs)
    return raised.value


@pytest.mark.parametrize(
    "address",
    [
        f"redis://:{SECRET}@127.0.0.1:port",
        f"redis://:a?{SECRET}=b@127.0.0.1",
        f"http://:{SECRET}@127.0.0.1",
        f"redis://:{SECRET}\ud800@127.0.0.1",
        f"redis://:{SECRET}@127.0.0.1".encode(),
        [[f"redis://:{SECRET}@127.0.0.1"]],
    ],
    ids=["port", "question mark", "scheme", "surrogate", "bytes", "nested"],
)
def test_a_bad_address_is_not_repeated(connect, address):
    with pytest.raises((ValueError, TypeError)) as raised:
        connect(address)
    assert SECRET not in all_texts(raised.value)


def test_a_refused_password_is_not_repeated(connect, key, caplog):
    caplog.set_level(logging.DEBUG, "tenure")
    client = connect(os.environ["TENURE_TEST_PASSWORD_URL"].replace("sesame", SECRET))
    with pytest.raises(tenure.Unavailable, match="password") as raised:
        client.lock(key).acquire()
    client.close()
    assert SECRET not in all_texts(raised.value) + caplog.text


def test_no_repr_message_or_event_shows_the_password_or_the_token(connect, key, caplog):
    caplog.set_level(logging.DEBUG, "tenure")
    client = connect(os.environ["TENURE_TEST_PASSWORD_URL"])
    lock = client.lock(key)
    locks = client.lock_all([f"{key}:set"])
    shown = [client, lock, locks, client.semaphore(key, 2), client.election(key).observe()]
    with lock.once(tenure.Period.named("a")) as run, locks.acquire() as set_guard:
        shown += [run, set_guard]
    with lock.acquire() as guard:
        shown += [guard, lock.inspect(), lock.last_run()]
        errors = [error_of(tenure.Busy, lock.acquire, wait=0)]
    errors += [
        error_of(tenure.Lost, guard.ensure_held),
        error_of(tenure.Lost, lock.release, guard.token),
        error_of(tenure.Invalid, lock.resume, f"{guard.token} "),
        error_of(tenure.Invalid, lock.resume, f"{guard.token}\ud800"),
        error_of(TypeError, lock.resume, guard.token.encode()),
    ]
    client.close()
    text = repr(shown) + "".join(all_texts(error) for error in errors) + caplog.text
    assert key in repr(guard)
    for secret in ["sesame", guard.token[:32], run.token[:32]]:
        assert secret not in text
