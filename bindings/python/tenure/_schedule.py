"""What the blocking and the asyncio `ScheduledJob` have in common."""

import inspect
import logging
from types import FunctionType, MethodType

from . import _arguments, _base, _native
from ._arguments import Seconds
from ._logger import log
from ._period import Period, native_period

# The default of `catch_up` in seconds, which covers a restart of all instances.
CATCH_UP = 600

# The least time in seconds between two errors of a loop. The engine pauses after its own errors,
# but not after one of Python, such as a lack of file descriptors.
PAUSE = 1

_GENERATOR = "work: a generator would run after its lock is released; iterate it in the work"

_NEEDS_RUN = (
    "work: the function is called with the run as its only argument, which its parameters do not "
    "allow; give it such a parameter, or wrap it, as in `lambda run: send_report()`"
)


class Schedule:
    """The lock of a job with its scheduled times. Creating it checks them, and sends nothing."""

    def __init__(self, lock: _base.Keyed, period: Period, catch_up: Seconds | None) -> None:
        self._lock = lock._native
        self._period = native_period("period", period)
        self._period.check_scheduled()
        self._catch_up = _arguments.limit("catch_up", catch_up)
        self.key = lock.key

    def runs(self) -> _native.ScheduledRuns:
        """Returns the runs for a new loop in this process."""
        return self._lock.scheduled_runs(self._period, self._catch_up)

    def report_lock_error(self, error: Exception) -> None:
        log(logging.ERROR, "the job %r cannot begin: %s", self.key, error)

    def report_run_error(self, run: _base.RunHold, error: BaseException) -> None:
        message = "attempt %d of the job %r has ended with an error"
        log(logging.ERROR, message, run.attempt, self.key, error=error)

    def report_exit(self, run: _base.RunHold, error: BaseException) -> None:
        message = "attempt %d of the job %r has ended with an error that stops the event loop"
        log(logging.ERROR, message, run.attempt, self.key, error=error)


def check_work(work: object) -> None:
    if not callable(work):
        raise _arguments.wrong_type("work", "a function that takes the run", work)
    if inspect.isgeneratorfunction(work) or inspect.isasyncgenfunction(work):
        raise TypeError(_GENERATOR)
    if _cannot_take_run(work):
        raise TypeError(_NEEDS_RUN)


def _cannot_take_run(work: object) -> bool:
    """Whether the work is a plain function or method that a call with only the run would fail.

    Other callables are not judged. A decorator's proxy, as from wrapt, shows the class and the
    signature of the function that it wraps, although it may pass that function other arguments.
    """
    given = 1
    if type(work) is MethodType:
        work = work.__func__
        given += 1
    if type(work) is not FunctionType:
        return False
    code = work.__code__
    if code.co_argcount < given and not code.co_flags & inspect.CO_VARARGS:
        return True
    if code.co_argcount - len(work.__defaults__ or ()) > given:
        return True
    return code.co_kwonlyargcount > len(work.__kwdefaults__ or ())


def check_result(result: object) -> None:
    """Raises if a wrapper has hidden a generator from `check_work`."""
    if inspect.isgenerator(result) or inspect.isasyncgen(result):
        raise TypeError(_GENERATOR)
