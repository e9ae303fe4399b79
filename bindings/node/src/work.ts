// Checks the work that runs under a lock, and interprets its errors.

import { typeOf } from "./errors.js";

/** Throws if the work, or its result, would do its job only after the release. */
export function refuseLazy(workOrResult: unknown): void {
  if (typeOf(workOrResult).includes("Generator")) {
    throw new TypeError("work: a generator would run after the release; iterate it in the work");
  }
  if (isObservable(workOrResult)) {
    throw new TypeError(
      "work: an Observable would run after the release; await it in the work, as by lastValueFrom",
    );
  }
}

/**
 * Whether the value is a lazy Observable. RxJS and its relatives mark one with the method
 * `@@observable`, under a symbol if a polyfill has defined one.
 */
function isObservable(value: unknown): boolean {
  if (typeof value !== "object" || value === null) {
    return false;
  }
  // Subjects, stores and actors have that method too, but a subscription to them starts no work.
  if (["next", "getState", "getSnapshot"].some((method) => method in value)) {
    return false;
  }
  const name = (Symbol as { observable?: symbol }).observable ?? "@@observable";
  return name in value || "@@observable" in value;
}

/**
 * Whether `error` is only an `AbortError` caused by `reason`, as `node:timers` throws when
 * `guard.signal` aborts.
 */
export function isAbortedBy(error: unknown, reason: unknown): boolean {
  if (reason === undefined || typeof error !== "object" || error === null) {
    return false;
  }
  const { name, cause } = error as Partial<Error>;
  return name === "AbortError" && cause === reason;
}
