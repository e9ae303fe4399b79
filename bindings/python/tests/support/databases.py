"""A database of each kind, with the table of fences and one of stock."""

import contextlib
import os
import sqlite3
import uuid
from urllib.parse import urlsplit

import psycopg
import pymysql

import tenure

from . import PATIENCE

KINDS = ["postgres", "mysql", "sqlite"]


class Database:
    def __init__(self, kind, directory):
        self.kind = kind
        self.name = f"py_{uuid.uuid4().hex[:16]}"
        if kind == "sqlite":
            self.settings = {"database": str(directory / self.name), "timeout": PATIENCE}
        else:
            parts = urlsplit(os.environ[f"TENURE_TEST_{kind.upper()}_URL"])
            self.settings = {"host": parts.hostname, "port": parts.port, "user": parts.username}
            setting = "dbname" if kind == "postgres" else "database"
            self.settings[setting] = parts.path[1:]
            self.run(f"CREATE DATABASE {self.name}")
            self.settings[setting] = self.name
        self.run("CREATE TABLE stock (id INT PRIMARY KEY, n INT)")
        self.run("INSERT INTO stock VALUES (1, 0)")

    def reset(self, stock=10):
        self.run(tenure.FENCE_TABLE)
        self.run(f"UPDATE stock SET n = {stock}")

    def connect(self, autocommit=False, **settings):
        """A connection for ``with``, which rolls back what is not committed."""
        settings = self.settings | settings
        if self.kind == "sqlite":
            level = None if autocommit else "DEFERRED"
            return contextlib.closing(sqlite3.connect(**settings, isolation_level=level))
        driver = psycopg if self.kind == "postgres" else pymysql
        return contextlib.closing(driver.connect(**settings, autocommit=autocommit))

    def url(self, scheme):
        """The address for SQLAlchemy."""
        if self.kind == "sqlite":
            return f"{scheme}:///{self.settings['database']}"
        return "{}://{user}@{host}:{port}/{}".format(scheme, self.name, **self.settings)

    def run(self, statement):
        with self.connect(autocommit=True) as connection:
            return run(connection, statement)

    def stock(self):
        return self.run("SELECT n FROM stock")


def run(connection, statement):
    """Returns the first value of the result, if there is one."""
    with contextlib.closing(connection.cursor()) as cursor:
        cursor.execute(statement)
        return cursor.fetchall()[0][0] if cursor.description else None
