"""Each kind of address works."""

import os
from urllib.parse import urlsplit

import pytest

import tenure

QUORUM_TTL = 30


def excludes_and_hands_over(one, another, key):
    with one.lock(key).acquire() as first:
        assert another.lock(key).try_acquire() is None
        assert another.lock(key).inspect().is_held
        first.revalidate()
    with another.lock(key).acquire() as second:
        assert second.fencing_token > first.fencing_token


@pytest.mark.parametrize("setup", ["PASSWORD", "CLUSTER", "SENTINEL", "TLS"])
def test_servers(connect, key, setup):
    address = os.environ[f"TENURE_TEST_{setup}_URL"]
    excludes_and_hands_over(connect(address), connect(address), key)


def test_a_quorum_as_one_text_or_as_a_list(connect, key):
    text = os.environ["TENURE_TEST_QUORUM_URL"]
    one = connect(text, ttl=QUORUM_TTL)
    another = connect(text.replace(",", " ").split(), ttl=QUORUM_TTL)
    assert [server.trouble for server in one.open_new(QUORUM_TTL)] == [None] * 3
    excludes_and_hands_over(one, another, key)
    assert one.lock(key).inspect().waiting is None


def test_a_password_from_a_file(connect, key, tmp_path):
    parts = urlsplit(os.environ["TENURE_TEST_PASSWORD_URL"])
    path = tmp_path / "password"
    path.touch(0o600)
    path.write_text(f"{parts.password}\n")
    address = f"redis://{parts.hostname}:{parts.port}"
    one = connect(address, password_file=path)
    excludes_and_hands_over(one, connect(address, password_file=str(path)), key)


def test_memory_is_shared_only_by_name(connect, key):
    named = f"memory://{key}"
    excludes_and_hands_over(connect(named), connect(named), key)
    with connect("memory://").lock(key).acquire():
        connect("memory://").lock(key).acquire(wait=0).release()


def test_the_embedded_store(connect, key, tmp_path):
    address = (tmp_path / "locks.db").as_uri()
    excludes_and_hands_over(connect(address), connect(address), key)


def test_local_is_an_address():
    # No variable moves this store out of the user's home, so the test makes no call.
    tenure.Client("local:").close()
    with pytest.raises(tenure.Invalid):
        tenure.Client("locale:")
