"""A Celery application that queues its own tasks."""

import os

import counter
from celery import Celery, signals

app = Celery(broker=os.environ["TENURE_TEST_URL"])
app.conf.task_default_queue = f"{counter.KEY}:tasks"
app.conf.worker_enable_remote_control = False
increment = app.task(counter.increment)


@signals.worker_ready.connect
def queue_tasks(**_):
    for _ in range(int(os.environ["COUNTER_TASKS"])):
        increment.delay()
