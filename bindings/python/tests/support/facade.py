"""Gives the asyncio API the shape of the blocking one, so that one test serves both."""

import asyncio
import contextlib
import inspect
from concurrent.futures import Future

from .waits import in_thread


@contextlib.contextmanager
def running_loop():
    """A loop in another thread."""
    started = Future()
    stopped = Future()

    async def main():
        started.set_result(asyncio.get_running_loop())
        await asyncio.wrap_future(stopped)

    ended = in_thread(asyncio.run, main())
    try:
        yield started.result()
    finally:
        stopped.set_result(None)
        ended.result()


class Facade:
    """An object of `tenure.asyncio`. Each call runs in the loop, and is awaited there."""

    def __init__(self, target, loop):
        self._target = target
        self._loop = loop

    def __getattr__(self, name):
        member = getattr(self._target, name)
        if not inspect.ismethod(member):
            return self._wrap(member)

        async def call(args, kwargs):
            result = member(*args, **kwargs)
            return await result if inspect.isawaitable(result) else result

        def method(*args, **kwargs):
            args = [one._target if isinstance(one, Facade) else one for one in args]
            return self._wrap(self._start(call(args, kwargs)).result())

        return method

    def __next__(self):
        return self.__getattr__("__anext__")()

    def __repr__(self):
        return repr(self._target)

    def __enter__(self):
        """Begins an ``async with`` in one task, which stays inside it until `__exit__`."""
        entered = Future()
        self._outcome = Future()
        # Keeps a loss, which cancels the block, from cancelling this future too.
        self._outcome.set_running_or_notify_cancel()

        async def block():
            try:
                async with self._target as value:
                    entered.set_result(value)
                    if error := await asyncio.wrap_future(self._outcome):
                        raise error
            except Exception as error:
                if entered.done():
                    raise
                entered.set_exception(error)

        self._block = self._start(block())
        return self._wrap(entered.result())

    def __exit__(self, kind, error, traceback):
        # What pytest raises is no Exception, and would end the loop.
        self._outcome.set_result(error if isinstance(error, Exception) else None)
        self._block.result()

    def _start(self, coroutine):
        return asyncio.run_coroutine_threadsafe(coroutine, self._loop)

    def _wrap(self, value):
        if type(value).__module__.startswith("tenure.asyncio"):
            return Facade(value, self._loop)
        return value
