"""The seller in Python of the sale under faults. ../README.md describes its input and output."""

import itertools
import logging
import os
import sys
import time
from contextlib import closing, suppress
from typing import Any
from urllib.parse import parse_qs, urlsplit

import redis

import tenure

LOCK = "{soak}lock"
STOCK = "{soak}stock"
SALES = "{soak}sales"
RETRY = 0.05

locks_url, data_url, mode, ttl_ms = sys.argv[1:]
is_guarded = mode == "guarded"
data = urlsplit(data_url)


class GuardedShop:
    """Keeps the stock on the lock's own servers, behind `read_all` and `commit`."""

    def sell(self, guard: tenure.Guard, sale: str) -> None:
        """Deducts one item, and stores the sale."""
        checkpoint("reading", sale)
        last, stock = guard.data.read_all([("LINDEX", SALES, -1), ("GET", STOCK)], decode=True)
        if last == sale:
            raise RuntimeError("the sale is not new")
        left = int(stock)
        checkpoint("writing", sale)
        guard.data.commit([("SET", STOCK, left - 1), ("RPUSH", SALES, sale)])


class PlainShop:
    """The control, which reaches Redis through a client with redis-py's own retries."""

    def __init__(self) -> None:
        hosts = [host.split(":") for host in data.netloc.split(",")]
        nodes = [(name, int(port)) for name, port in hosts]
        self._redis: Any
        if data.scheme == "redis-cluster":
            self._redis = redis.RedisCluster(*nodes[0])
        elif data.scheme == "redis-sentinel":
            sentinel: Any = redis.Sentinel
            self._redis = sentinel(nodes).master_for(parse_qs(data.query)["master_name"][0])
        else:
            self._redis = redis.Redis(*nodes[0])

    def sell(self, guard: tenure.Guard, sale: str) -> None:
        """Deducts one item, and stores the sale."""
        r = self._redis
        checkpoint("reading", sale)
        left = int(r.get(STOCK))
        checkpoint("writing", sale)
        r.pipeline(transaction=True).set(STOCK, left - 1).rpush(SALES, sale).execute()


class SqlShop:
    """Keeps the stock in SQL, through DB-API."""

    def __init__(self) -> None:
        self._db: Any = None

    def sell(self, guard: tenure.Guard, sale: str) -> None:
        """Deducts one item, and stores the sale."""
        db = self._db = self._db or connect_to_sql()
        try:
            checkpoint("reading", sale)
            if is_guarded:
                guard.fence(db)
            with closing(db.cursor()) as cursor:
                cursor.execute("SELECT items FROM stock")
                (left,) = cursor.fetchone()
                checkpoint("writing", sale)
                cursor.execute("UPDATE stock SET items = %s", (left - 1,))
                cursor.execute("INSERT INTO sales VALUES (%s)", (sale,))
            db.commit()
        except Exception:
            # This rolls back, whether or not the connection has broken.
            self._db = None
            with suppress(Exception):
                db.close()
            raise


def open_shop() -> GuardedShop | PlainShop | SqlShop:
    """The shop that the arguments ask for."""
    if not data.scheme.startswith("redis"):
        return SqlShop()
    return GuardedShop() if is_guarded else PlainShop()


def connect_to_sql() -> Any:
    """Imports only the driver that this run needs."""
    if data.scheme == "postgresql":
        import psycopg

        return psycopg.connect(data_url)
    import pymysql  # type: ignore[import-untyped]

    return pymysql.connect(
        host=data.hostname, port=data.port, user=data.username, database=data.path[1:]
    )


def checkpoint(name: str, sale: str) -> None:
    """Stands for a call to another service. The harness answers, and may cause a fault first."""
    print(name, sale, flush=True)
    if not sys.stdin.readline():
        os._exit(0)


def main() -> None:
    """Sells until the input ends."""
    shop = open_shop()
    lock = tenure.Client(locks_url).lock(LOCK, ttl=int(ttl_ms) / 1000)
    print("note started", flush=True)
    for number in itertools.count():
        sale = f"python-{number}"
        try:
            with lock.acquire() as guard:
                try:
                    shop.sell(guard, sale)
                except tenure.Refused:
                    print("refused", sale, flush=True)
                except Exception as error:
                    print("failed", sale, repr(error), flush=True)
                else:
                    print("sold", sale, flush=True)
        except (tenure.Lost, tenure.Unavailable) as error:
            print("note", repr(error), flush=True)
            time.sleep(RETRY)


if __name__ == "__main__":
    logging.getLogger("tenure").addHandler(logging.NullHandler())
    main()
