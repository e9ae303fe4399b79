// Polls the addon's calls on this thread's event loop.

import { scheduler } from "node:timers/promises";

import { addon } from "./addon.js";
import { type Outcome, valueOf } from "./errors.js";
import type { Call, Host } from "./native.js";

interface Thread {
  host: Host;
  /** By the number with which the bell rings for them. */
  listeners: Map<number, () => void>;
  lastNumber: number;
  /** The open clients and the listeners. Without any, Jest would report the bell as open. */
  bellUsers: number;
  /** The reasons to keep the process alive. */
  awaited: number;
}

/** A value for this thread. The addon keeps it, since the addon outlives a reset of modules. */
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
    // Node.js serves up to 1000 rings in a row, which would starve timers and sockets.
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

/** Keeps the process alive until `letExit`. The bell must be in use. */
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

/** A number for the bell that no listener has. */
export function newNumber(): number {
  const state = thread();
  do {
    state.lastNumber = (state.lastNumber + 1) >>> 0;
  } while (state.listeners.has(state.lastNumber));
  return state.lastNumber;
}

/** The listener runs in the asynchronous context of whoever has opened the bell. */
export function listen(number: number, listener: () => void): void {
  useBell();
  thread().listeners.set(number, listener);
}

/** Runs the function that ends the listening of a collected listener. */
const collected = new FinalizationRegistry((stop: () => void) => {
  stop();
});

/** Like `listen`, but only for as long as something else refers to the listener. */
export function listenWeakly(number: number, listener: () => void): void {
  const reference = new WeakRef(listener);
  const forward = (): void => reference.deref()?.();
  listen(number, forward);
  collected.register(listener, () => {
    // After `stopListening`, another listener may have got the number.
    if (thread().listeners.get(number) === forward) {
      stopListening(number);
    }
  });
}

/** Returns whether there was a listener. */
export function stopListening(number: number): boolean {
  const hasListened = thread().listeners.delete(number);
  if (hasListened) {
    leaveBell();
  }
  return hasListened;
}

/**
 * Begins a call, and passes its outcome on in a later turn of the event loop. Returns a function
 * that cancels the call, and says whether that was in time to withhold the outcome.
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
    // A loop of calls that end at their first poll must not starve timers.
    void nextTurn().then(() => {
      onOutcome(early);
    });
  }
  return () => {
    call.cancel();
    return stop();
  };
}

/** Fake timers replace `setImmediate`, perhaps before this module is loaded, but not this method. */
export function nextTurn(): Promise<void> {
  return scheduler.yield();
}

export function outcomeOf<T>(call: Call<T>): Promise<Outcome<T>> {
  return new Promise((resolve) => begin(call, true, resolve));
}

/** The call's value. An error is built after the `await`, so that its stack shows the caller. */
export async function finish<T>(call: Call<T>): Promise<T> {
  return valueOf(await outcomeOf(call));
}
