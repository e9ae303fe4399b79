"""The holder of the runs under faults, for asyncio. ../README.md describes its input."""

import asyncio
import itertools
import json
import logging
import os
import socket
import sys
import time
from contextlib import suppress
from types import SimpleNamespace as Turn

import tenure
from tenure.asyncio import Client, Guard, Lock, LockSet, SetGuard

# In seconds, and as in the holder in Rust.
STEP = 0.05
RETRY = 0.1
LAST_WAITS = 25
COUNTER_LIMIT = 0.4

settings = json.loads(sys.argv[-1])
number: int = settings["number"]
ttl: float = settings["ttl"] / 1e6
client = Client(settings["url"])
history = os.open(settings["history"], os.O_WRONLY | os.O_APPEND)
counters = socket.create_connection(("127.0.0.1", settings["counters"]))
over = asyncio.Event()
resign = asyncio.Event()


class Worker:
    """Has one wait or hold at a time."""

    def __init__(self, task: int) -> None:
        self._task = task

    async def work(self, turns: list[Turn]) -> None:
        """Repeats the turns until the input ends."""
        for turn in itertools.cycle(turns):
            if over.is_set():
                return
            if turn.style == "Observe":
                observing = asyncio.create_task(self._observe(turn))
                await over.wait()
                observing.cancel()
            elif guard := await self._acquire(turn):
                await self._hold(turn, guard)
            await asyncio.sleep(turn.rest / 1e6)

    async def _acquire(self, turn: Turn) -> Guard | SetGuard | None:
        self._record("Wait", key=turn.key, claim=turn.claim)
        while True:
            try:
                if turn.style == "Cancel":
                    return await asyncio.wait_for(acquire(turn, None), seconds(turn.wait))
                return await acquire(turn, seconds(turn.wait))
            except tenure.Busy:
                self._record("Busy")
                return None
            except tenure.Error as error:
                self._record("Error", text=str(error))
                await asyncio.sleep(RETRY)
            except TimeoutError:
                pass
            if turn.wait is not None:
                self._record("Cancel")
                return None

    async def _hold(self, turn: Turn, guard: Guard | SetGuard) -> None:
        token = guard.fencing_token if isinstance(guard, Guard) else guard.fencing_tokens[turn.key]
        slots = guard.slots if isinstance(guard, Guard) else ()
        valid_until = end_of_validity(guard)
        self._record("Begin", token=token, slots=slots, valid_until=valid_until)
        done = now() + turn.hold
        self._count("read", turn, token)
        # Beside the hold, so that a silent server delays none of its records.
        reading = asyncio.create_task(self._read_fenced(turn, guard))
        while now() < done and not over.is_set() and not resign.is_set():
            step = min(STEP, (done - now()) / 1e6)
            if turn.style == "OneStep":
                await asyncio.sleep(step)
                continue
            with suppress(TimeoutError):
                await asyncio.wait_for(guard.lost(), step)
                break
            if turn.style == "Extend" and (left := guard.valid_for() or 0) < ttl / 2:
                with suppress(tenure.Error, TimeoutError):
                    await asyncio.wait_for(guard.extend(ttl), left)
            if (latest := end_of_validity(guard)) > valid_until + STEP * 1e6:
                valid_until = latest
                self._record("Renewal", valid_until=valid_until)
        resign.clear()
        is_held = guard.valid_for() is not None
        self._record("End", loss=None if is_held else str(await guard.lost()))
        if is_held:
            self._count("write", turn, token)
        count = await reading
        if is_held and count is not None:
            await self._commit_fenced(turn, guard, token, count + 1)
        try:
            await guard.release()
        except tenure.Error as error:
            if is_held:
                self._record("Error", text=str(error))

    async def _read_fenced(self, turn: Turn, guard: Guard | SetGuard) -> int | None:
        """None if this turn does not count on the lock's own servers, or the read has failed."""
        if not turn.counts or not settings["guarded_ports"]:
            return None
        try:
            reading = guard.data.read("GET", f"{turn.key}:fenced")
            count = await asyncio.wait_for(reading, counter_limit(turn))
        except (tenure.Error, TimeoutError) as error:
            self._audit(turn, "Error", text=str(error))
            return None
        return int(count or 0)

    async def _commit_fenced(
        self, turn: Turn, guard: Guard | SetGuard, token: int, count: int
    ) -> None:
        """Also counts the commit, in the same step. Whatever the outcome, the counts must agree."""
        writes: list[tuple[str | int, ...]] = [
            ("SET", f"{turn.key}:fenced", count),
            ("INCR", f"{turn.key}:accepted"),
        ]
        if turn.is_audited:
            writes.append(("SADD", f"{turn.key}:commits", token))
        try:
            await asyncio.wait_for(guard.data.commit(writes), counter_limit(turn))
        except (tenure.Error, TimeoutError) as error:
            self._audit(turn, "Error", text=str(error))
        else:
            self._audit(turn, "Commit", key=turn.key, token=token)

    def _audit(self, turn: Turn, event: str, **fields: object) -> None:
        if turn.is_audited:
            self._record(event, **fields)

    async def _observe(self, turn: Turn) -> None:
        async for leader in client.election(turn.key).observe():
            self._record("Observed", leader=leader and (leader.value, leader.fencing_token))

    def _count(self, step: str, turn: Turn, token: int) -> None:
        if turn.counts:
            arguments = f"{step} {turn.key} {token} {number}.{self._task}"
            counters.sendall(f"EVALSHA {settings['script']} 0 {arguments}\n".encode())
            if (reply := counters.recv(1024)) != b":1\r\n":
                raise RuntimeError(reply)

    def _record(self, event: str, **fields: object) -> None:
        entry = {"at": now(), "event": event, "worker": [number, self._task], **fields}
        os.write(history, f"{json.dumps(entry)}\n".encode())


async def acquire(turn: Turn, wait: float | None) -> Guard | SetGuard:
    """Acquires what the turn claims."""
    options: tenure.Options = {
        "ttl": ttl,
        "renew": turn.style not in ("Expire", "Extend", "OneStep"),
        "min_validity": seconds(turn.min_validity),
        "node_limit": seconds(turn.node_limit),
    }
    lock: Lock | LockSet
    match turn.claim:
        case {"Permits": {"permits": permits, "limit": limit}}:
            lock = client.semaphore(turn.key, limit, **options).permits(permits)
        case "Read":
            lock = client.rw_lock(turn.key, **options).read()
        case _ if turn.set:
            lock = client.lock_all(turn.set, **options)
        case _ if turn.style == "Lead":
            lock = client.election(turn.key, **options).candidate(str(number))
        case _:
            lock = client.lock(turn.key, **options)
    return await lock.acquire(wait=wait)


def counter_limit(turn: Turn) -> float | None:
    """The time for a read or a commit. In an audited turn, only the client limits the call."""
    return None if turn.is_audited else COUNTER_LIMIT


def end_of_validity(guard: Guard | SetGuard) -> int:
    """Zero for a lost lease. The clock is read first, so a pause never makes it too late."""
    before = now()
    left = guard.valid_for()
    return 0 if left is None else before + int(left * 1e6)


def now() -> int:
    """Microseconds on the clock that all processes of a host share."""
    return time.clock_gettime_ns(time.CLOCK_MONOTONIC) // 1000


def seconds(micros: int | None) -> float | None:
    """A time of a turn, in the package's unit."""
    return None if micros is None else micros / 1e6


async def main() -> None:
    """Starts workers until the input ends, and then lets them finish their waits."""
    running: list[asyncio.Task[None]] = []
    while line := await asyncio.to_thread(sys.stdin.readline):
        if line == "resign\n":
            resign.set()
        elif line == "warm-up\n":
            with suppress(tenure.Error):
                guard = await client.lock(f"{{soak}}warm-up:{number}").acquire(wait=0)
                await guard.release()
        else:
            for task in json.loads(line):
                turns = [Turn(**turn) for turn in task["turns"]]
                for _ in range(task["workers"]):
                    running.append(asyncio.create_task(Worker(len(running)).work(turns)))
    over.set()
    # The history shows which waits are still open.
    with suppress(TimeoutError):
        await asyncio.wait_for(asyncio.gather(*running), LAST_WAITS)


if __name__ == "__main__":
    logging.getLogger("tenure").addHandler(logging.NullHandler())
    asyncio.run(main())
