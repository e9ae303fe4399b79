// Uses each public name that the release 87965c7b introduced in Node.js.
// `cargo xtask compat` checks its types against today's package, and never runs it; do not edit.

import { Batcher, BatchError } from "tenure";
import type { BatcherOptions, Client, FullGuardData, Guard, GuardData, SetGuard } from "tenure";
import type { RedisCommand, RedisReply } from "tenure";

export function dataOf(guard: Guard | SetGuard): [FullGuardData, GuardData] {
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

export const options: BatcherOptions[] = [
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
