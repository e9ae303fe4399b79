// The results of `ping` and `inspect`. Times are in milliseconds.

import type * as native from "./native.js";

/** A server, as `ping` has found it. */
export interface Server {
  /** Its address, without user and password. */
  address: string;
  /** Why it grants no locks; `null` if it does. */
  trouble: string | null;
}

/** The state of a lock at one moment, for display. To act safely, acquire the lock. */
export interface Inspection {
  isHeld: boolean;
  /** The holder's label; `shared` for the holders of permits, and `null` if the lock is free. */
  holder: string | null;
  /** The time until the key expires, unless it is renewed; `null` if it has no TTL. */
  ttlLeft: number | null;
  /** How long the holder has had the lock, if that is known. */
  heldFor: number | null;
  /** The fencing token of the last grant, while the servers remember it. */
  lastFencingToken: number | null;
  permitsInUse: number;
  /** The first hundred holders of permits. */
  permitHolders: { holder: string; permits: number; ttlLeft: number }[];
  /**
   * The number of waiters in the server's queue; `null` for a quorum. A client with more than eight
   * waiting callers puts only a few of them in that queue.
   */
  waiting: number | null;
  /** The first hundred waiters, in order. */
  waiters: { holder: string; waitingFor: number | null }[];
  /** Why the lock cannot be acquired although it is free. */
  fault: string | null;
}

/** @internal */
export function serversOf(found: native.Server[]): Server[] {
  return Array.from(found, ({ address, trouble }) => ({ address, trouble }));
}

/** @internal */
export function inspectionOf(found: native.Inspection): Inspection {
  return {
    isHeld: found.holder !== null,
    holder: found.holder,
    ttlLeft: found.ttl_left,
    heldFor: found.held_for,
    lastFencingToken: found.last_fencing_token,
    permitsInUse: found.permits_in_use,
    permitHolders: Array.from(found.permit_holders, (one) => ({
      holder: one.holder,
      permits: one.permits,
      ttlLeft: one.ttl_left,
    })),
    waiting: found.waiting,
    waiters: Array.from(found.waiters, (one) => ({
      holder: one.holder,
      waitingFor: one.waiting_for,
    })),
    fault: found.fault,
  };
}
