// The part of a guard that must outlive it: whoever has a `Lease` keeps the lock held.

import { AsyncResource } from "node:async_hooks";

import { errorOf, type Failure, hasCode, type TenureError, valueOf } from "./errors.js";
import type { Held, Key } from "./native.js";
import { begin, outcomeOf } from "./thread.js";

const RELEASED: Failure = {
  code: "lost",
  reason: "released",
  message: "the guard was released or detached already; await all work before the release",
  isRefusal: false,
};

export class Lease {
  readonly held: Held;
  /** Put before the keys of `guard.data`. */
  readonly dataPrefix: Key | undefined;
  /** Whether the holder has been given the loss, so that a disposal need not repeat it. */
  hasReportedLoss = false;
  readonly #onEnd: (lease: Lease) => void;
  /** False once the holder has released or detached the lease. */
  #isOpen = true;
  #loss: TenureError | undefined;
  #releasing: Promise<unknown> | undefined;
  #signal: AbortSignal | undefined;
  /** Calls the listeners in the asynchronous context of the holder that has asked for the signal. */
  #abort: ((loss: TenureError) => void) | undefined;
  #stopWatching: (() => void) | undefined;

  /** `onEnd` is called at least once, when the holder no longer needs the client. */
  constructor(held: Held, dataPrefix: Key | undefined, onEnd: (lease: Lease) => void) {
    this.held = held;
    this.dataPrefix = dataPrefix;
    this.#onEnd = onEnd;
  }

  /** Asks the engine, since a blocked or thawed event loop has had no news. */
  loss(): TenureError | undefined {
    if (!this.#loss) {
      const failure = this.#isOpen ? this.held.loss() : RELEASED;
      if (failure) {
        this.#lose(failure);
      }
    }
    return this.#loss;
  }

  #lose(failure: Failure): void {
    this.#loss ??= errorOf(failure);
    this.#stopWatching?.();
    if (this.#isOpen) {
      this.#onEnd(this);
    }
    this.#abort?.(this.#loss);
  }

  /** Notices a loss without being asked. That costs a call, which most holds do not need. */
  watch(): void {
    if (this.#stopWatching || !this.#isOpen || this.loss()) {
      return;
    }
    this.#stopWatching = begin(this.held.lost(), false, ({ failure }) => {
      if (failure && this.#isOpen) {
        this.#lose(failure);
      }
    });
  }

  ensureHeld(): void {
    const loss = this.loss();
    if (loss) {
      this.hasReportedLoss = true;
      throw loss;
    }
  }

  /** Awaits a call that may fail with the loss. */
  async reporting<T>(call: Promise<T>): Promise<T> {
    try {
      return await call;
    } catch (error) {
      if (hasCode(error, "lost")) {
        this.hasReportedLoss = true;
        this.loss();
      }
      throw error;
    }
  }

  get signal(): AbortSignal {
    if (!this.#signal) {
      const loss = this.loss();
      const controller = new AbortController();
      const context = new AsyncResource("TenureGuard");
      this.#signal = controller.signal;
      this.#abort = (reason) => {
        context.runInAsyncScope(() => {
          controller.abort(reason);
        });
      };
      if (loss) {
        controller.abort(loss);
      }
      this.#letAskEngine(controller.signal);
      this.watch();
    }
    return this.#signal;
  }

  /** So a signal that is kept in a variable notices a loss within a synchronous loop, too. */
  #letAskEngine(signal: AbortSignal): void {
    const prototype = Object.getPrototypeOf(signal) as AbortSignal;
    const read = (name: keyof AbortSignal): unknown => {
      this.loss();
      // `abort()` itself may read `aborted`, and must then see the signal's own state.
      return Reflect.get(prototype, name, signal);
    };
    const reason = (): unknown => {
      const loss = read("reason");
      // `fetch` and others read it in order to throw it.
      this.hasReportedLoss ||= loss !== undefined;
      return loss;
    };
    Object.defineProperties(signal, {
      aborted: { get: () => read("aborted") },
      reason: { get: reason },
      throwIfAborted: { value: this.ensureHeld.bind(this) },
    });
  }

  /** A second call only waits for the first. */
  async release(): Promise<void> {
    if (!this.#isOpen) {
      await this.#releasing;
      return;
    }
    const loss = this.loss();
    this.#close();
    if (loss) {
      // The servers may be out of reach, and the caller must learn of the loss at once.
      this.held.abandon();
      throw loss;
    }
    const releasing = outcomeOf(this.held.release());
    this.#releasing = releasing;
    const outcome = await releasing;
    this.#onEnd(this);
    valueOf(outcome);
  }

  detach(): string {
    this.ensureHeld();
    const token = valueOf(this.held.detach());
    this.#close();
    this.#onEnd(this);
    return token;
  }

  #close(): void {
    this.#isOpen = false;
    this.#stopWatching?.();
    // An error takes long to build, and only a signal needs it now.
    if (this.#signal) {
      this.loss();
    }
  }
}
