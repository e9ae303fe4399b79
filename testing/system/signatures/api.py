"""Uses each public name of the last release in Python.

`cargo xtask python:lint` checks it with mypy against today's package, and never runs it.
Arguments have the widest type that the release accepts, and are passed by position and by name.
"""

from collections.abc import (
    AsyncIterator,
    Awaitable,
    Callable,
    Coroutine,
    Iterable,
    Iterator,
    Mapping,
    Sequence,
)
from contextlib import AbstractAsyncContextManager, AbstractContextManager
from datetime import datetime, timedelta
from os import PathLike
from typing import Any, Literal, assert_type

import tenure
import tenure.asyncio as aio

Key = str | bytes
Seconds = float | timedelta
Login = tuple[str] | tuple[str, str] | tuple[str, str, float | timedelta]
Commands = Iterable[Sequence[object]]
Decision = tuple[Commands, str]
Why = Literal["expired", "paused", "gone", "taken", "max_hold", "released", "stopped"]


def use_modules() -> None:
    assert_type(tenure.__version__, str)
    assert_type(tenure.current_guard(), tenure.Guard)
    assert_type(aio.current_guard(), aio.Guard)


def use_errors() -> tuple[Exception, ValueError, list[tenure.Error]]:
    lost = tenure.Lost("a", "gone")
    assert_type(tenure.Lost(message="a", reason="gone").reason, str)
    invalid = tenure.Invalid("a")
    others = [tenure.Busy("a"), tenure.Closed("a"), tenure.Lost("a"), tenure.Unavailable("a")]
    return tenure.Error("a"), invalid, [lost, invalid, *others]


def use_constructors(
    address: str | Sequence[str],
    prefix: Key,
    file: str | PathLike[str] | None,
    options: tenure.Options,
) -> None:
    tenure.Client(address)
    tenure.Client(address=address, prefix=prefix, password_file=file, **options)
    aio.Client(address)
    aio.Client(address=address, prefix=prefix, password_file=file, **options)


async def use_acquiring(acquiring: aio.Acquiring[aio.Guard]) -> Coroutine[Any, Any, aio.Guard]:
    assert_type(await acquiring, aio.Guard)
    async with acquiring as guard:
        assert_type(guard, aio.Guard)
    return acquiring


def use_decorator(
    client: tenure.Client,
    key: Key | Callable[..., Key],
    wait: Seconds | None,
    options: tenure.Options,
) -> None:
    @client.locked(key)
    @client.locked(key=key, wait=wait, **options)
    def work(number: int) -> str:
        return str(number)

    assert_type(work(number=1), str)


def use_client(
    client: tenure.Client,
    key: Key,
    options: tenure.Options,
    keys: Iterable[Key],
    limit: int,
    max_ttl: Seconds,
) -> None:
    assert_type(client.lock(key), tenure.Lock)
    client.lock(key=key, **options)
    assert_type(client.lock_all(keys), tenure.LockSet)
    client.lock_all(keys=keys, **options)
    assert_type(client.semaphore(key, limit), tenure.Semaphore)
    client.semaphore(key=key, limit=limit, **options)
    assert_type(client.rw_lock(key), tenure.RwLock)
    client.rw_lock(key=key, **options)
    assert_type(client.election(key), tenure.Election)
    client.election(key=key, **options)
    assert_type(client.open_new(), list[tenure.Server])
    client.open_new(max_ttl)
    client.open_new(max_ttl=max_ttl)
    client.close()
    with client as entered:
        assert_type(entered, tenure.Client)


def use_election(election: tenure.Election, value: str, wait: Seconds | None) -> None:
    assert_type(election.key, Key)
    assert_type(election.candidate(value), tenure.Lock)
    election.candidate(value=value)
    assert_type(election.campaign(value), tenure.Guard)
    election.campaign(value=value, wait=wait)
    assert_type(election.leader(), tenure.Leader | None)
    assert_type(election.observe(), Iterator[tenure.Leader | None])


def use_guard(guard: tenure.Guard, timeout: Seconds | None, ttl: Seconds) -> None:
    assert_type(guard.valid_for(), float | None)
    guard.ensure_held()
    assert_type(guard.lost(), tenure.Lost | None)
    guard.lost(timeout)
    guard.lost(timeout=timeout)
    guard.extend(ttl)
    guard.extend(ttl=ttl)
    guard.revalidate()
    with guard as entered:
        assert_type(entered, tenure.Guard)
    guard.release()
    assert_type(guard.key, Key)
    assert_type(guard.fencing_token, int)
    assert_type(guard.token, str)
    assert_type(guard.slots, tuple[int, ...])
    assert_type(guard.detach(), str)


def use_inspection(inspection: tenure.Inspection) -> None:
    assert_type(inspection.holder, str | None)
    assert_type(inspection.ttl_left, float | None)
    assert_type(inspection.held_for, float | None)
    assert_type(inspection.last_fencing_token, int | None)
    assert_type(inspection.permits_in_use, int)
    assert_type(inspection.permit_holders, tuple[tenure.PermitHolder, ...])
    assert_type(inspection.waiting, int | None)
    assert_type(inspection.waiters, tuple[tenure.Waiter, ...])
    assert_type(inspection.fault, str | None)
    assert_type(inspection.is_held, bool)
    tenure.Inspection(
        holder=inspection.holder,
        ttl_left=inspection.ttl_left,
        held_for=inspection.held_for,
        last_fencing_token=inspection.last_fencing_token,
        permits_in_use=inspection.permits_in_use,
        permit_holders=inspection.permit_holders,
        waiting=inspection.waiting,
        waiters=inspection.waiters,
        fault=inspection.fault,
    )


def use_leader(leader: tenure.Leader) -> None:
    assert_type(leader.value, str)
    assert_type(leader.fencing_token, int)
    tenure.Leader(value=leader.value, fencing_token=leader.fencing_token)


def use_lock(lock: tenure.Lock, wait: Seconds | None, token: str, period: tenure.Period) -> None:
    assert_type(lock.key, Key)
    assert_type(lock.acquire(), tenure.Guard)
    lock.acquire(wait=wait)
    assert_type(lock.try_acquire(), tenure.Guard | None)
    assert_type(lock.resume(token), tenure.Guard | None)
    lock.resume(token=token)
    lock.release(token)
    lock.release(token=token)
    assert_type(lock.steal(), tenure.Guard)
    assert_type(lock.force_release(), str | None)
    assert_type(lock.inspect(), tenure.Inspection)
    assert_type(lock.once(period), tenure.Run | tenure.Skipped)
    lock.once(period=period, wait=wait)
    assert_type(lock.last_run(), tenure.PastRun | None)


def use_lock_set(lock_set: tenure.LockSet, wait: Seconds | None) -> None:
    assert_type(lock_set.acquire(), tenure.SetGuard)
    lock_set.acquire(wait=wait)
    assert_type(lock_set.try_acquire(), tenure.SetGuard | None)


def use_options(options: tenure.Options) -> None:
    assert_type(options["ttl"], Seconds | None)
    assert_type(options["max_hold"], Seconds | None)
    assert_type(options["min_hold"], Seconds | None)
    assert_type(options["renew"], bool | None)
    assert_type(options["label"], str | None)
    assert_type(options["other_libraries"], bool | None)
    assert_type(options["min_validity"], Seconds | None)
    assert_type(options["node_limit"], Seconds | None)
    assert_type(options["fence_retention"], Seconds | None)
    assert_type(options["overwrite_data"], bool | None)
    assert_type(options["max_ttl"], Seconds | None)
    assert_type(options["repair"], bool | None)
    tenure.Options()


def use_past_run(past_run: tenure.PastRun) -> None:
    assert_type(past_run.state, Literal["started", "succeeded", "failed"])
    assert_type(past_run.holder, str)
    assert_type(past_run.fencing_token, int)
    assert_type(past_run.attempt, int)
    assert_type(past_run.began_ago, float | None)
    assert_type(past_run.took, float | None)
    assert_type(past_run.code, int | None)
    tenure.PastRun(
        state=past_run.state,
        holder=past_run.holder,
        fencing_token=past_run.fencing_token,
        attempt=past_run.attempt,
        began_ago=past_run.began_ago,
        took=past_run.took,
        code=past_run.code,
    )


def use_period(
    length: Seconds, options: tenure.PeriodOptions, name: str, expression: str, zone: str
) -> None:
    assert_type(tenure.Period.every(length), tenure.Period)
    tenure.Period.every(length=length, **options)
    assert_type(tenure.Period.named(name), tenure.Period)
    tenure.Period.named(name=name, **options)
    assert_type(tenure.Period.cron(expression, zone), tenure.Period)
    tenure.Period.cron(expression=expression, zone=zone, **options)


def use_period_options(period_options: tenure.PeriodOptions) -> None:
    assert_type(period_options["retries"], int | None)
    assert_type(period_options["keep"], Seconds | None)
    assert_type(period_options["force"], bool | None)
    assert_type(period_options["delayed_by"], Seconds | None)
    assert_type(period_options["tolerance"], Seconds | None)
    assert_type(period_options["was"], tenure.Period | None)
    tenure.PeriodOptions()


def use_permit_holder(permit_holder: tenure.PermitHolder) -> None:
    assert_type(permit_holder.holder, str)
    assert_type(permit_holder.permits, int)
    assert_type(permit_holder.ttl_left, float)
    tenure.PermitHolder(
        holder=permit_holder.holder, permits=permit_holder.permits, ttl_left=permit_holder.ttl_left
    )


def use_run(run: tenure.Run, timeout: Seconds | None, ttl: Seconds, code: int | None) -> None:
    assert_type(run.valid_for(), float | None)
    run.ensure_held()
    assert_type(run.lost(), tenure.Lost | None)
    run.lost(timeout)
    run.lost(timeout=timeout)
    run.extend(ttl)
    run.extend(ttl=ttl)
    run.revalidate()
    with run as entered:
        assert_type(entered, tenure.Run)
    assert_type(run.key, Key)
    assert_type(run.fencing_token, int)
    assert_type(run.token, str)
    assert_type(run.slots, tuple[int, ...])
    assert_type(run.attempt, int)
    assert_type(run.scheduled, datetime | None)
    assert_type(run.__bool__(), Literal[True])
    run.succeed()
    run.fail()
    run.fail(code)
    run.fail(code=code)
    run.withdraw()


def use_rw_lock(rw_lock: tenure.RwLock, guard: tenure.Guard) -> None:
    assert_type(rw_lock.key, Key)
    assert_type(rw_lock.read(), tenure.Lock)
    assert_type(rw_lock.write(), tenure.Lock)
    assert_type(rw_lock.downgrade(guard), tenure.Guard)
    rw_lock.downgrade(guard=guard)


def use_semaphore(semaphore: tenure.Semaphore, permits: int) -> None:
    assert_type(semaphore.key, Key)
    assert_type(semaphore.permit(), tenure.Lock)
    assert_type(semaphore.permits(permits), tenure.Lock)
    semaphore.permits(permits=permits)
    assert_type(semaphore.exclusive(), tenure.Lock)
    assert_type(semaphore.available(), int)


def use_server(server: tenure.Server) -> None:
    assert_type(server.address, str)
    assert_type(server.is_opened, bool)
    assert_type(server.trouble, str | None)
    tenure.Server(address=server.address, is_opened=server.is_opened, trouble=server.trouble)


def use_set_guard(set_guard: tenure.SetGuard, timeout: Seconds | None, ttl: Seconds) -> None:
    assert_type(set_guard.valid_for(), float | None)
    set_guard.ensure_held()
    assert_type(set_guard.lost(), tenure.Lost | None)
    set_guard.lost(timeout)
    set_guard.lost(timeout=timeout)
    set_guard.extend(ttl)
    set_guard.extend(ttl=ttl)
    set_guard.revalidate()
    with set_guard as entered:
        assert_type(entered, tenure.SetGuard)
    set_guard.release()
    assert_type(set_guard.fencing_tokens, dict[Key, int])


def use_skipped(skipped: tenure.Skipped) -> None:
    assert_type(skipped.reason, Literal["done", "running", "failed"])
    assert_type(skipped.holder, str | None)
    assert_type(skipped.run, tenure.PastRun | None)
    assert_type(skipped.__bool__(), Literal[False])
    tenure.Skipped(reason=skipped.reason, holder=skipped.holder, run=skipped.run)


def use_waiter(waiter: tenure.Waiter) -> None:
    assert_type(waiter.holder, str)
    assert_type(waiter.waiting_for, float | None)
    tenure.Waiter(holder=waiter.holder, waiting_for=waiter.waiting_for)


async def use_aio_decorator(
    client: aio.Client, key: Key | Callable[..., Key], wait: Seconds | None, options: tenure.Options
) -> None:
    @client.locked(key)
    @client.locked(key=key, wait=wait, **options)
    async def work(number: int) -> str:
        return str(number)

    assert_type(await work(number=1), str)


async def use_aio_client(
    client: aio.Client,
    key: Key,
    options: tenure.Options,
    keys: Iterable[Key],
    limit: int,
    max_ttl: Seconds,
) -> None:
    assert_type(client.lock(key), aio.Lock)
    client.lock(key=key, **options)
    assert_type(client.lock_all(keys), aio.LockSet)
    client.lock_all(keys=keys, **options)
    assert_type(client.semaphore(key, limit), aio.Semaphore)
    client.semaphore(key=key, limit=limit, **options)
    assert_type(client.rw_lock(key), aio.RwLock)
    client.rw_lock(key=key, **options)
    assert_type(client.election(key), aio.Election)
    client.election(key=key, **options)
    assert_type(await client.open_new(), list[tenure.Server])
    await client.open_new(max_ttl)
    await client.open_new(max_ttl=max_ttl)
    await client.close()
    async with client as entered:
        assert_type(entered, aio.Client)


async def use_aio_election(election: aio.Election, value: str, wait: Seconds | None) -> None:
    assert_type(election.key, Key)
    assert_type(election.candidate(value), aio.Lock)
    election.candidate(value=value)
    await assert_type(election.campaign(value), aio.Acquiring[aio.Guard])
    await election.campaign(value=value, wait=wait)
    assert_type(await election.leader(), tenure.Leader | None)
    assert_type(election.observe(), AsyncIterator[tenure.Leader | None])


async def use_aio_guard(guard: aio.Guard, ttl: Seconds) -> None:
    assert_type(guard.valid_for(), float | None)
    guard.ensure_held()
    assert_type(await guard.lost(), tenure.Lost)
    await guard.extend(ttl)
    await guard.extend(ttl=ttl)
    await guard.revalidate()
    async with guard as entered:
        assert_type(entered, aio.Guard)
    await guard.release()
    assert_type(guard.key, Key)
    assert_type(guard.fencing_token, int)
    assert_type(guard.token, str)
    assert_type(guard.slots, tuple[int, ...])
    assert_type(guard.detach(), str)


async def use_aio_lock(
    lock: aio.Lock, wait: Seconds | None, token: str, period: tenure.Period
) -> None:
    assert_type(lock.key, Key)
    await assert_type(lock.acquire(), aio.Acquiring[aio.Guard])
    await lock.acquire(wait=wait)
    assert_type(await lock.try_acquire(), aio.Guard | None)
    assert_type(await lock.resume(token), aio.Guard | None)
    await lock.resume(token=token)
    await lock.release(token)
    await lock.release(token=token)
    assert_type(await lock.steal(), aio.Guard)
    assert_type(await lock.force_release(), str | None)
    assert_type(await lock.inspect(), tenure.Inspection)
    assert_type(await lock.once(period), aio.Run | tenure.Skipped)
    await lock.once(period=period, wait=wait)
    assert_type(await lock.last_run(), tenure.PastRun | None)


async def use_aio_lock_set(lock_set: aio.LockSet, wait: Seconds | None) -> None:
    await assert_type(lock_set.acquire(), aio.Acquiring[aio.SetGuard])
    await lock_set.acquire(wait=wait)
    assert_type(await lock_set.try_acquire(), aio.SetGuard | None)


async def use_aio_run(run: aio.Run, ttl: Seconds, code: int | None) -> None:
    assert_type(run.valid_for(), float | None)
    run.ensure_held()
    assert_type(await run.lost(), tenure.Lost)
    await run.extend(ttl)
    await run.extend(ttl=ttl)
    await run.revalidate()
    async with run as entered:
        assert_type(entered, aio.Run)
    assert_type(run.key, Key)
    assert_type(run.fencing_token, int)
    assert_type(run.token, str)
    assert_type(run.slots, tuple[int, ...])
    assert_type(run.attempt, int)
    assert_type(run.scheduled, datetime | None)
    assert_type(run.__bool__(), Literal[True])
    await run.succeed()
    await run.fail()
    await run.fail(code)
    await run.fail(code=code)
    await run.withdraw()


async def use_aio_rw_lock(rw_lock: aio.RwLock, guard: aio.Guard) -> None:
    assert_type(rw_lock.key, Key)
    assert_type(rw_lock.read(), aio.Lock)
    assert_type(rw_lock.write(), aio.Lock)
    assert_type(await rw_lock.downgrade(guard), aio.Guard)
    await rw_lock.downgrade(guard=guard)


async def use_aio_semaphore(semaphore: aio.Semaphore, permits: int) -> None:
    assert_type(semaphore.key, Key)
    assert_type(semaphore.permit(), aio.Lock)
    assert_type(semaphore.permits(permits), aio.Lock)
    semaphore.permits(permits=permits)
    assert_type(semaphore.exclusive(), aio.Lock)
    assert_type(await semaphore.available(), int)


async def use_aio_set_guard(set_guard: aio.SetGuard, ttl: Seconds) -> None:
    assert_type(set_guard.valid_for(), float | None)
    set_guard.ensure_held()
    assert_type(await set_guard.lost(), tenure.Lost)
    await set_guard.extend(ttl)
    await set_guard.extend(ttl=ttl)
    await set_guard.revalidate()
    async with set_guard as entered:
        assert_type(entered, aio.SetGuard)
    await set_guard.release()
    assert_type(set_guard.fencing_tokens, dict[Key, int])


def use_guarded_data(guard: tenure.Guard, command: tuple[str, str]) -> None:
    assert_type(tenure.FENCE_TABLE + "", str)
    assert_type(guard.data, tenure.Data)
    guard.data.read(*command)
    guard.data.read_all([command], decode=True)
    assert_type(guard.data.commit([command]), None)


async def use_aio_guarded_data(guard: aio.Guard, command: tuple[str, str]) -> None:
    assert_type(guard.data, aio.Data)
    await guard.data.read(*command)
    await guard.data.read_all([command], decode=True)
    assert_type(await guard.data.commit([command]), None)


def use_refusal(error: tenure.Refused) -> tenure.Lost:
    return error


def use_metrics(hook: tenure.MetricsHook | None) -> None:
    assert_type(tenure.report_metrics(hook), None)
    assert_type(tenure.flush_metrics(), None)


def use_scheduled_job(
    lock: tenure.Lock,
    period: tenure.Period,
    work: Callable[[tenure.Run], None],
    catch_up: Seconds,
    wait: bool,
) -> None:
    with tenure.ScheduledJob(lock, period, work, catch_up=catch_up) as job:
        assert_type(job.start(), None)
        assert_type(job.stop(), None)
        assert_type(job.stop(wait=wait), None)


async def use_aio_scheduled_job(
    lock: aio.Lock,
    period: tenure.Period,
    work: Callable[[aio.Run], Coroutine[Any, Any, None]],
    catch_up: Seconds,
) -> None:
    async with aio.ScheduledJob(lock, period, work, catch_up=catch_up) as job:
        assert_type(job.start(), None)
        assert_type(await job.stop(), None)


async def use_aio_batcher(batcher: aio.Batcher[str, int, bool]) -> None:
    assert_type(await batcher.submit("key", "order", 1), bool)


def use_aliases(
    key: tenure.Key,
    task_key: tenure.TaskKey,
    seconds: tenure.Seconds,
    reason: tenure.LossReason,
    credentials: tenure.Credentials,
    hook: tenure.MetricsHook,
) -> None:
    assert_type(key, str | bytes)
    assert_type(task_key, str | bytes | Callable[..., str | bytes])
    assert_type(seconds, float | timedelta)
    assert_type(reason, Why)
    assert_type(credentials, Login)
    assert_type(hook, Callable[[str, float, Mapping[str, str]], object])


def use_details_of_errors(busy: tenure.Busy, lost: tenure.Lost) -> None:
    assert_type(busy.key, str | bytes | None)
    assert_type(busy.holder, str | None)
    assert_type(lost.why, Why)


def use_logins_and_default_waits(
    given: object,
    text: str | None,
    wait: float | timedelta | None,
    path: str | PathLike[str] | None,
    credentials: Callable[[], Login] | None,
    replace: Mapping[str, object] | None,
    replicas: int | None,
) -> None:
    for kind in (tenure.Client, aio.Client):
        kind("a", username=text, password=text, credentials=credentials, replicas=replicas)
        client = kind("a", sentinel_username=text, sentinel_password=text, wait=wait, class_=text)
        client.lock("a", wait=wait)
        client.lock_all(["a"], wait=wait)
        client.semaphore("a", 2, wait=wait)
        client.rw_lock("a", wait=wait)
        client.election("a", wait=wait)
        kind.from_redis(redis=given, username=text, password=text, password_file=path, prefix=b"a")
        kind.from_redis(given, credentials=credentials, replace=replace, replicas=replicas)
    assert_type(tenure.Client.from_redis(given, wait=wait).ping(), list[tenure.Server])
    assert_type(aio.Client.from_redis(given, wait=wait), aio.Client)


def use_settings_of_servers(
    given: object, eviction: Literal["accept"] | None, calls: int | None
) -> None:
    for kind in (tenure.Client, aio.Client):
        kind("a", eviction=eviction, max_guarded_calls=calls)
        kind.from_redis(given, eviction=eviction, max_guarded_calls=calls)


def use_guarded_calls(
    guard: tenure.Guard | tenure.SetGuard | tenure.Run,
    given: object,
    dialect: str | None,
    commands: Iterable[Sequence[object]],
) -> None:
    assert_type(guard.read(given, given, given), Any)
    assert_type(guard.commit(given), AbstractContextManager[Any, None])
    assert_type(guard.fence(given, given, dialect=dialect), None)
    guard.data.commit(commands)
    guard.data.read_all(commands, decode=None)


async def use_aio_guarded_calls(
    guard: aio.Guard | aio.SetGuard | aio.Run,
    given: object,
    dialect: str | None,
    commands: Iterable[Sequence[object]],
) -> None:
    await assert_type(guard.read(given, given, given), Coroutine[Any, Any, Any])
    assert_type(guard.commit(given), AbstractAsyncContextManager[Any, None])
    await assert_type(guard.fence(given, given, dialect=dialect), Coroutine[Any, Any, None])
    await assert_type(guard.data.commit(commands), Coroutine[Any, Any, None])
    await guard.data.read_all(commands, decode=None)


def use_skipping(client: tenure.Client, flag: bool, work: Callable[[int], str]) -> None:
    assert_type(client.locked("a", skip_if_busy=flag)(work)(1), str | None)
    assert_type(client.locked("a", skip_if_busy=False)(work)(1), str)


async def use_aio_skipping(
    client: aio.Client, flag: bool, work: Callable[[int], Coroutine[Any, Any, str]]
) -> None:
    assert_type(await client.locked("a", skip_if_busy=flag)(work)(1), str | None)
    assert_type(await client.locked("a", without_cancellation=flag)(work)(1), str)
    assert_type(await client.ping(), list[tenure.Server])
    await client.aclose()


def use_without_cancellation(
    lock: aio.Lock, guard: aio.Guard, set_guard: aio.SetGuard, run: aio.Run
) -> aio.Acquiring[aio.Guard]:
    assert_type(guard.without_cancellation(), aio.Guard)
    assert_type(set_guard.without_cancellation(), aio.SetGuard)
    assert_type(run.without_cancellation(), aio.Run)
    return lock.acquire().without_cancellation()


def use_update(
    lock: tenure.Lock | tenure.LockSet,
    reads: Commands,
    decide: Callable[[list[Any]], Decision],
    wait: Seconds | None,
    decode: bool | None,
) -> None:
    assert_type(lock.update(reads, decide), str)
    lock.update(reads, decide, wait=wait, decode=decode)


async def use_aio_update(
    lock: aio.Lock | aio.LockSet,
    reads: Commands,
    decide: Callable[[list[Any]], Decision | Awaitable[Decision]],
    wait: Seconds | None,
    decode: bool | None,
) -> None:
    await assert_type(lock.update(reads, decide), Coroutine[Any, Any, str])
    await lock.update(reads, decide, wait=wait, decode=decode)
