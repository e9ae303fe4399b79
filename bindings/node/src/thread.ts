// Polls the addon's calls on this thread's event loop.

import { scheduler } from "node:timers/promises";

import { addon } from "./addon.js";
import { type Outcome, valueOf } from "./errors.js";
import type { Call, Host } from "./native.js";

interface Thread {
  host: Host;
  /** The functions to call when an engine wakes this thread, by their ID in `Host.takeWoken`. */
  listeners: Map<number, () => void>;
  lastNumber: number;
  /**
   * The number of open clients and listeners. At zero, the bell (the addon's wake-up callback) is
   * closed, since Jest would report it as an open handle.
   */
  bellUsers: number;
  /** The number of pending operations that keep the process alive. */
  awaited: number;
}

/**
 * Returns this thread's value called `name`, and creates it at first use. The value is stored on
 * the addon, so that it survives a reset of the module cache, as under Jest.
 */
export function perThread<T>(name: string, make: () => T): T {
  const values = addon() as unknown as Record<symbol, T | undefined>;
  return (values[Symbol.for(`tenure.${name}`)] ??= make());
}

let current: Thread | undefined;

function thread(): Thread {
  current ??= perThread("thread", () => ({
    host: new (addon().Host)(),
    listeners: new Map(),
    lastNumber: 0,
    bellUsers: 0,
    awaited: 0,
  }));
  return current;
}

export function host(): Host {
  return thread().host;
}

export function useBell(): void {
  const state = thread();
  if (state.bellUsers === 0) {
    // Call the listeners in the next turn of the event loop. Node.js delivers up to 1000 wake-ups
    // in a row, so handling them at once would starve timers and sockets.
    state.host.openBell(() => void nextTurn().then(callListeners));
  }
  state.bellUsers += 1;
}

export function leaveBell(): void {
  const state = thread();
  state.bellUsers -= 1;
  if (state.bellUsers === 0) {
    state.host.closeBell();
  }
}

function callListeners(): void {
  const state = thread();
  for (const number of state.host.takeWoken()) {
    state.listeners.get(number)?.();
  }
}

/** Keeps the process alive until the matching `letExit`. A call of `useBell` must be in effect. */
export function keepAlive(): void {
  const state = thread();
  if (state.awaited === 0) {
    state.host.keepAlive(true);
  }
  state.awaited += 1;
}

export function letExit(): void {
  const state = thread();
  state.awaited -= 1;
  if (state.awaited === 0) {
    state.host.keepAlive(false);
  }
}

/** Returns a wake-up ID that no listener has. */
export function newNumber(): number {
  const state = thread();
  do {
    state.lastNumber = (state.lastNumber + 1) >>> 0;
  } while (state.listeners.has(state.lastNumber));
  return state.lastNumber;
}

/**
 * Calls `listener` whenever an engine wakes the ID `number`. It runs in the async context of the
 * `useBell` call that opened the bell.
 */
export function listen(number: number, listener: () => void): void {
  useBell();
  thread().listeners.set(number, listener);
}

/** Unregisters a listener of `listenWeakly` once it has been garbage-collected. */
const collected = new FinalizationRegistry((stop: () => void) => {
  stop();
});

/** Like `listen`, but only for as long as something else refers to the listener. */
export function listenWeakly(number: number, listener: () => void): void {
  const reference = new WeakRef(listener);
  const forward = (): void => reference.deref()?.();
  listen(number, forward);
  collected.register(listener, () => {
    // After `stopListening`, another listener may have got this ID.
    if (thread().listeners.get(number) === forward) {
      stopListening(number);
    }
  });
}

/** Removes the listener with this ID. Returns whether there was one. */
export function stopListening(number: number): boolean {
  const hasListened = thread().listeners.delete(number);
  if (hasListened) {
    leaveBell();
  }
  return hasListened;
}

/**
 * Begins a call, and passes its outcome to `onOutcome` in a later turn of the event loop. Returns a
 * function that cancels the call. That function returns `true` if it has prevented the call of
 * `onOutcome`.
 */
export function begin<T>(
  call: Call<T>,
  keepsAlive: boolean,
  onOutcome: (outcome: Outcome<T>) => void,
): () => boolean {
  const number = newNumber();
  const stop = (): boolean => {
    const isOpen = stopListening(number);
    if (isOpen && keepsAlive) {
      letExit();
    }
    return isOpen;
  };
  listen(number, () => {
    const outcome = call.poll(host(), number);
    if (outcome) {
      stop();
      onOutcome(outcome);
    }
  });
  if (keepsAlive) {
    keepAlive();
  }
  const early = call.poll(host(), number);
  if (early) {
    stop();
    // Deliver the outcome in the next turn of the event loop. Otherwise a loop of calls that finish
    // at their first poll would starve timers.
    void nextTurn().then(() => {
      onOutcome(early);
    });
  }
  return () => {
    call.cancel();
    return stop();
  };
}

/**
 * Resolves in the next turn of the event loop. It uses `scheduler.yield`, which fake timers leave
 * alone. They do replace `setImmediate`, perhaps before this module is loaded.
 */
export function nextTurn(): Promise<void> {
  return scheduler.yield();
}

export function outcomeOf<T>(call: Call<T>): Promise<Outcome<T>> {
  return new Promise((resolve) => begin(call, true, resolve));
}

/**
 * Runs the call and returns its value. An error is built after the `await`, so that its stack shows
 * the caller.
 */
export async function finish<T>(call: Call<T>): Promise<T> {
  return valueOf(await outcomeOf(call));
}
