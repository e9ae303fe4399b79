// Waits for the guarded calls that outlive successful work.

import { clearTimeout, setTimeout } from "node:timers";

import { nextTurn } from "./thread.js";

/**
 * For how long after the work reads are awaited, and chains may go on. Without a limit, a forgotten
 * loop that runs until it is refused would keep the lock forever. A guarded call's own time limit is
 * never shorter.
 */
const PATIENCE_MS = 5_000;

/** A read or commit that counts as a part of the work. */
export interface GuardedCall {
  readonly kind: "read" | "commit";
  /** Whether the call's chain, up to this call, has a commit that ran after the end of the work. */
  readonly hasCommit: boolean;
}

/** The end of the work begins chains as a returning read does. */
const END_OF_WORK: GuardedCall = { kind: "read", hasCommit: false };

/**
 * The wait between the end of the work and the release. It covers the calls that are running, and
 * their chains: a call continues a chain if it begins in the turn of the event loop in which a call
 * of that chain returns, as in an async function that nobody awaits. A timer's call does not.
 *
 * A commit that has begun is awaited until its own timeout. All else gets `PATIENCE_MS`.
 */
export class WindDown {
  readonly #end = Promise.withResolvers<boolean>();
  /** The awaited calls. Each stays here until the end of the turn in which it returns. */
  readonly #calls = { read: new Set([END_OF_WORK]), commit: new Set<GuardedCall>() };
  /** In seconds of `process.uptime`, which goes on while fake timers hold `#timer` back. */
  #deadline = process.uptime() + PATIENCE_MS / 1000;
  readonly #timer = setTimeout(() => {
    this.#deadline = 0;
    this.#endIfDone();
  }, PATIENCE_MS);
  /** The call whose turn it is. */
  #returning: GuardedCall | undefined = END_OF_WORK;
  #hasCutOffCommit = false;

  constructor(running: Iterable<GuardedCall>) {
    for (const call of running) {
      this.#calls[call.kind].add(call);
    }
    void nextTurn().then(() => {
      this.#endTurn(END_OF_WORK);
    });
  }

  /** Resolves when the wait is over: to `false` if it has cut off a chain with a commit. */
  get result(): Promise<boolean> {
    return this.#end.promise;
  }

  /** Adds a call that begins now to the wait, if it continues a chain in time. */
  admit(kind: GuardedCall["kind"]): GuardedCall | undefined {
    if (!this.#returning) {
      return undefined;
    }
    const call = { kind, hasCommit: kind === "commit" || this.#returning.hasCommit };
    if (this.#isOverdue()) {
      this.#hasCutOffCommit ||= call.hasCommit;
      return undefined;
    }
    this.#calls[kind].add(call);
    return call;
  }

  /** Resolves in a turn of the event loop that belongs to `call` alone, which must return in it. */
  async turnOf(call: GuardedCall): Promise<void> {
    // Node.js runs these two turns back to back, with only the first one's microtasks and ticks in
    // between. So no timer can pass for a link of the chain.
    const turn = nextTurn();
    void nextTurn().then(() => {
      this.#endTurn(call);
    });
    await turn;
    this.#returning = call;
  }

  #endTurn(call: GuardedCall): void {
    this.#returning = undefined;
    this.#calls[call.kind].delete(call);
    this.#endIfDone();
  }

  #isOverdue(): boolean {
    return process.uptime() >= this.#deadline;
  }

  #endIfDone(): void {
    const { read: reads, commit: commits } = this.#calls;
    if (commits.size > 0 || (reads.size > 0 && !this.#isOverdue())) {
      return;
    }
    clearTimeout(this.#timer);
    this.#hasCutOffCommit ||= reads.values().some((read) => read.hasCommit);
    reads.clear();
    this.#end.resolve(!this.#hasCutOffCommit);
  }
}
