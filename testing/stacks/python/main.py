"""Sells through each stack of Python. ../README.md describes what it reads and writes."""

import asyncio
import inspect
import logging
import sys
import warnings
from typing import Any

import tenure
import tenure.asyncio
from mistakes import MISTAKES
from orms import STACKS
from sale import Sale

LOCKS, KEY, KIND, URL = sys.argv[1:]
TTL = 600


def checkpoint(name: str) -> None:
    print(name, flush=True)
    sys.stdin.readline()


def sell(name: str, is_autocommit: bool) -> None:
    stack: Any = MISTAKES[name] if name in MISTAKES else STACKS[name].sell
    sale = Sale(URL, is_autocommit, lambda: checkpoint("written"))

    async def in_asyncio() -> None:
        async with tenure.asyncio.Client(LOCKS, ttl=TTL) as client:
            async with client.lock(KEY).acquire().without_cancellation() as guard:
                checkpoint("held")
                await stack(guard, sale)

    if inspect.iscoroutinefunction(stack):
        asyncio.run(in_asyncio())
        return
    with tenure.Client(LOCKS, ttl=TTL) as client, client.lock(KEY).acquire() as guard:
        checkpoint("held")
        stack(guard, sale)


def main() -> None:
    logging.disable()
    warnings.filterwarnings("ignore", "Module .* has no models")
    names = [name for name, stack in STACKS.items() if KIND in stack.kinds]
    print(*names, *MISTAKES, flush=True)
    for line in sys.stdin:
        name, mode = line.split()
        try:
            sell(name, mode == "autocommit")
            print("sold", flush=True)
        except tenure.Refused as error:
            print("refused", repr(error), flush=True)
        except tenure.Invalid as error:
            print("invalid", repr(error), flush=True)
        except Exception as error:
            print("failed", repr(error), flush=True)


main()
