"""The examples work under a real Celery worker and a real uvicorn, also at a cluster."""

import os
import socket
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import httpx
import pytest

import tenure
from support import OPTIONS, PATIENCE

EXAMPLES = Path(__file__).parents[1] / "examples"


@pytest.fixture(autouse=True, params=["TENURE_TEST_URL", "TENURE_TEST_CLUSTER_URL"])
def _settings_of_the_examples(request, monkeypatch, url):
    address = os.environ[request.param]
    monkeypatch.setenv("REDIS_URL", address)
    if address != url:
        monkeypatch.setenv("CELERY_BROKER_URL", url)
        monkeypatch.setenv("CELERY_RESULT_BACKEND", url)
    monkeypatch.setenv("PYTHONPATH", str(EXAMPLES), prepend=os.pathsep)


def test_the_celery_example_loses_no_deposit_and_sends_one_statement(programs, key):
    def call(account):
        from celery_tasks import deposit, send_statement

        deposits = [deposit.delay(account, 5) for _ in range(20)]
        print(sorted(result.get() for result in deposits))
        print(send_statement.delay(account).get())
        print(send_statement.delay(account).get())

    worker = ["celery", "--app", "celery_tasks", "worker", "--concurrency=2", "--without-mingle"]
    programs.python("-m", *worker)
    balances = str(list(range(5, 101, 5)))
    assert programs.run(call, key) == [balances, f"{key} has 100", "skipped: done"]


def test_the_fastapi_example_sells_a_seat_once(programs, key):
    # Requests wait in the socket's backlog until uvicorn has started.
    with socket.create_server(("127.0.0.1", 0)) as listener:
        seat = f"http://127.0.0.1:{listener.getsockname()[1]}/seats/{key}"
        number = listener.fileno()
        programs.python("-m", "uvicorn", "fastapi_app:app", f"--fd={number}", pass_fds=[number])
    with httpx.Client(timeout=PATIENCE, trust_env=False) as http, ThreadPoolExecutor(8) as pool:
        answers = list(pool.map(lambda guest: http.post(seat, params={"guest": guest}), range(8)))
    assert sorted(answer.status_code for answer in answers) == [201] + [409] * 7


def test_the_fastapi_example_starts_twice(programs, key):
    def program(seat):
        from fastapi.testclient import TestClient
        from fastapi_app import app

        for guest in ["a", "b"]:
            with TestClient(app) as http:
                print(http.post(f"/seats/{seat}?guest={guest}").status_code)

    assert programs.start(program, key).wait() == (0, ["201", "409"])


def test_the_fastapi_example_completes_a_booking_that_lost_its_lease(programs, key):
    def program(seat):
        from unittest.mock import patch

        from fastapi.testclient import TestClient
        from fastapi_app import URL, app

        async def lose_lease(*_, **__):
            with tenure.Client(URL, **OPTIONS) as operator:
                operator.lock(f"lock:{{booking:{seat}}}:lock").force_release()

        with TestClient(app) as http:
            with patch("fastapi_app.charge", lose_lease):
                print(http.post(f"/seats/{seat}?guest=a").status_code)
            print(http.post(f"/seats/{seat}?guest=a").status_code)

    assert programs.start(program, key).wait() == (0, ["503", "201"])
