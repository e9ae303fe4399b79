"""Jobs that run once in a period."""

from datetime import UTC, date, timedelta

import pytest

import tenure
from support import PATIENCE
from support.waits import in_thread
from tenure import Period

RELEASE = Period.named("v1")


def test_a_job_that_has_succeeded_is_skipped(client, key):
    lock = client.lock(key)
    assert lock.last_run() is None
    with lock.once(RELEASE) as run:
        assert (run.attempt, run.scheduled) == (1, None)
        assert lock.last_run().state == "started"
    skipped = lock.once(RELEASE)
    assert not skipped
    assert (skipped.reason, skipped.holder, skipped.run.state) == ("done", "us", "succeeded")
    assert skipped.run.fencing_token == run.fencing_token
    lock.once(Period.named("v2")).succeed()


def test_the_last_run_has_its_times_in_seconds(client, server, key):
    # A fencing token is the time of its grant, in microseconds.
    an_hour_ago = (server.time()[0] - 3600) * 10**6
    server.set(f"{{{key}}}:tenure.run.last", f"{an_hour_ago} 0 1 succeeded 1500 - other")
    last = client.lock(key).last_run()
    assert (last.holder, last.took, last.code) == ("other", 1.5, None)
    assert 3600 <= last.began_ago < 3600 + 2 * PATIENCE


def test_an_error_of_the_block_is_a_failure_that_retries_can_repeat(client, key):
    lock = client.lock(key)
    with pytest.raises(ZeroDivisionError), lock.once(RELEASE):
        raise ZeroDivisionError
    assert lock.once(RELEASE).reason == "failed"
    with lock.once(Period.named("v1", retries=1)) as run:
        assert run.attempt == 2
        run.fail(code=3)
    last = lock.last_run()
    assert (last.state, last.code, last.attempt) == ("failed", 3, 2)


def test_a_withdrawn_run_is_no_attempt(client, key):
    lock = client.lock(key)
    lock.once(RELEASE).withdraw()
    with lock.once(RELEASE) as run:
        assert run.attempt == 1


def test_a_running_job_is_skipped_or_waited_for(client, rival, server, key):
    lock = client.lock(key)
    with rival.lock(key).once(RELEASE):
        skipped = lock.once(RELEASE)
        assert (skipped.reason, skipped.holder, skipped.run) == ("running", "rival", None)
        waiter = in_thread(lock.once, RELEASE, wait=None)
        server.await_waiters(key, 1)
    assert waiter.result().reason == "done"


def test_force_runs_a_job_that_is_done(client, key):
    lock = client.lock(key)
    lock.once(RELEASE).succeed()
    assert not lock.once(Period.named("v1", force=False))
    with lock.once(Period.named("v1", force=True)) as run:
        assert run.attempt == 2


def test_keep_is_how_long_the_record_stays(client, server, key):
    client.lock(key).once(Period.named("v1", keep=timedelta(days=90))).succeed()
    assert server.ttl(f"{{{key}}}:tenure.run.period.v1") > 89 * 86_400


def test_a_run_knows_the_time_that_it_is_for(client, server, key):
    hourly = Period.every(timedelta(hours=1), delayed_by=timedelta(days=1))
    with client.lock(key).once(hourly) as run:
        assert run.scheduled.tzinfo == UTC
        assert (run.scheduled.minute, run.scheduled.second) == (0, 0)
        assert 23 * 3600 < server.time()[0] - run.scheduled.timestamp() < 25 * 3600


def test_a_schedule_has_a_zone_and_can_replace_another(client, key):
    lock = client.lock(key)
    # Far from today, so that the job does not become due during the test.
    month = (date.today() + timedelta(days=180)).month
    former = Period.cron(f"0 11 1 {month} *", "+08:00", tolerance=0)
    with lock.once(former) as run:
        assert (run.scheduled.month, run.scheduled.day, run.scheduled.hour) == (month, 1, 3)
    with pytest.raises(tenure.Invalid, match="schedule"):
        lock.once(Period.cron(f"0 10 1 {month} *", "+08:00"))
    assert lock.once(Period.cron(f"0 10 1 {month} *", "+08:00", was=former)).reason == "done"


def test_a_run_that_has_lost_its_lock_records_no_success(client, server, key):
    lock = client.lock(key)
    with pytest.raises(tenure.Lost), lock.once(RELEASE):
        server.delete(key)
    assert lock.last_run().state == "started"


def test_a_run_is_withdrawn_if_an_exception_keeps_it_from_its_caller(blocking, key, monkeypatch):
    def interrupt(*_):
        raise KeyboardInterrupt

    lock = blocking.lock(key)
    with monkeypatch.context() as patch, pytest.raises(KeyboardInterrupt):
        patch.setattr(tenure.Run, "__init__", interrupt)
        lock.once(RELEASE)
    with lock.once(RELEASE) as run:
        assert run.attempt == 1
