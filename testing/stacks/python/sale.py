"""What all stacks share."""

import sqlite3
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any
from urllib.parse import urlsplit

READ = "SELECT quantity FROM stock"


def write(left: int) -> str:
    return f"UPDATE stock SET quantity = {left - 1}"


@dataclass
class Sale:
    url: str
    is_autocommit: bool
    # Waits between the release and the commit.
    written: Callable[[], None]

    @property
    def dialect(self) -> str:
        return urlsplit(self.url).scheme

    @property
    def settings(self) -> dict[str, Any]:
        url = urlsplit(self.url)
        if self.dialect == "sqlite":
            return {"database": url.path}
        return {"host": url.hostname, "port": url.port, "user": url.username, "database": "tenure"}

    def connect(self, *, autocommit: bool) -> Any:
        """A connection of the usual blocking driver."""
        if self.dialect == "postgresql":
            import psycopg

            return psycopg.connect(self.url, autocommit=autocommit, prepare_threshold=None)
        if self.dialect == "mysql":
            import pymysql

            return pymysql.connect(**self.settings, autocommit=autocommit)
        level: Any = None if autocommit else "DEFERRED"
        return sqlite3.connect(self.settings["database"], isolation_level=level, timeout=60)
