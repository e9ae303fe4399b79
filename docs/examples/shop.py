"""The shop of docs/tutorial.md, which has one ticket to sell.

usage: shop.py reset | show | plain BUYER | guarded BUYER
"""

import logging
import os
import sys

import redis

import tenure

ADDRESS = os.environ.get("TENURE_SERVERS") or sys.exit("Set TENURE_SERVERS, as in the tutorial.")
client = tenure.Client(ADDRESS)
r = redis.Redis.from_url(ADDRESS, decode_responses=True)
# tenure also logs each loss. This program prints its own message instead.
logging.getLogger("tenure").setLevel(logging.CRITICAL)


def sell_plain(buyer: str) -> None:
    with client.lock("{tickets}:lock", label=buyer).acquire():
        left = int(r["{tickets}:left"])
        if confirm(left):
            with r.pipeline() as tx:
                tx.set("{tickets}:left", left - 1)
                tx.rpush("{tickets}:buyers", buyer)
                tx.execute()
            print(f"Sold to {buyer}.")


def sell_guarded(buyer: str) -> None:
    with client.lock("{tickets}:lock", label=buyer).acquire() as guard:
        left = int(guard.data.read("GET", "{tickets}:left"))
        if confirm(left):
            sale = [("SET", "{tickets}:left", left - 1), ("RPUSH", "{tickets}:buyers", buyer)]
            guard.data.commit(sale)
            print(f"Sold to {buyer}.")


def confirm(left: int) -> bool:
    """Waits between the read and the write, so that the reader can pause the process there."""
    if left == 0:
        print("Sold out.")
        return False
    input(f"Tickets left: {left}. Press Enter to buy one.")
    return True


def main() -> None:
    match sys.argv[1:]:
        case ["reset"]:
            r.set("{tickets}:left", 1)
            r.delete("{tickets}:buyers")
        case ["show"]:
            print("Buyers:", r.lrange("{tickets}:buyers", 0, -1))
        case ["plain", buyer]:
            sell_plain(buyer)
        case ["guarded", buyer]:
            sell_guarded(buyer)
        case _:
            sys.exit(__doc__)


try:
    main()
except tenure.Refused:
    sys.exit("Refused: the lock was lost, and nothing was written.")
except tenure.Lost:
    sys.exit("Lost: the lock was lost while the program was working.")
