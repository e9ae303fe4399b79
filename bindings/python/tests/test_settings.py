"""Logins, and the health check."""

import logging
import os
import socket
import threading
from urllib.parse import urlsplit

import pytest
import redis

import tenure
import tenure.asyncio
from support import OPTIONS
from support.logins import SECRET, is_connected
from support.waits import until


def test_a_login_needs_no_encoding(user, connect, url, server):
    for address, name in [(url, user), (f"{url}?username={user}", None)]:
        client = connect(address, username=name, password=SECRET)
        assert [one.trouble for one in client.ping()] == [None]
        with client.lock(user).acquire():
            assert is_connected(server, user)


def test_sentinels_get_their_own_login(connect, key):
    address = os.environ["TENURE_TEST_SENTINEL_URL"]
    places = urlsplit(address).netloc.split(",")
    sentinels = [redis.Redis.from_url(f"redis://{place}") for place in places]
    for sentinel in sentinels:
        sentinel.execute_command("ACL", "SETUSER", key, "on", f">{SECRET}", "&*", "+@all")
    with connect(address, sentinel_username=key, sentinel_password=SECRET) as client:
        with client.lock(key).acquire():
            until(lambda: is_connected(sentinels[0], key))
    for sentinel in sentinels:
        sentinel.acl_deluser(key)
        sentinel.close()


def test_bad_logins_are_refused_by_name(connect, url):
    async def provider():
        return (SECRET,)

    with_password = os.environ["TENURE_TEST_PASSWORD_URL"]
    for address, settings, name in [
        (url, {"password": SECRET.encode()}, "password"),
        (url, {"username": "app"}, "password"),
        (url, {"sentinel_username": "app"}, "needs sentinel_password"),
        (url, {"password": SECRET, "password_file": "a"}, "password_file"),
        (url, {"credentials": ("app", SECRET)}, "credentials"),
        (url, {"credentials": provider}, "credentials"),
        (url, {"credentials": tuple, "password": SECRET}, "credentials"),
        (with_password, {"password": SECRET}, "password"),
        (with_password, {"credentials": tuple}, "credentials"),
        ([urlsplit(url).netloc, with_password], {"password": SECRET}, "scheme"),
    ]:
        with pytest.raises((TypeError, tenure.Invalid), match=name) as raised:
            connect(address, **settings)
        assert "hunter2" not in repr(raised.value)


def test_a_relative_path_outlasts_chdir(user, connect, url, tmp_path, monkeypatch):
    (tmp_path / "password").write_text(SECRET, encoding="utf-8")
    monkeypatch.chdir(tmp_path)
    one = connect(url, username=user, password_file="password")
    another = connect(f"{url}?password_file=password", username=user)
    monkeypatch.chdir("/")
    assert one.ping() == another.ping()


def test_a_lease_outlasts_a_rotation_and_a_bad_provider(user, connect, url, server, caplog):
    unblocked = threading.Event()
    providers = [lambda: (user, SECRET)]
    client = connect(url, credentials=lambda: providers[-1]())
    with client.lock(user).acquire() as guard:
        for provider in [lambda: (user, "new"), lambda: int(SECRET), unblocked.wait]:
            providers.append(provider)
            server.execute_command("ACL", "SETUSER", user, "resetpass", ">new")
            assert server.client_kill_filter(user=user)
            until(lambda: is_connected(server, user))
            guard.revalidate()
    unblocked.set()
    client.close()
    assert "raised ValueError" in caplog.text
    assert "hunter2" not in caplog.text


def test_credentials_with_a_lifetime_are_renewed(user, connect, url):
    threads = []

    def provider():
        threads.append(threading.current_thread())
        return user, SECRET, 0.2

    with connect(url, credentials=provider) as client, client.lock(user).acquire():
        until(lambda: len(threads) >= 3)
    assert {thread.name for thread in threads} == {"tenure-credentials"}
    threads[0].join()


def test_a_child_calls_the_provider_itself(user, programs, url):
    def program(url, user, password):
        callers = set()

        def provider():
            callers.add(os.getpid())
            return user, password

        lock = tenure.Client(url, credentials=provider, **OPTIONS).lock(user)
        with lock.acquire():
            if os.fork() == 0:
                print(lock.try_acquire(), os.getpid() in callers)
                os._exit(0)
            os.wait()

    assert programs.run(program, url, user, SECRET) == ["None True"]


@pytest.mark.parametrize(
    "provider", [lambda: int(SECRET), lambda: SECRET, lambda: ("a", "b", SECRET)]
)
def test_a_failing_provider_shows_no_secret(connect, url, key, provider, caplog):
    caplog.set_level(logging.DEBUG, "tenure")
    with connect(url, credentials=provider) as client:
        for call in [client.ping, client.lock(key).try_acquire]:
            with pytest.raises(tenure.Unavailable, match="the function `credentials`") as raised:
                call()
            assert "hunter2" not in repr(raised.value)
    assert "hunter2" not in caplog.text


def test_ping_names_the_server_without_its_login(connect):
    address = os.environ["TENURE_TEST_PASSWORD_URL"]
    login, _, place = urlsplit(address).netloc.partition("@")
    [found] = connect(address).ping()
    assert place in found.address
    assert login not in found.address


def test_ping_tells_a_wrong_password_from_an_outage(user, connect, url):
    for login in [{"username": user, "password": "a"}, {"credentials": lambda: (user, "a")}]:
        with pytest.raises(tenure.Invalid, match="password"):
            connect(url, **login).ping()
    with socket.socket() as unused:
        unused.bind(("127.0.0.1", 0))
        with pytest.raises(tenure.Unavailable):
            connect(f"127.0.0.1:{unused.getsockname()[1]}").ping()


def test_ping_finds_an_outage_of_a_connected_client(proxy, connect):
    client = connect(proxy.url)
    client.ping()
    proxy.pause()
    with pytest.raises(tenure.Unavailable):
        client.ping()
    proxy.resume()
