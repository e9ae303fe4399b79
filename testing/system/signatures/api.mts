// Uses each type, option and signature of the last release in Node.js.
// `cargo xtask compat:node` checks its types against today's package, and never runs it.
// Arguments have the widest type that the release accepts.

import { setTimeout as sleep } from "node:timers/promises";

import {
  Batcher,
  type BatcherOptions,
  BatchError,
  Client,
  type ClientEvent,
  type ClientOptions,
  type Credentials,
  type Decision,
  Election,
  type ErrorCode,
  type EventLevel,
  fenceTable,
  flushMetrics,
  type FullGuardData,
  type Guard,
  type GuardData,
  type Inspection,
  Job,
  type JobOptions,
  type JobResult,
  type JobRun,
  type Leader,
  type Lock,
  type LockOptions,
  type LockSet,
  type LossReason,
  type MetricsHook,
  readerOf,
  type RedisClient,
  type RedisCommand,
  type RedisReply,
  reportMetrics,
  type RunSql,
  ScheduledJob,
  type ScheduledJobOptions,
  type ScheduledRun,
  type Semaphore,
  type Server,
  type ServerOptions,
  type SetGuard,
  type SqlConnection,
  type SqlDialect,
  TenureError,
  type Term,
  type TlsOptions,
  type WaitOptions,
} from "tenure";

/** Compiles only if its argument is assignable to `T`. */
declare function is<T>(value: T): void;

/** Stands for any value of this type. */
declare function some<T>(): T;

type Key = string | Uint8Array;
type Pem = Key | readonly Key[];
type Code = "busy" | "unavailable" | "lost" | "invalid" | "closed";
type Reason = "expired" | "paused" | "gone" | "taken" | "max_hold" | "released" | "stopped";
type Level = "debug" | "info" | "warn" | "error";
type Login = { username?: string | undefined; password: string; lifetime?: number | undefined };
type Command = readonly [string, Key, ...(Key | number | bigint)[]];

const time = some<number | undefined>();
const flag = some<boolean | undefined>();
const text = some<string | undefined>();
const pem = some<Pem | undefined>();

const lockOptions: LockOptions = {
  ttl: time,
  maxHold: time,
  minHold: time,
  renew: flag,
  label: text,
  class: text,
  otherLibraries: flag,
  minValidity: time,
  nodeLimit: time,
  fenceRetention: time,
  overwriteData: flag,
  maxTtl: time,
  repair: flag,
};

const serverOptions: ServerOptions = {
  username: text,
  password: text,
  passwordFile: text,
  sentinelUsername: text,
  sentinelPassword: text,
  replicas: some<number | undefined>(),
  eviction: some<"accept" | undefined>(),
  maxGuardedCalls: some<number | undefined>(),
  tls: { ca: pem, cert: pem, key: pem, servername: text, rejectUnauthorized: flag },
};

const clientOptions: ClientOptions = {
  ...lockOptions,
  ...serverOptions,
  prefix: some<Key | undefined>(),
  credentials: some<(() => Login | Promise<Login>) | undefined>(),
  onEvent: some<((event: ClientEvent) => unknown) | undefined>(),
  eventLevel: some<Level | undefined>(),
};

const waitOptions: WaitOptions = { wait: time, signal: some<AbortSignal | undefined>() };

export function options(): void {
  is<LockOptions>({});
  is<ServerOptions>({});
  is<ServerOptions>({ tls: {} });
  is<ClientOptions>({});
  is<ClientOptions>({ ttl: time, password: text });
  is<WaitOptions>({});
  is<Credentials>(some<Login>());
  is<Login>(some<Credentials>());
}

export async function clients(address: string | readonly string[], key: Key): Promise<void> {
  await using client = new Client(address);
  is<Client>(new Client(address, clientOptions));
  is<Client>(Client.fromRedis(some<object>()));
  is<Client>(Client.fromRedis(some<object>(), clientOptions));
  is<Lock>(client.lock(key));
  is<Lock>(client.lock(key, lockOptions));
  is<LockSet>(client.lockAll(some<Iterable<Key>>()));
  is<LockSet>(client.lockAll(some<Iterable<Key>>(), lockOptions));
  is<Semaphore>(client.semaphore(key, some<number>()));
  is<Semaphore>(client.semaphore(key, some<number>(), lockOptions));
  is<Promise<Server[]>>(client.ping());
  is<Promise<void>>(client.close());
  is<Promise<void>>(client.close({}));
  is<Promise<void>>(client.close({ force: flag }));
}

export function locks(lock: Lock): void {
  is<Key>(lock.key);
  is<Promise<number>>(lock.run((guard) => guard.fencingToken));
  is<Promise<string>>(lock.run(some<(guard: Guard) => Promise<string>>(), waitOptions));
  is<Promise<string>>(lock.run<string>(() => "a"));
  is<Promise<Guard>>(lock.acquire());
  is<Promise<Guard>>(lock.acquire(waitOptions));
  is<Promise<Guard | null>>(lock.tryAcquire());
  is<Promise<Guard | null>>(lock.resume(some<string>()));
  is<Promise<Inspection>>(lock.inspect());
  is<Promise<string | null>>(lock.forceRelease());
}

export function sets(set: LockSet): void {
  is<readonly Key[]>(set.keys);
  is<Promise<readonly number[]>>(set.run((guard) => guard.fencingTokens));
  is<Promise<string>>(set.run(some<(guard: SetGuard) => Promise<string>>(), waitOptions));
  is<Promise<SetGuard>>(set.acquire());
  is<Promise<SetGuard>>(set.acquire(waitOptions));
  is<Promise<SetGuard | null>>(set.tryAcquire());
}

export function semaphores(semaphore: Semaphore): void {
  is<Key>(semaphore.key);
  is<number>(semaphore.limit);
  is<Lock>(semaphore.permit());
  is<Lock>(semaphore.permits(some<number>()));
  is<Promise<number>>(semaphore.available());
}

export function guards(guard: Guard, ofSet: SetGuard): void {
  is<Key>(guard.key);
  is<number>(guard.fencingToken);
  is<string>(guard.token);
  is<number[]>(guard.slots);
  is<string>(guard.detach());
  is<readonly Key[]>(ofSet.keys);
  is<readonly number[]>(ofSet.fencingTokens);
}

export function allGuards(guard: Guard | SetGuard): void {
  is<AbortSignal>(guard.signal);
  is<void>(guard.ensureHeld());
  is<number | null>(guard.validFor());
  is<Promise<void>>(guard.extend(some<number>()));
  is<Promise<void>>(guard.release());
  is<AsyncDisposable & Disposable>(guard);
}

export function guardedData(guard: Guard | SetGuard, redis: RedisClient, db: SqlConnection): void {
  is<Promise<unknown>>(guard.read(redis, "GET", "a"));
  is<Promise<unknown>>(guard.read(redis, ...some<Command>()));
  is<Promise<void>>(guard.commit(redis, [["SET", "a", 1]]));
  is<Promise<void>>(guard.commit(redis, some<readonly Command[]>()));
  is<Promise<void>>(guard.fence(db));
  is<string>(fenceTable());
  is<RedisCommand>(some<Command>());
  is<Command>(some<RedisCommand>());

  type Method = (...parameters: never[]) => unknown;
  is<RedisClient>(some<{ sendCommand: Method }>());
  is<SqlConnection>(some<{ query: Method; escapeIdentifier(name: string): string }>());
  is<SqlConnection>(some<{ query: Method; beginTransaction: Method }>());
}

export function records(state: Inspection, server: Server, event: ClientEvent): void {
  is<boolean>(state.isHeld);
  is<string | null>(state.holder);
  is<number | null>(state.ttlLeft);
  is<number | null>(state.heldFor);
  is<number | null>(state.lastFencingToken);
  is<number>(state.permitsInUse);
  is<{ holder: string; permits: number; ttlLeft: number }[]>(state.permitHolders);
  is<number | null>(state.waiting);
  is<{ holder: string; waitingFor: number | null }[]>(state.waiters);
  is<string | null>(state.fault);

  is<string>(server.address);
  is<string | null>(server.trouble);

  is<Level>(event.level);
  is<string>(event.name);
  is<string>(event.message);
  is<Record<string, string | number>>(event.fields);
  is<EventLevel>(some<Level>());
  is<Level>(some<EventLevel>());
}

export function errors(error: unknown): void {
  if (error instanceof TenureError) {
    is<Error>(error);
    is<Code>(error.code);
    is<Reason | undefined>(error.reason);
    is<boolean | undefined>(error.refused);
    is<Key | undefined>(error.key);
    is<string | undefined>(error.holder);
  }
  is<TenureError>(new TenureError(some<Code>(), some<string>()));
  is<TenureError>(new TenureError(some<Code>(), some<string>(), { cause: error }));
  is<ErrorCode>(some<Code>());
  is<Code>(some<ErrorCode>());
  is<LossReason>(some<Reason>());
  is<Reason>(some<LossReason>());
}

export function metrics(): void {
  type Hook = (name: string, value: number, labels: Record<string, string>) => unknown;
  is<MetricsHook>(some<Hook>());
  is<Hook>(some<MetricsHook>());
  is<void>(reportMetrics(some<Hook | null>()));
  is<void>(flushMetrics());
}

type Dialect = "postgresql" | "mysql" | "sqlite";
type Run = (statement: string) => unknown;

export function defaultWaits(address: string, key: Key, wait: number | undefined): void {
  const client = new Client(address, { wait });
  is<Client>(Client.fromRedis(some<object>(), { wait }));
  is<Lock>(client.lock(key, { wait }));
  is<LockSet>(client.lockAll([key], { wait }));
  is<Lock>(client.semaphore(key, 2, { wait }).permit());
}

export function signals(lock: Lock, set: LockSet, signal: AbortSignal | null | undefined): void {
  is<Promise<Guard>>(lock.acquire({ signal }));
  is<Promise<string>>(lock.run(() => "a", { signal }));
  is<Promise<SetGuard>>(set.acquire({ signal }));
  is<Promise<string>>(set.run(() => "a", { signal }));
}

export function servers(address: string, pem: Key | readonly Key[] | undefined): void {
  is<Client>(Client.fromRedis(some<readonly object[]>()));
  is<Client>(new Client(address, { tls: some<TlsOptions>() }));
  is<TlsOptions>({});
  is<TlsOptions>({
    ca: pem,
    cert: pem,
    key: pem,
    servername: some<string | undefined>(),
    rejectUnauthorized: some<boolean | undefined>(),
  });
}

export function fences(guard: Guard | SetGuard): void {
  is<Promise<void>>(guard.fence(some<Run>(), some<Dialect>()));
  is<Promise<void>>(guard.fence((statement) => is<string>(statement), "postgresql"));
  is<RunSql>(some<Run>());
  is<Run>(some<RunSql>());
  is<SqlDialect>(some<Dialect>());
  is<Dialect>(some<SqlDialect>());
}

export function theCodeOfACaughtErrorNarrowsItsType(error: unknown): void {
  if (error instanceof TenureError && error.code === "busy") {
    is<Key>(error.key);
    is<string>(error.holder);
  }
  if (error instanceof TenureError && error.code === "lost") {
    is<LossReason>(error.reason);
    is<boolean>(error.refused);
  }
}

export function replicas(address: string, redis: object, replicas: number | undefined): Client[] {
  return [new Client(address, { replicas }), Client.fromRedis(redis, { replicas })];
}

export function dataOf(guard: Guard | SetGuard): GuardData {
  return guard.data;
}

export function calls(
  data: GuardData,
  command: RedisCommand,
  commands: readonly RedisCommand[],
): [Promise<RedisReply>, Promise<RedisReply<Buffer>>, Promise<void>] {
  return [data.read(...command), data.readBuffer(...command), data.commit(commands)];
}

export function cases(reply: RedisReply): string | number | null | RedisReply<string>[] {
  return reply;
}

export function replace(guard: Guard): void {
  guard.data = {
    read: async () => ["text", 1, null, []],
    readBuffer: async () => Buffer.alloc(0),
    commit: async () => undefined,
  };
}

export function fullDataOf(guard: Guard | SetGuard): [FullGuardData, GuardData] {
  return [guard.data, guard.data];
}

export function reads(
  data: FullGuardData,
  commands: readonly RedisCommand[],
): [Promise<RedisReply[]>, Promise<RedisReply<Buffer>[]>, Promise<[RedisReply]>] {
  return [data.readAll(commands), data.readAllBuffer(commands), data.readAll([["GET", "key"]])];
}

export function fake(data: GuardData, reads: Pick<FullGuardData, "readAll" | "readAllBuffer">) {
  return { ...data, ...reads } satisfies FullGuardData;
}

export const batcherOptions: BatcherOptions[] = [
  { wait: 5_000 },
  { wait: 5_000, maxSize: 10 },
  { wait: 5_000, maxSize: undefined },
];

type Sales<Key extends string | number> = Batcher<Key, number, boolean>;

export function open(client: Client, limits: BatcherOptions): [Sales<number>, Sales<string>] {
  const sellAll = async (_guard: Guard, _sku: number, _orders: Map<string, number>) =>
    new Map<string, boolean>();
  const atOnce = (): ReadonlyMap<string, boolean> => new Map();
  return [
    new Batcher((sku: number) => client.lock(`stock:${sku}`), sellAll, limits),
    new Batcher<string, number, boolean>((sku) => client.lock(sku), atOnce, limits),
  ];
}

export function buy(sales: Sales<number>, signal?: AbortSignal | null): Promise<boolean>[] {
  return [sales.submit(7, "a", 1), sales.submit(7, "b", 1, { signal })];
}

export function causeOf(error: unknown): unknown {
  return error instanceof BatchError ? error.cause : undefined;
}

export const failure: Error = new BatchError("for a fake", { cause: new Error() });

/** The public members of a class, which is the type that users give to its fake. */
type Fake<T> = Pick<T, keyof T>;

const optionalNumber = some<number | undefined>();
const force = some<boolean | undefined>();
const signal = some<AbortSignal | null | undefined>();

export const jobOptions: JobOptions[] = [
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

export function backOff(options: WaitOptions): Promise<void> {
  return sleep(100, undefined, { signal: options.signal });
}

export function status(error: unknown): number | string {
  if (!(error instanceof TenureError)) {
    throw error;
  }
  switch (error.code) {
    case "busy":
    case "lost":
      return 409;
    case "unavailable":
    case "closed":
      return 503;
    case "invalid":
      return 400;
    default:
      return error.message;
  }
}

declare function pretend(db: SqlConnection): Promise<void>;

export const double: Pick<Guard, "fence"> = { fence: pretend };

export function traced(guard: Guard, db: SqlConnection): Promise<void> {
  return guard.fence.call(guard, db);
}

export function scheduledJobs(
  lock: Lock,
  onError: ((error: unknown) => unknown) | undefined,
): void {
  const common = { retries: optionalNumber, catchUp: optionalNumber, onError };
  const was = some<string | readonly string[] | undefined>();
  is<ScheduledJobOptions>({ cron: some<string>(), zone: some<string>(), was, ...common });
  is<ScheduledJobOptions>({ every: some<number>(), ...common });
  const work = (run: ScheduledRun): [JobRun, Date] => [run, run.scheduled];
  const job = new ScheduledJob(lock, some<ScheduledJobOptions>(), work);
  is<void>(job.start());
  is<Promise<void>>(job.stop());
}

type Decide = (
  replies: RedisReply[],
  signal: AbortSignal,
) => Decision<string> | PromiseLike<Decision<string>>;

export function updates(lock: Lock, set: LockSet, reads: readonly Command[]): void {
  is<Promise<string>>(lock.update(reads, some<Decide>()));
  is<Promise<string>>(lock.update(reads, some<Decide>(), { wait: time, signal }));
  is<Promise<string>>(set.update(reads, some<Decide>()));
  is<Promise<string>>(set.update(reads, some<Decide>(), { wait: time, signal }));
  is<Promise<[RedisReply]>>(lock.update([["GET", "a"]], (value) => ({ writes: [], value })));
}

export function decisions(decision: Decision<string>): void {
  is<readonly Command[]>(decision.writes);
  is<string>(decision.value);
  is<Decision<string>>({ writes: some<readonly Command[]>(), value: "sold" });
}
