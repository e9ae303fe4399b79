// Uses each public name that the release 74934f87 introduced in Node.js.
// `cargo xtask compat` checks its types against today's package, and never runs it; do not edit.

import type { Guard, GuardData, RedisCommand, RedisReply, SetGuard } from "tenure";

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
