// Follows the calls and fences under one lease, so that its end reports no success for a commit that
// the work has not awaited.

import { invalid } from "./errors.js";
import { type GuardedCall, WindDown } from "./wind-down.js";

/**
 * A promise that tells when the program subscribes to it. It is a subclass, since `await` does not
 * call the `then` of a plain promise.
 */
class Watched extends Promise<void> {
  /** Called at the first subscription. */
  onObserved: (() => void) | undefined;

  static override get [Symbol.species](): PromiseConstructor {
    return Promise;
  }

  static of(source: Promise<void>): Watched {
    return new Watched((resolve) => {
      resolve(source);
    });
  }

  override then<A = void, B = never>(
    onValue?: ((value: void) => A | PromiseLike<A>) | null,
    onError?: ((error: unknown) => B | PromiseLike<B>) | null,
  ): Promise<A | B> {
    this.onObserved?.();
    this.onObserved = undefined;
    return super.then(onValue, onError);
  }

  /** Keeps a rejection from counting as unhandled, without counting as a subscriber. */
  markHandled(): void {
    void super.then(undefined, () => undefined);
  }
}

interface Commit {
  readonly result: Watched;
  /** How many failures the program had seen when it subscribed to the result, if it has. */
  observedAfter?: number;
}

/** The errors of commits that the end of a hold has thrown. */
const thrownAtEnd = new WeakSet<object>();

/** Whether a release has thrown this error for a commit, and not for the release itself. */
export function isOfCommit(error: unknown): boolean {
  return thrownAtEnd.has(error as object);
}

export class Commits {
  /** The work's reads and commits that have not returned yet. */
  readonly #running = new Set<GuardedCall>();
  /** The failed commits that the end of the hold must report, in the order of their failures. */
  readonly #failures = new Map<Commit, unknown>();
  readonly #unawaitedFences = new Set<Watched>();
  /** How often a commit has failed that the work was awaiting. */
  #seenFailures = 0;
  #isWorking = true;
  /**
   * Whether calls have run side by side. One may then have returned together with the work's last
   * call, and its caller may be a few microtasks away from a commit.
   */
  #haveOverlapped = false;
  #windDown: WindDown | undefined;
  #settling: Promise<void> | undefined;

  /** Whether `settle` has anything to wait for or to report. */
  get areUnsettled(): boolean {
    return this.#mustWait || this.#failures.size + this.#unawaitedFences.size > 0;
  }

  get #mustWait(): boolean {
    return this.#running.size > 0 || this.#haveOverlapped || this.#windDown !== undefined;
  }

  /** Notes that the hold has ended, so that later calls report only to their callers. */
  close(): void {
    this.#isWorking = false;
  }

  /** Follows a read, since it may lead to a commit. Its failure is left to its caller. */
  trackRead<T>(reading: Promise<T>): Promise<T> {
    const call = this.#admit("read");
    return call ? this.#follow(call, reading) : reading;
  }

  /** Follows a commit that has begun. Returns the promise to give to the program. */
  track(sending: Promise<void>): Promise<void> {
    const call = this.#admit("commit");
    if (!call) {
      return sending;
    }
    const result = this.#follow(call, sending, (error) => {
      this.#noteFailure(commit, error);
    });
    const commit: Commit = { result: Watched.of(result) };
    commit.result.onObserved = () => (commit.observedAfter = this.#seenFailures);
    return commit.result;
  }

  /**
   * Like `track`, for a fence. Waiting for it at the end would not help, since its transaction has
   * gone on without it.
   */
  trackFence(fencing: Promise<void>): Promise<void> {
    const result = Watched.of(fencing);
    this.#unawaitedFences.add(result);
    result.onObserved = () => this.#unawaitedFences.delete(result);
    return result;
  }

  /** Registers a call that begins now, unless it is no part of the work. */
  #admit(kind: GuardedCall["kind"]): GuardedCall | undefined {
    const call = this.#isWorking
      ? { kind, hasCommit: kind === "commit" }
      : this.#windDown?.admit(kind);
    if (call) {
      this.#haveOverlapped ||= this.#running.size > 0;
      this.#running.add(call);
    }
    return call;
  }

  async #follow<T>(
    call: GuardedCall,
    outcome: Promise<T>,
    onFailure?: (error: unknown) => void,
  ): Promise<T> {
    try {
      return await outcome;
    } catch (error) {
      onFailure?.(error);
      throw error;
    } finally {
      this.#running.delete(call);
      if (this.#windDown) {
        await this.#windDown.turnOf(call);
      }
    }
  }

  #noteFailure(commit: Commit, error: unknown): void {
    const { result, observedAfter } = commit;
    // `Promise.all` rejects at its first failure, which stands for those of its other commits.
    if (observedAfter !== undefined && observedAfter < this.#seenFailures) {
      return;
    }
    if (this.#settling) {
      // A subscriber does not count now: it may be a callback of `forEach`, which nobody awaits.
      this.#failures.set(commit, error);
      result.markHandled();
    } else if (observedAfter === undefined) {
      this.#failures.set(commit, error);
      result.onObserved = () => this.#failures.delete(commit);
    } else {
      this.#seenFailures += 1;
    }
  }

  /**
   * Ends the work, and waits for its calls as `WindDown` describes. Gives `false` if that has cut
   * off a commit. It never rejects.
   */
  async ended(): Promise<boolean> {
    this.close();
    if (!this.#mustWait) {
      return true;
    }
    const isComplete = await (this.#windDown ??= new WindDown(this.#running)).result;
    this.#windDown = undefined;
    this.#haveOverlapped = false;
    this.#running.clear();
    return isComplete;
  }

  /** Waits as `ended` does, and then throws the first failure that the program has not seen. */
  settle(): Promise<void> {
    return (this.#settling ??= this.#settle());
  }

  async #settle(): Promise<void> {
    const isComplete = await this.ended();
    const failures = [...this.#failures.values()];
    const hasUnawaitedFence = this.#unawaitedFences.size > 0;
    this.#failures.clear();
    this.#unawaitedFences.clear();
    this.#settling = undefined;
    if (failures.length > 0) {
      const [first] = failures;
      if (typeof first === "object" && first !== null) {
        thrownAtEnd.add(first);
      }
      throw first;
    }
    if (!isComplete) {
      const why = "commits keep coming 5 s after the end of the work, so some may be missing";
      throw invalid("commit", `${why}; await them in the work, or stop their loop there`);
    }
    if (hasUnawaitedFence) {
      const why = "it was never awaited, so its transaction may not be fenced";
      throw invalid("fence", `${why}; await it before the first read`);
    }
  }
}
