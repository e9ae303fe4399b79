"""The rows of `tenure_fences` that the releases have stored: see testing/fixtures."""

import json
from pathlib import Path

import pytest

import tenure
from support.databases import KINDS, Database

FIXTURES = Path(__file__).parents[3] / "testing/fixtures"
KEY = "größe"


@pytest.mark.parametrize("kind", KINDS)
def test_a_stored_fence_admits_only_its_own_holder_and_later_ones(blocking, server, tmp_path, kind):
    def resume(token, fencing_token):
        server.set(KEY, token, ex=60)
        server.set(f"{{{KEY}}}:tenure.fence", fencing_token, ex=60)
        return blocking.lock(KEY).resume(token)

    def fence(database, guard):
        with guard, database.connect() as connection:
            guard.fence(connection)
            connection.commit()

    dumps = list(FIXTURES.glob(f"*/fences/{kind}.sql"))
    assert dumps
    for dump in dumps:
        database = Database(kind, tmp_path)
        for statement in dump.read_text("utf-8").splitlines():
            database.run(statement)
        holder = json.loads((dump.parents[1] / "facts.json").read_bytes())["server"][KEY]

        for behind in [1, 0]:
            with pytest.raises(tenure.Refused, match="later holder"):
                fence(database, resume(f"{behind + 1:032x}@stale", holder["fence"] - behind))
        fence(database, resume(holder["token"], holder["fence"]))
        fence(database, blocking.lock(KEY).acquire())
