// Follows the commits and fences under one lease, so that its end reports no success for one that
// the work has not awaited.

import { invalid } from "./errors.js";
import { nextTurn } from "./thread.js";

/**
 * How many commits in a row the end of a hold waits for. Without a limit, a forgotten loop that
 * commits until it is refused would keep the lock forever.
 */
const MAX_ROUNDS = 1_000;

/**
 * A promise that tells when the program subscribes to it. It is a subclass, since `await` does not
 * call the `then` of a plain promise.
 */
class Watched extends Promise<void> {
  isObserved = false;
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
    this.isObserved = true;
    this.onObserved?.();
    return super.then(onValue, onError);
  }

  /** Keeps a rejection from counting as unhandled, without counting as a subscriber. */
  markHandled(): void {
    void super.then(undefined, () => undefined);
  }
}

interface RunningCommit {
  readonly result: Watched;
  readonly sending: Promise<void>;
  /** Whether the program has seen another commit fail while it was awaiting this one. */
  isExcused: boolean;
}

export class Commits {
  readonly #running = new Set<RunningCommit>();
  /** The failed commits that the end of the hold must report, in the order of their failures. */
  readonly #failures = new Map<RunningCommit, unknown>();
  readonly #unawaitedFences = new Set<Watched>();
  #settling: Promise<void> | undefined;

  /** Whether `settle` has anything to wait for or to report. */
  get areUnsettled(): boolean {
    return this.#running.size + this.#failures.size + this.#unawaitedFences.size > 0;
  }

  /** Follows a commit that has begun. Returns the promise to give to the program. */
  track(sending: Promise<void>): Promise<void> {
    const follow = async (): Promise<void> => {
      try {
        await sending;
      } catch (error) {
        this.#noteFailure(commit, error);
        throw error;
      } finally {
        this.#running.delete(commit);
      }
    };
    const commit: RunningCommit = { result: Watched.of(follow()), sending, isExcused: false };
    this.#running.add(commit);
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

  #noteFailure(commit: RunningCommit, error: unknown): void {
    if (commit.isExcused) {
      return;
    }
    if (this.#settling) {
      // A subscriber does not count now: it may be a callback of `forEach`, which nobody awaits.
      this.#failures.set(commit, error);
      commit.result.markHandled();
    } else if (commit.result.isObserved) {
      // `Promise.all` rejects at its first failure, which stands for those of its other commits.
      for (const other of this.#running) {
        other.isExcused = other.result.isObserved;
      }
    } else {
      this.#failures.set(commit, error);
      commit.result.onObserved = () => this.#failures.delete(commit);
    }
  }

  /**
   * Waits for the running commits, and for those that their callers then begin. It never rejects,
   * and each commit ends by its own timeout.
   */
  async ended(): Promise<void> {
    for (let round = 0; round < MAX_ROUNDS && this.#running.size > 0; round++) {
      await Promise.allSettled(Array.from(this.#running, ({ sending }) => sending));
      await nextTurn();
    }
  }

  /** Waits as `ended` does, and then throws the first failure that the program has not seen. */
  settle(): Promise<void> {
    return (this.#settling ??= this.#settle());
  }

  async #settle(): Promise<void> {
    await this.ended();
    const failures = [...this.#failures.values()];
    const hasUnawaitedFence = this.#unawaitedFences.size > 0;
    this.#failures.clear();
    this.#unawaitedFences.clear();
    this.#settling = undefined;
    if (failures.length > 0) {
      throw failures[0];
    }
    if (this.#running.size > 0) {
      throw invalid("commit", "commits keep coming after the end of the work; await them in it");
    }
    if (hasUnawaitedFence) {
      const why = "it was never awaited, so its transaction may not be fenced";
      throw invalid("fence", `${why}; await it before the first read`);
    }
  }
}
