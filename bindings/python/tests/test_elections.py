"""Elections."""

import pytest

import tenure
from support.waits import in_thread


def test_one_candidate_leads_until_it_resigns(client, server, key):
    election = client.election(key)
    assert election.leader() is None
    with election.campaign("host a") as first:
        assert election.leader() == tenure.Leader(value="host a", fencing_token=first.fencing_token)
        assert election.candidate("host b").try_acquire() is None
        with pytest.raises(tenure.Busy):
            election.campaign("host b", wait=0)
        server.await_waiters(key, 0)
        successor = in_thread(election.campaign, "host b")
        server.await_waiters(key, 1)
    with successor.result() as second:
        assert second.fencing_token > first.fencing_token
        assert election.leader().value == "host b"


def test_observe_yields_the_leader_and_each_change(client, rival, key):
    changes = client.election(key).observe()
    assert next(changes) is None
    with rival.election(key).campaign("a") as term:
        assert next(changes) == tenure.Leader(value="a", fencing_token=term.fencing_token)
    assert next(changes) is None


def test_an_observer_goes_on_after_an_outage(proxy, connect, rival, key):
    proxy.vanish()
    changes = connect(proxy.url, node_limit=None).election(key).observe()
    with pytest.raises(tenure.Unavailable):
        next(changes)
    with rival.election(key).campaign("a"):
        proxy.come_back()
        assert next_answer(changes).value == "a"


def next_answer(changes):
    """Skips the errors until the client has connected again."""
    while True:
        try:
            return next(changes)
        except tenure.Unavailable:
            continue


async def test_an_observer_is_an_iterator_in_each_api(aio, rival, key):
    with rival.election(key).campaign("a"):
        assert next(iter(rival.election(key).observe())).value == "a"
        assert (await anext(aiter(aio.election(key).observe()))).value == "a"
