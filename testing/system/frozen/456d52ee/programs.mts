// Programs that compile with the release 456d52ee, although they use no further name.
// `cargo xtask compat` checks their types against today's package, and never runs them; do not edit.

import { setTimeout as sleep } from "node:timers/promises";

import { type Guard, type SqlConnection, TenureError, type WaitOptions } from "tenure";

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
