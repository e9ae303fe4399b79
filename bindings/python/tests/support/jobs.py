"""Reads and writes the records of jobs without tenure, by docs/contributing/wire-format.md."""

import tenure
import tenure.asyncio

# In seconds. No test outlasts a period of this.
YEAR = 366 * 86_400


def last_run(server, key):
    """The attempt and the state in the record of the job's last run."""
    return " ".join(server.get(f"{{{key}}}:tenure.run.last").split()[2:4])


def store_run(server, key, length, periods_ago, result="succeeded 5"):
    """Stores a first attempt of a job with this interval, some periods before the latest time."""
    number = server.time()[0] // length - periods_ago
    server.set(f"{{{key}}}:tenure.run.every.{length * 1000}", f"7 {number} 1 {result} - other")


def job_of(lock, period, work, **options):
    """A job of the same API as its lock."""
    api = tenure if isinstance(lock, tenure.Lock) else tenure.asyncio
    return api.ScheduledJob(lock, period, work, **options)


def missed_job(server, lock, work, **options):
    """A job that has missed its latest time, and so is due as soon as it starts."""
    store_run(server, lock.key, YEAR, periods_ago=1)
    return job_of(lock, tenure.Period.every(YEAR, **options), work, catch_up=None)
