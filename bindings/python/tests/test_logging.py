"""The engine's events reach the logger ``tenure``."""

import logging
import threading

import tenure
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


def test_a_loss_is_an_error_that_arrives_without_a_further_call(client, server, key, caplog):
    guard = client.lock(key).acquire()
    server.delete(key)
    until(lambda: events(caplog, key))
    assert events(caplog, key) == [("ERROR", "lost")]
    assert guard.valid_for() is None


def test_the_last_events_arrive_before_the_exit(programs, url, key):
    def program(url, key):
        logging.basicConfig(level=logging.DEBUG)
        client = tenure.Client(url, ttl=600, node_limit=60)
        for _ in range(20):
            client.lock(key).acquire().release()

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
        with tenure.Client(url, ttl=600, node_limit=60).lock(key).acquire():
            has_failed.wait()
        has_event.wait()

    logger = programs.start(program, url, key)
    assert logger.wait() == (0, [])
    assert "ZeroDivisionError" in logger.errors
