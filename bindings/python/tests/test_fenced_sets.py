"""`fence` of a multi-lock, which checks and claims all its rows at once."""

import contextlib
import hashlib

import pytest

import tenure
from support.databases import KINDS, Database, run
from support.waits import in_thread, until

each_kind = pytest.mark.parametrize("kind", KINDS)
each_server = pytest.mark.parametrize("kind", ["postgres", "mysql"])


@pytest.fixture
def database(kind, tmp_path):
    database = Database(kind, tmp_path)
    database.reset()
    return database


def keys_of(key, count):
    """Keys in the order in which their rows are locked."""
    return [f"{key}:{number:04}" for number in range(count)]


def name_of(key):
    return hashlib.sha256(key.encode()).hexdigest()


def change_row(database, key, assignment):
    database.run(f"UPDATE tenure_fences SET {assignment} WHERE name = '{name_of(key)}'")


def rows_of(db, statement):
    with contextlib.closing(db.cursor()) as cursor:
        cursor.execute(statement)
        return list(cursor.fetchall())


def fence(guard, database, db, skips=lambda statement: False):
    """Fences through a function, and returns its statements."""
    sent = []

    def execute(statement):
        sent.append(statement)
        return None if skips(statement) else run(db, statement)

    guard.fence(execute, dialect=database.kind.replace("postgres", "postgresql"))
    return sent


def enter(guard, database):
    with database.connect() as db:
        sent = fence(guard, database, db)
        db.commit()
    return sent


@each_kind
@pytest.mark.parametrize("count", [2, 1024])
def test_a_set_takes_as_many_statements_as_one_key(blocking, server, database, key, count):
    with blocking.lock(key).acquire() as guard:
        for_one = len(enter(guard, database))
    database.run("DELETE FROM tenure_fences")
    keys = keys_of(key, count)
    # The first holder creates the rows, and the second finds them.
    for turn in [2, 4]:
        with blocking.lock_all(keys).acquire() as guard, database.connect() as db:
            assert [len(enter(guard, database)) for _ in range(2)] == [for_one, for_one]
            holders = [hashlib.sha1(token.encode()).hexdigest() for token in server.mget(keys)]
            turns = [turn if database.kind == "mysql" else 0] * count
            tokens = guard.fencing_tokens.values()
            expected = zip(map(name_of, keys), tokens, holders, turns, strict=True)
            stored = rows_of(db, "SELECT name, fence, holder, turn FROM tenure_fences")
            assert sorted(stored) == sorted(expected)


@each_kind
@pytest.mark.parametrize("later", ["fence = fence + 1", "holder = 'another'"])
@pytest.mark.parametrize("stale", [[0], [17, 30], [39]])
def test_the_first_key_with_a_later_holder_is_named(blocking, database, key, later, stale):
    keys = keys_of(key, 40)
    guard = blocking.lock_all(reversed(keys)).acquire()
    usual = len(enter(guard, database))
    for index in stale:
        change_row(database, keys[index], later)
    sent = []
    with database.connect() as db:
        before = rows_of(db, "SELECT * FROM tenure_fences ORDER BY name")
        db.rollback()
        with pytest.raises(tenure.Refused, match=f"{keys[stale[0]]}.*later holder"):
            fence(guard, database, db, skips=sent.append)
        assert rows_of(db, "SELECT * FROM tenure_fences ORDER BY name") == before
    assert len(sent) <= usual + 1


@each_kind
def test_a_row_from_the_future_is_named_with_its_remedy(blocking, database, key):
    keys = keys_of(key, 3)
    with blocking.lock_all(keys).acquire() as guard:
        enter(guard, database)
        change_row(database, keys[1], f"fence = fence + {8 * 3600 * 10**6}")
        with pytest.raises(tenure.Invalid, match=f"{keys[1]}.*minutes ahead") as caught:
            enter(guard, database)
        database.run(str(caught.value).partition("run: ")[2])
        enter(guard, database)


@pytest.mark.parametrize("kind", ["mysql"])
@pytest.mark.parametrize("has_rows", [False, True])
def test_one_row_that_is_newer_than_the_snapshot_fails(blocking, database, key, has_rows):
    keys = keys_of(key, 3)
    if has_rows:
        with blocking.lock_all(keys).acquire() as guard:
            enter(guard, database)
    with database.connect() as early:
        run(early, "SELECT n FROM stock")
        with blocking.lock(keys[1]).acquire() as guard:
            enter(guard, database)
        with blocking.lock_all(keys).acquire() as guard:
            # The first failure must not make the row visible to the second fence.
            for _ in range(2):
                with pytest.raises(tenure.Unavailable, match="READ COMMITTED"):
                    guard.fence(early)
            early.rollback()
            guard.fence(early)


@pytest.mark.parametrize("kind", ["mysql"])
def test_a_later_holder_comes_before_an_old_snapshot(blocking, database, key):
    keys = keys_of(key, 3)
    guard = blocking.lock_all(keys).acquire()
    enter(guard, database)
    change_row(database, keys[2], "fence = fence + 1")
    with database.connect() as early:
        run(early, "SELECT n FROM stock")
        change_row(database, keys[1], "turn = turn + 1")
        with pytest.raises(tenure.Refused, match=keys[2]):
            guard.fence(early)


@pytest.mark.parametrize("kind", ["mysql"])
def test_a_later_holder_is_kept_although_its_row_has_the_old_turn(blocking, database, key):
    """That happens to a row that was deleted and created anew, which a snapshot may hide."""
    keys = keys_of(key, 3)
    with blocking.lock_all(keys).acquire() as guard, database.connect() as early:
        enter(guard, database)
        run(early, "SELECT n FROM stock")
        change_row(database, keys[1], "fence = fence + 1")
        guard.fence(early)
        early.commit()
        stored = database.run(f"SELECT fence FROM tenure_fences WHERE name = '{name_of(keys[1])}'")
        assert stored == guard.fencing_tokens[keys[1]] + 1


@pytest.mark.parametrize("kind", ["mysql"])
def test_a_set_is_fenced_without_a_savepoint(blocking, database, key):
    """MySQL cannot prepare that statement."""

    def prepares(statement):
        if statement.startswith("SAVEPOINT"):
            raise RuntimeError("1295 not supported in the prepared statement protocol yet")
        return run(db, statement)

    def begins_anew(statement):
        db.begin()
        value = prepares(statement)
        db.commit()
        return value

    with blocking.lock_all(keys_of(key, 3)).acquire() as guard, database.connect() as db:
        guard.fence(prepares, dialect="mysql")
        with pytest.raises(tenure.Invalid, match="autocommit"):
            guard.fence(begins_anew, dialect="mysql")


@each_kind
def test_a_set_is_fenced_only_in_one_transaction(blocking, database, key):
    with blocking.lock_all(keys_of(key, 3)).acquire() as guard:
        with database.connect(autocommit=True) as db:
            with pytest.raises(tenure.Invalid, match="autocommit"):
                guard.fence(db)
        database.run("DELETE FROM tenure_fences")
        with database.connect() as db, pytest.raises(tenure.Invalid, match="function"):
            fence(guard, database, db, skips=lambda statement: statement.startswith("SELECT"))


@each_server
def test_a_lost_write_does_not_pass_on_an_earlier_fence(blocking, database, key, kind):
    keys = keys_of(key, 3)
    with blocking.lock_all(keys).acquire() as guard, database.connect() as other:
        enter(guard, database)
        if kind == "postgres":
            run(other, f"SELECT 1 FROM tenure_fences WHERE name = '{name_of(keys[2])}' FOR UPDATE")
        failure = tenure.Invalid if kind == "postgres" else tenure.Unavailable
        with database.connect() as db, pytest.raises(failure):
            fence(guard, database, db, skips=lambda statement: statement.startswith("INSERT"))


@each_server
def test_rows_are_locked_in_the_order_of_their_keys(blocking, database, key):
    keys = keys_of(key, 20)
    names = [name_of(key) for key in keys]
    with blocking.lock_all(keys).acquire() as guard:
        enter(guard, database)
    with database.connect() as earlier, database.connect(autocommit=True) as watcher:
        with blocking.lock(keys[10]).acquire() as guard:
            guard.fence(earlier)
        with blocking.lock_all(reversed(keys)).acquire() as guard:
            waiting = in_thread(lambda: enter(guard, database))
            until(lambda: is_locked(watcher, names[9]))
            assert [is_locked(watcher, name) for name in names] == [True] * 11 + [False] * 9
            earlier.commit()
            waiting.result()


def is_locked(db, name):
    return not rows_of(
        db, f"SELECT 1 FROM tenure_fences WHERE name = '{name}' FOR UPDATE SKIP LOCKED"
    )


@each_server
@pytest.mark.parametrize("level", ["READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"])
@pytest.mark.parametrize("count", [2, 300])
def test_a_set_waits_for_no_row_of_another_lock(blocking, database, key, kind, level, count):
    """The set has nearly all rows of the table, so a scan would look cheap to the database."""
    limit = "lock_timeout = '1s'" if kind == "postgres" else "innodb_lock_wait_timeout = 1"
    with (
        blocking.lock_all(keys_of(key, count)).acquire() as guard,
        blocking.lock(key).acquire() as neighbour,
        database.connect() as db,
        database.connect() as other,
    ):
        enter(guard, database)
        enter(neighbour, database)
        database.run(f"ANALYZE {'TABLE' if kind == 'mysql' else ''} tenure_fences")
        neighbour.fence(other)
        run(db, f"SET TRANSACTION ISOLATION LEVEL {level}")
        run(db, f"SET {limit}")
        guard.fence(db)


@each_server
def test_sets_and_single_keys_lose_no_update_and_never_deadlock(blocking, database, key):
    keys = keys_of(key, 12)

    def sell(groups):
        for _ in range(10):
            with database.connect() as db:
                run(db, "SET TRANSACTION ISOLATION LEVEL READ COMMITTED")
                with contextlib.ExitStack() as locks:
                    for guard in [locks.enter_context(lock.acquire()) for lock in groups]:
                        guard.fence(db)
                    run(db, f"UPDATE stock SET n = {run(db, 'SELECT n FROM stock') - 1}")
                # The locks are released, so the next holder's fence waits for this commit.
                db.commit()

    sellers = [
        [blocking.lock_all(keys)],
        [blocking.lock_all(keys[::-2])],
        [blocking.lock(key) for key in keys[2::3]],
    ]
    for seller in [in_thread(lambda groups=groups: sell(groups)) for groups in sellers]:
        seller.result()
    assert database.stock() == 10 - 30


@pytest.mark.parametrize(
    ("kind", "changes"),
    [
        ("mysql", ["ALTER TABLE tenure_fences CONVERT TO CHARSET latin1"]),
        (
            "mysql",
            ["ALTER TABLE tenure_fences CONVERT TO CHARSET utf8mb4 COLLATE utf8mb4_czech_ci"],
        ),
        ("mysql", ["ALTER TABLE tenure_fences CONVERT TO CHARSET utf16"]),
        ("postgres", ['ALTER TABLE tenure_fences ALTER name TYPE varchar(64) COLLATE "POSIX"']),
        *(
            (
                kind,
                [
                    "ALTER TABLE tenure_fences RENAME TO fences",
                    "CREATE VIEW tenure_fences AS SELECT * FROM fences",
                ],
            )
            for kind in ["postgres", "mysql"]
        ),
    ],
)
def test_any_collation_and_a_view(blocking, database, key, changes):
    for change in changes:
        database.run(change)
    keys = keys_of(key, 3)
    guard = blocking.lock_all(keys).acquire()
    enter(guard, database)
    enter(guard, database)
    change_row(database, keys[1], "holder = 'another'")
    with pytest.raises(tenure.Refused, match=keys[1]):
        enter(guard, database)
