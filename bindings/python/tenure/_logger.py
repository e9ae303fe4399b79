"""Writes to the logger ``tenure``, whose filters and handlers are the user's code."""

import logging
import traceback
from collections.abc import Mapping
from contextlib import suppress

logger = logging.getLogger("tenure")


def log(
    level: int,
    message: str,
    *arguments: object,
    error: BaseException | None = None,
    extra: Mapping[str, object] | None = None,
) -> None:
    """Logs a message, and prints the error of a faulty filter or handler instead of raising it.

    That error would end a job's loop or a background thread, or replace the error of a block.
    """
    try:
        logger.log(level, message, *arguments, exc_info=error, extra=extra, stacklevel=2)
    except Exception:
        # Standard error may be a broken pipe, or closed.
        with suppress(OSError, ValueError):
            traceback.print_exc()
