"""gunicorn and Celery count under the lock, while their workers are restarted."""

import contextlib
import http.client
import os
import signal
import socket
import threading
from pathlib import Path

import pytest

from support.waits import in_thread, until

UPDATES = 60


@pytest.fixture
def environment(key):
    paths = [str(Path(__file__).parent / "apps"), os.environ.get("PYTHONPATH")]
    return os.environ | {
        "PYTHONPATH": os.pathsep.join(filter(None, paths)),
        "COUNTER_KEY": key,
        "COUNTER_TASKS": str(UPDATES),
    }


def updates(server, key):
    """The process and the fencing token of each update."""
    return [tuple(map(int, one.split())) for one in server.lrange(f"{key}:updates", 0, -1)]


def workers(server, key):
    return {process for process, _ in updates(server, key)}


def stop_and_check(program, server, key):
    program.process.send_signal(signal.SIGTERM)
    assert program.wait()[0] == 0
    tokens = [token for _, token in updates(server, key)]
    assert int(server.get(f"{key}:counter")) == len(tokens)
    assert tokens == sorted(set(tokens))
    assert server.is_clean(key)
    assert "tenure." not in program.errors


@pytest.mark.parametrize(
    "flags",
    ["--preload", "--worker-class=gevent", "--preload --worker-class=gevent"],
)
def test_gunicorn_loses_no_update(programs, environment, server, key, flags):
    with socket.create_server(("127.0.0.1", 0)) as listener:
        port = listener.getsockname()[1]
        command = f"-m gunicorn --bind=fd://{listener.fileno()} --workers=2 --max-requests=25"
        arguments = f"{command} --no-control-socket {flags} counter".split()
        gunicorn = programs.python(*arguments, env=environment, pass_fds=[listener.fileno()])
    is_over = threading.Event()
    statuses = []

    def request():
        while not is_over.is_set():
            connection = http.client.HTTPConnection("127.0.0.1", port)
            # A worker that ends may drop a connection.
            with contextlib.closing(connection), contextlib.suppress(ConnectionError):
                connection.request("POST", "/")
                statuses.append(connection.getresponse().status)

    users = [in_thread(request) for _ in range(6)]
    try:
        until(lambda: len(statuses) >= UPDATES and len(workers(server, key)) >= 4)
    finally:
        is_over.set()
    # The last requests are still on their way.
    stop_and_check(gunicorn, server, key)
    for user in users:
        user.result()
    assert set(statuses) == {204}
    assert len(statuses) <= len(updates(server, key))


def test_celery_loses_no_update(programs, environment, server, key):
    command = "-m celery --app=tasks worker --pool=prefork --concurrency=3 --max-tasks-per-child=10"
    alone = "--without-gossip --without-mingle --without-heartbeat"
    celery = programs.python(*f"{command} {alone}".split(), env=environment)
    until(lambda: len(updates(server, key)) == UPDATES)
    stop_and_check(celery, server, key)
    assert len(workers(server, key)) >= 6
