"""Several keys under one guard."""

import copy
import json
import operator
import pickle
import weakref

import pytest

import tenure
from support import TTL
from support.waits import in_thread, until


def test_each_key_has_its_fencing_token_under_the_name_that_was_given(connect, url, server, key):
    client = connect(url, prefix=key)
    with client.lock_all(iter(["b", b"a", "b"])).acquire() as guard:
        assert guard.fencing_tokens == {
            "b": int(server.get(f"{{{key}b}}:tenure.fence")),
            b"a": int(server.get(f"{{{key}a}}:tenure.fence")),
        }
        guard.extend(10 * TTL)
        assert min(server.ttl(f"{key}a"), server.ttl(f"{key}b")) > 9 * TTL
    assert not server.exists(f"{key}a", f"{key}b")


def test_a_set_takes_all_keys_or_none(client, rival, server, key):
    first, second = f"{key}:1", f"{key}:2"
    locks = client.lock_all([first, second])
    with rival.lock(second).acquire():
        assert locks.try_acquire() is None
        with pytest.raises(tenure.Busy):
            locks.acquire(wait=0)
        until(lambda: server.is_clean(first))
        waiter = in_thread(locks.acquire)
        server.await_waiters(second, 1)
    guard = waiter.result()
    assert [server.holder(first), server.holder(second)] == ["us", "us"]
    guard.release()
    with locks.try_acquire():
        assert server.exists(first, second) == 2


def test_the_loss_of_one_key_loses_the_set_and_frees_the_others(client, server, key):
    first, second = f"{key}:1", f"{key}:2"
    locks = client.lock_all([first, second])
    with pytest.raises(tenure.Lost, match=second), locks.acquire() as guard:
        server.delete(second)
        guard.lost()
    until(lambda: server.is_clean(first))


def test_a_loop_over_the_keys_copies_no_fencing_tokens(client, key):
    keys = [f"{key}:{number}" for number in range(300)]
    with client.lock_all(keys).acquire() as guard:
        kept = guard.fencing_tokens
        first = weakref.ref(guard.fencing_tokens)
        for key in keys:
            assert guard.fencing_tokens[key] == kept[key]
        assert guard.fencing_tokens is first()


@pytest.mark.parametrize(
    "change",
    [
        lambda tokens: operator.setitem(tokens, "a", 0),
        lambda tokens: operator.delitem(tokens, "a"),
        lambda tokens: operator.ior(tokens, {"c": 0}),
        lambda tokens: tokens.clear(),
        lambda tokens: tokens.pop("a"),
        lambda tokens: tokens.popitem(),
        lambda tokens: tokens.setdefault("c", 0),
        lambda tokens: tokens.update(copy=0),
    ],
)
def test_a_change_of_the_fencing_tokens_reaches_nobody_else(connect, url, key, change):
    with connect(url, prefix=key).lock_all(["a", "b"]).acquire() as guard:
        original = dict(guard.fencing_tokens)
        change(guard.fencing_tokens)
        assert guard.fencing_tokens == original

        ours, theirs = guard.fencing_tokens, guard.fencing_tokens
        expected = dict(original)
        assert (change(ours), ours) == (change(expected), expected)
        assert theirs == guard.fencing_tokens == original


def test_the_fencing_tokens_are_a_dict(connect, url, key):
    with connect(url, prefix=key).lock_all(["b", "a"]).acquire() as guard:
        tokens = guard.fencing_tokens
    plain = {"b": tokens["b"], "a": tokens["a"]}
    assert isinstance(tokens, dict)
    assert (json.dumps(tokens), repr(tokens)) == (json.dumps(plain), repr(plain))
    for other in [pickle.loads(pickle.dumps(tokens)), copy.deepcopy(tokens), tokens.copy()]:
        assert (type(other), other) == (dict, plain)
    assert guard.fencing_tokens == plain
