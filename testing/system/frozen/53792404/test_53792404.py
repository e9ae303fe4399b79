"""Checks the behaviour that the release 53792404 introduced in Python. It has no new public name.

mypy checks it, and `cargo xtask compat` runs it, against today's package; do not edit.
"""

import asyncio
import os
import subprocess
import sys
import textwrap
import uuid
from urllib.parse import urlsplit

import pytest
import redis

import tenure
import tenure.asyncio as aio

URL = os.environ["TENURE_TEST_URL"]

# In seconds. It ends only a test that would hang.
PATIENCE = 60


def new_key() -> str:
    return f"53792404:{uuid.uuid4().hex}"


def output_of(program: str, key: str) -> list[str]:
    """Runs a program in a new interpreter, with the server's URL and a key as its arguments."""
    command = [sys.executable, "-c", textwrap.dedent(program), URL, key]
    return subprocess.check_output(command, text=True, timeout=PATIENCE).splitlines()


def test_a_job_that_is_cancelled_before_it_has_its_run_stays_due() -> None:
    key = new_key()
    period = tenure.Period.named("v1")

    async def main() -> int:
        start_is_sent = asyncio.Event()
        is_cancelled = asyncio.Event()

        async def forward(source: asyncio.StreamReader, target: asyncio.StreamWriter) -> None:
            """Holds the record of the run's start back until its call is cancelled."""
            try:
                while data := await source.read(65536):
                    if b" started " in data:
                        start_is_sent.set()
                        await is_cancelled.wait()
                    target.write(data)
            finally:
                target.close()

        async def relay(requests: asyncio.StreamReader, to_client: asyncio.StreamWriter) -> None:
            server = urlsplit(URL)
            replies, to_server = await asyncio.open_connection(server.hostname, server.port)
            both_ways = [forward(requests, to_server), forward(replies, to_client)]
            await asyncio.gather(*both_ways, return_exceptions=True)

        async with (
            await asyncio.start_server(relay, "127.0.0.1", 0) as proxy,
            aio.Client(f"redis://127.0.0.1:{proxy.sockets[0].getsockname()[1]}") as client,
            aio.Client(URL) as rival,
        ):
            call = asyncio.create_task(client.lock(key).once(period))
            await asyncio.wait_for(start_is_sent.wait(), PATIENCE)
            call.cancel()
            with pytest.raises(asyncio.CancelledError):
                await call
            is_cancelled.set()
            run = await rival.lock(key).once(period, wait=PATIENCE)
            assert isinstance(run, aio.Run)
            async with run:
                return run.attempt

    assert asyncio.run(main()) == 1


def test_an_error_matches_its_class_after_a_second_import() -> None:
    program = """
        import sys
        import tenure as first

        for name in [name for name in sys.modules if name.startswith("tenure")]:
            del sys.modules[name]
        import tenure as second

        for module in (first, second):
            with module.Client(sys.argv[1]) as client, client.lock(sys.argv[2]).acquire():
                try:
                    client.lock(sys.argv[2]).acquire(wait=0)
                except module.Busy:
                    print("busy")
    """
    assert output_of(program, new_key()) == ["busy", "busy"]


def test_a_finalizer_can_make_the_first_call() -> None:
    program = """
        import sys
        import tenure

        class Late:
            lock = tenure.Client(sys.argv[1]).lock(sys.argv[2])
            output = sys.stdout

            def __del__(self):
                with self.lock.acquire():
                    self.output.write("held")

        late = Late()
    """
    assert output_of(program, new_key()) == ["held"]


def test_a_key_without_a_ttl_is_logged_once() -> None:
    # The exit waits for the last events.
    program = """
        import logging
        import sys
        import tenure

        logging.basicConfig(stream=sys.stdout, format="%(levelname)s")
        with tenure.Client(sys.argv[1]) as client:
            for _ in range(3):
                assert client.lock(sys.argv[2]).try_acquire() is None
    """
    key = new_key()
    with redis.Redis.from_url(URL) as server:
        server.set(key, "data")
    assert output_of(program, key) == ["WARNING"]
