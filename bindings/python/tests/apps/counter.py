"""A counter that loses updates without the lock, and a WSGI application for it."""

import os

import redis

import tenure

KEY = os.environ["COUNTER_KEY"]
data = redis.Redis.from_url(os.environ["TENURE_TEST_URL"])
client = tenure.Client(os.environ["TENURE_TEST_URL"], ttl=600, node_limit=60, min_validity=10)

# With --preload, and in Celery, the process that forks the workers has used the client.
client.lock(KEY).acquire().release()


@client.locked(KEY)
def increment():
    value = int(data.get(f"{KEY}:counter") or 0)
    data.rpush(f"{KEY}:updates", f"{os.getpid()} {tenure.current_guard().fencing_token}")
    data.set(f"{KEY}:counter", value + 1)


def application(environment, start_response):
    increment()
    start_response("204 No Content", [])
    return []
