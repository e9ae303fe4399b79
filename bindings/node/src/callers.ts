// Tracks the waiters and holders of one client, so that closing it can end the waits and await the
// holders.

import { onAbort } from "./abort.js";
import { errorOf, type Outcome, TenureError } from "./errors.js";
import { Lease } from "./lease.js";
import type { Call, Held, Key } from "./native.js";
import { begin, nextTurn } from "./thread.js";

export class Callers {
  /**
   * The `keyPrefix` that `Client.fromRedis` has copied. Each lease applies it to the keys of
   * `guard.data`.
   */
  dataPrefix: Key | undefined;
  /**
   * A strong reference to the client's listener, which `listenWeakly` does not keep alive. It is
   * stored here, since a program may drop the `Client` and keep only its locks.
   */
  listener: (() => void) | undefined;
  #isClosed = false;
  /** One function for each pending wait, which interrupts that wait. */
  readonly #waits = new Set<() => void>();
  readonly #leases = new Set<Lease>();
  #onLastEnd: (() => void) | undefined;

  ensureOpen(): void {
    if (this.#isClosed) {
      throw new TenureError("closed", "the client is closed; create a new one");
    }
  }

  /**
   * Awaits an acquisition and returns its lease, or `null` if a single attempt got none.
   * `callersKey` maps a busy lock's key on the servers to the key that the caller gave.
   */
  async grant(
    call: Call<Held | null>,
    signal: AbortSignal | undefined,
    callersKey: (onServers: Uint8Array) => string | Uint8Array,
  ): Promise<Lease | null> {
    if (this.#isClosed || signal?.aborted) {
      // Reject only in the next turn of the event loop. A caller that retries at once would
      // otherwise block the loop, and `close` could not finish.
      await nextTurn();
      this.ensureOpen();
      throw signal?.reason;
    }
    const outcome = await this.#wait(call, signal);
    if (!outcome || this.#isClosed || signal?.aborted) {
      // Release a grant that was already on its way to the caller.
      if (outcome && !outcome.failure) {
        outcome.value?.abandon();
      }
      this.ensureOpen();
      throw signal?.reason;
    }
    if (outcome.failure) {
      const error = errorOf(outcome.failure);
      if (outcome.failure.key) {
        error.key = callersKey(outcome.failure.key);
      }
      throw error;
    }
    if (!outcome.value) {
      return null;
    }
    const lease = new Lease(outcome.value, this.dataPrefix, this.#forget);
    this.#leases.add(lease);
    return lease;
  }

  /** Awaits the call's outcome; `undefined` if the signal or a close has cancelled the call. */
  #wait<T>(call: Call<T>, signal: AbortSignal | undefined): Promise<Outcome<T> | undefined> {
    return new Promise((resolve) => {
      const end = (outcome?: Outcome<T>): void => {
        this.#waits.delete(interrupt);
        stopListening?.();
        resolve(outcome);
      };
      const interrupt = (): void => {
        if (cancel()) {
          end();
        }
      };
      const cancel = begin(call, true, end);
      const stopListening = signal && onAbort(signal, interrupt);
      this.#waits.add(interrupt);
    });
  }

  readonly #forget = (lease: Lease): void => {
    this.#leases.delete(lease);
    if (this.#leases.size === 0) {
      this.#onLastEnd?.();
    }
  };

  /** Ends all waits and refuses new ones. Resolves when the last holder has finished. Call it once. */
  close(): Promise<void> {
    this.#isClosed = true;
    for (const interrupt of this.#waits) {
      interrupt();
    }
    return new Promise((resolve) => {
      this.#onLastEnd = resolve;
      if (this.#leases.size === 0) {
        resolve();
      }
      for (const lease of this.#leases) {
        lease.watch();
      }
    });
  }
}
