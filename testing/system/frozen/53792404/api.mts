// Uses each public name that the release 53792404 introduced in Node.js.
// `cargo xtask compat` checks its types against today's package, and never runs it; do not edit.
// Arguments have the widest type that the release accepts.

import { Election, Job, readerOf } from "tenure";
import type { JobOptions, JobResult, JobRun, Leader, Lock, Term } from "tenure";
import type { FullGuardData, GuardData, RedisClient, RedisCommand } from "tenure";
import type { RunSql, SqlConnection, SqlDialect } from "tenure";

/** Compiles only if its argument is assignable to `T`. */
declare function is<T>(value: T): void;

/** Stands for any value of this type. */
declare function some<T>(): T;

/** The public members of a class, which is the type that users give to its fake. */
type Fake<T> = Pick<T, keyof T>;

type Key = string | Uint8Array;

const optionalNumber = some<number | undefined>();
const force = some<boolean | undefined>();
const signal = some<AbortSignal | null | undefined>();

export const options: JobOptions[] = [
  { cron: some<string>(), zone: some<string>() },
  {
    cron: some<string>(),
    zone: some<string>(),
    tolerance: optionalNumber,
    was: some<string | readonly string[] | undefined>(),
  },
  { every: some<number>() },
  { name: some<string>() },
  { name: some<string>(), keep: optionalNumber },
  { cron: "0 3 * * *", zone: "UTC", retries: optionalNumber, wait: optionalNumber, force },
  { every: 1_000, retries: optionalNumber, wait: optionalNumber, force },
  { name: "v1", retries: optionalNumber, wait: optionalNumber, force },
];

export function jobs(lock: Lock): void {
  const job: Job = new Job(lock, some<JobOptions>());
  is<Promise<JobResult<number>>>(job.run((run) => run.attempt));
  is<Promise<JobResult<string>>>(job.run(some<(run: JobRun) => Promise<string>>(), { signal }));
  is<Promise<JobResult<string>>>(job.run<string>(() => "sent", {}));
}

/** It stops compiling if there is a further outcome. */
export function describe(result: JobResult<number>): number | string | null {
  switch (result.outcome) {
    case "ran":
      return result.value;
    case "done":
    case "running":
    case "failed":
      return result.holder;
    default:
      return result satisfies never;
  }
}

export function elections(lock: Lock, value: string): void {
  const election: Election = new Election(lock);
  is<Promise<number>>(election.run(value, (term) => term.fencingToken));
  is<Promise<string>>(election.run(value, some<(term: Term) => Promise<string>>(), { signal }));
  is<Promise<string>>(election.run<string>(value, () => "served", {}));
  is<Promise<Leader | null>>(election.leader());
}

export function readers(lock: Lock): Lock {
  return readerOf(lock);
}

export function fields(run: JobRun, leader: Leader): void {
  is<number>(run.attempt);
  is<Date | null>(run.scheduled);
  is<string>(leader.value);
  is<number>(leader.fencingToken);
}

export function holders(holder: JobRun | Term, redis: RedisClient): void {
  is<Key>(holder.key);
  is<number>(holder.fencingToken);
  is<AbortSignal>(holder.signal);
  is<void>(holder.ensureHeld());
  is<number | null>(holder.validFor());
  is<Promise<void>>(holder.extend(some<number>()));
  is<FullGuardData>(holder.data);
  is<Promise<unknown>>(holder.read(redis, ...some<RedisCommand>()));
  is<Promise<void>>(holder.commit(redis, some<readonly RedisCommand[]>()));
  is<Promise<void>>(holder.fence(some<SqlConnection>()));
  is<Promise<void>>(holder.fence(some<SqlConnection | RunSql>(), some<SqlDialect | undefined>()));
}

export function replaceData(run: JobRun, term: Term, data: GuardData): void {
  run.data = data;
  term.data = data;
}

// Each fake lists all members of its type, so it stops compiling if the type gains one.

export const fakeLeader: Leader = { value: "10.0.0.5:8080", fencingToken: 1 };

export const fakeResults: JobResult<string>[] = [
  { outcome: "ran", value: "sent" },
  { outcome: some<"done" | "running" | "failed">(), holder: some<string | null>() },
];

const holder = {
  key: some<Key>(),
  fencingToken: 1,
  signal: new AbortController().signal,
  ensureHeld: () => {},
  validFor: () => some<number | null>(),
  extend: async (_ttl: number) => {},
  data: some<FullGuardData>(),
  read: async (_redis: RedisClient, ..._command: RedisCommand) => some<unknown>(),
  commit: async (_redis: RedisClient, _commands: readonly RedisCommand[]) => {},
  fence: async (_db: SqlConnection | RunSql, _dialect?: SqlDialect) => {},
};

export const fakeTerm: Fake<Term> = holder;

export const fakeRun: Fake<JobRun> = { ...holder, attempt: 1, scheduled: some<Date | null>() };

export const fakeJob: Fake<Job> = {
  async run<T>(work: (run: JobRun) => T): Promise<JobResult<Awaited<T>>> {
    return { outcome: "ran", value: await work(fakeRun as JobRun) };
  },
};

export const fakeElection: Fake<Election> = {
  async run<T>(_value: string, work: (term: Term) => T): Promise<Awaited<T>> {
    return await work(fakeTerm as Term);
  },
  leader: async () => some<Leader | null>(),
};
