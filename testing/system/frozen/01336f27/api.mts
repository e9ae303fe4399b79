// Uses each option that the release 01336f27 introduced in Node.js.
// `cargo xtask compat` checks its types against today's package, and never runs it; do not edit.

import { Client } from "tenure";

export function clients(address: string, redis: object, replicas: number | undefined): Client[] {
  return [new Client(address, { replicas }), Client.fromRedis(redis, { replicas })];
}
