"""Tells the exception of a signal handler from one of the work that the handler has interrupted."""

import inspect
import itertools
import signal
import sys
import traceback
from types import FrameType


def is_from_handler(error: BaseException) -> bool:
    """Whether a signal handler has raised this error, below the frame that has caught it.

    The installed handlers alone do not show that: one may have removed itself, and finished work
    may call one as a plain function.
    """
    frames = (frame for frame, _ in traceback.walk_tb(error.__traceback__))
    return any(_is_handler(frame) for frame in itertools.islice(frames, 1, None))


def _is_handler(frame: FrameType) -> bool:
    # `gevent.signal_handler` calls its function without arguments, from this method.
    if (frame.f_globals.get("__name__"), frame.f_code.co_name) == ("gevent.hub", "handle"):
        return True
    if _has_deleted_an_argument(frame) and _is_installed(frame):
        return True
    # Python passes a handler the frame that it interrupts, which is also the one before its own.
    interrupted = frame.f_back
    return interrupted is not None and any(value is interrupted for value in _arguments_of(frame))


def _has_deleted_an_argument(frame: FrameType) -> bool:
    """Some style guides ask for ``del signum, frame``, which hides who has called a handler."""
    arguments = inspect.getargvalues(frame)
    return any(name not in arguments.locals for name in arguments.args)


def _is_installed(frame: FrameType) -> bool:
    handlers = (signal.getsignal(number) for number in signal.valid_signals())
    return any(getattr(handler, "__code__", None) is frame.f_code for handler in handlers)


def _arguments_of(frame: FrameType) -> list[object]:
    arguments = inspect.getargvalues(frame)
    values = [arguments.locals.get(name) for name in arguments.args]
    rest = arguments.locals.get(arguments.varargs) if arguments.varargs else None
    return [*values, *rest] if isinstance(rest, tuple) else values


def pass_to_main_greenlet(error: BaseException) -> bool:
    """Raises a signal's exit in gevent's main greenlet, and returns whether the error was one.

    Python runs a handler in the main thread. If gevent has patched threads, that is whichever of
    them runs at the moment, and the process would ignore an exit that ends only that one.
    """
    monkey = sys.modules.get("gevent.monkey")
    if monkey is None or not monkey.is_module_patched("threading"):
        return False
    is_exit = isinstance(error, SystemExit) and is_from_handler(error)
    if not is_exit and not isinstance(error, KeyboardInterrupt):
        return False
    sys.modules["gevent"].get_hub().handle_system_error(type(error), error)
    return True
