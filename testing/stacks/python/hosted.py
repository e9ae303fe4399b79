"""An application for uWSGI and Celery, whose master reports metrics and takes no lock."""

import os
from collections.abc import Callable

from celery import Celery

import tenure

URL = os.environ["TENURE_SERVERS"]

tenure.report_metrics(lambda name, value, labels: None)
locks = tenure.Client(URL, wait=60, node_limit=60)
locks.ping()

celery = Celery(broker=URL, backend=URL)


@locks.locked("order")
def hold() -> str:
    """Returns the fencing token, and the process that has held the lock."""
    return f"{tenure.current_guard().fencing_token} {os.getpid()}"


task = celery.task(name="hold")(hold)


def application(_: object, start: Callable[[str, list[object]], object]) -> list[bytes]:
    start("200 OK", [])
    return [hold().encode()]
