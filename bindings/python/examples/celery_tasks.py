"""Celery tasks under a lock. In this directory, with tenure, celery and redis installed:

    export REDIS_URL=redis://127.0.0.1:6379
    celery --app celery_tasks worker &
    celery --app celery_tasks call celery_tasks.deposit --args '["alice", 5]'
    celery --app celery_tasks call celery_tasks.send_statement --args '["alice"]'

The worker logs the result of each task. If REDIS_URL names a cluster, give Celery a single server
in CELERY_BROKER_URL and CELERY_RESULT_BACKEND.
"""

import os

from celery import Celery

import tenure

URL = os.environ["REDIS_URL"]

app = Celery("bank", broker=URL, backend=URL)
app.conf.task_default_queue = "bank"

# Celery imports this module and then forks. Each worker process makes its own connection.
locks = tenure.Client(URL, prefix="lock:")


# After Busy or Refused nothing is written, so a retry is safe. After other errors it may not be.
@app.task(autoretry_for=(tenure.Busy, tenure.Refused), retry_backoff=True)
# The doubled braces make the balance's key the hash tag, as a cluster or a proxy needs.
@locks.locked("{{balance:{account}}}:lock", wait=10, max_hold=60)
def deposit(account: str, amount: int) -> int:
    """Reads and writes a balance, while other deposits to this account wait."""
    guard = tenure.current_guard()
    # The first deposit opens the account, in the same database as the locks.
    balance = int(guard.data.read("GET", f"balance:{account}") or 0) + amount
    guard.data.commit([("SET", f"balance:{account}", balance)])
    return balance


@app.task
def send_statement(account: str) -> str:
    """Sends one statement a month, however often the task is delivered."""
    monthly = tenure.Period.cron("0 0 1 * *", "UTC", retries=2)
    run = locks.lock(f"{{balance:{account}}}:statement", max_hold=600).once(monthly)
    if isinstance(run, tenure.Skipped):
        return f"skipped: {run.reason}"
    with run:
        balance = int(run.data.read("GET", f"balance:{account}"))
        return f"{account} has {balance}"
