"""The engine's events reach the logger ``tenure``."""

import logging
import threading
import time

import pytest

import tenure
from support import OPTIONS
from support.waits import until


def events(caplog, key):
    """The level and the first word of each event about this key."""
    records = [one for one in caplog.records if one.name == "tenure" and key in one.getMessage()]
    return [(one.levelname, one.getMessage().split()[0]) for one in records]


def test_grants_and_releases_are_debug_events(client, key, caplog):
    caplog.set_level(logging.DEBUG, "tenure")
    with client.lock(f"{key}%s").acquire() as guard:
        pass
    until(lambda: len(events(caplog, key)) == 2)
    assert events(caplog, key) == [("DEBUG", "acquired"), ("DEBUG", "released")]
    assert f"fencing_token={guard.fencing_token}" in caplog.text
    [grant, _] = [one for one in caplog.records if getattr(one, "tenure_key", "") == guard.key]
    assert (grant.tenure_event, grant.tenure_fencing_token) == ("acquired", guard.fencing_token)


def test_a_loss_is_an_error_that_arrives_without_a_further_call(client, server, key, caplog):
    guard = client.lock(key).acquire()
    server.delete(key)
    until(lambda: events(caplog, key))
    assert events(caplog, key) == [("ERROR", "lost")]
    assert guard.valid_for() is None


def test_a_key_without_a_ttl_is_a_warning(client, server, key, caplog):
    server.set(key, 10)
    with pytest.raises(tenure.Busy):
        client.lock(key).acquire(wait=0)
    until(lambda: events(caplog, key))
    assert events(caplog, key) == [("WARNING", "held")]
    assert "without a TTL" in caplog.text


def test_a_job_warns_of_a_clock_that_was_set_back(client, server, key, caplog):
    tomorrow = round(time.time() / 3600) + 24
    server.set(f"{{{key}}}:tenure.run.every.3600000", f"7 {tomorrow} 1 succeeded 1500 - other")
    with pytest.raises(tenure.Invalid, match="force one run"):
        client.lock(key).once(tenure.Period.every(3600))
    client.close()
    assert events(caplog, key) == [("WARNING", "the")]
    assert "the server's clock was set back" in caplog.text


def test_a_job_warns_of_another_schedule_and_of_the_wrong_time(client, key, caplog):
    lock = client.lock(key)
    lock.once(tenure.Period.cron("0 0 1 7 *", "UTC")).succeed()
    lock.once(tenure.Period.cron("0 0 29 2 *", "UTC", force=True)).succeed()
    assert lock.once(tenure.Period.cron("0 0 29 2 *", "UTC")).reason == "done"
    client.close()
    assert events(caplog, key) == [("WARNING", "the"), ("WARNING", "a")]
    assert "schedule has changed" in caplog.text
    assert "far from every scheduled time" in caplog.text


def test_a_handler_may_close_the_client_whose_close_calls_it(url, server, key):
    client = tenure.Client(url, **OPTIONS)
    closed = []

    class Closer(logging.Handler):
        def emit(self, record):
            if key in record.getMessage():
                client.close()
                closed.append(record.tenure_event)

    handler = Closer()
    logging.getLogger("tenure").addHandler(handler)
    try:
        server.set(key, "without a TTL")
        with pytest.raises(tenure.Busy):
            client.lock(key).acquire(wait=0)
        client.close()
        # The log thread may have called the handler first, and its close may still be under way.
        until(lambda: closed)
    finally:
        logging.getLogger("tenure").removeHandler(handler)
    assert closed == ["held by another client, without a TTL"]


def test_the_exit_waits_for_the_last_events(programs, url, key):
    def program(url, key):
        is_done = threading.Event()
        taken = threading.Semaphore(0)

        def slow(record):
            is_done.wait()
            taken.release()
            time.sleep(0.005)
            return True

        logging.basicConfig(level=logging.DEBUG)
        logging.getLogger("tenure").addFilter(slow)
        client = tenure.Client(url, **OPTIONS)
        for _ in range(20):
            client.lock(key).acquire().release()
        is_done.set()
        # The program ends while the thread has taken the events, and not logged them yet.
        for _ in range(5):
            taken.acquire()

    logger = programs.start(program, url, key)
    assert logger.wait() == (0, [])
    assert logger.errors.count("DEBUG:tenure:acquired") == 20


def test_a_handler_that_raises_does_not_end_the_events(programs, url, key):
    def program(url, key):
        has_failed = threading.Event()
        has_event = threading.Event()

        class Failing(logging.Handler):
            def emit(self, record):
                if not has_failed.is_set():
                    has_failed.set()
                    raise ZeroDivisionError
                has_event.set()

        logging.basicConfig(level=logging.DEBUG, handlers=[Failing()])
        with tenure.Client(url, **OPTIONS).lock(key).acquire():
            has_failed.wait()
        has_event.wait()

    logger = programs.start(program, url, key)
    assert logger.wait() == (0, [])
    assert "ZeroDivisionError" in logger.errors


def test_the_thread_ends_with_the_last_client_and_starts_again(programs, url, key):
    def program(url, key):
        for _ in range(2):
            with tenure.Client(url, **OPTIONS) as client, client.lock(key).acquire() as guard:
                _, thread = threading.enumerate()
            thread.join()
            print(thread.name, guard.valid_for())

    assert programs.run(program, url, key) == ["tenure-log None"] * 2


def test_the_thread_logs_the_last_events_of_a_dropped_client(programs, url, key):
    def program(url, key):
        is_logging = threading.Event()
        is_dropped = threading.Event()

        def slow(record):
            is_logging.set()
            is_dropped.wait()
            print(record.tenure_event)

        logging.getLogger("tenure").setLevel(logging.DEBUG)
        logging.getLogger("tenure").addFilter(slow)
        with tenure.Client(url, **OPTIONS).lock(key).acquire():
            is_logging.wait()
            _, thread = threading.enumerate()
        is_dropped.set()
        thread.join()
        print("ended")

    lines = programs.run(program, url, key)
    assert lines.index("released") < lines.index("ended")
