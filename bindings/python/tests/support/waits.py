"""Waits for conditions, and calls in the background."""

import asyncio
import threading
import time
from concurrent.futures import Future

from . import PATIENCE

POLL = 0.002


def until(condition):
    end = time.monotonic() + PATIENCE
    while not condition():
        assert time.monotonic() < end, "the condition never came true"
        time.sleep(POLL)


async def eventually(condition):
    """Like `until`, while the loop runs."""
    end = time.monotonic() + PATIENCE
    while not condition():
        assert time.monotonic() < end, "the condition never came true"
        await asyncio.sleep(POLL)


async def forever():
    await asyncio.Event().wait()


def in_thread(function, *args, **kwargs):
    """Returns the future of the call. Unlike in an executor, one that hangs lets pytest end."""
    future = Future()

    def run():
        try:
            future.set_result(function(*args, **kwargs))
        except BaseException as error:
            future.set_exception(error)

    threading.Thread(target=run, daemon=True).start()
    return future
