// Checks the types of arguments. The engine checks their ranges.

import { isUint8Array } from "node:util/types";

import { invalid, typeOf, wrongType } from "./errors.js";

const MAX_COUNT = 2 ** 32 - 1;

export function text(name: string, value: unknown): string {
  if (typeof value !== "string") {
    throw wrongType(name, "a string", value);
  }
  // Refuse lone surrogates. UTF-8 would encode them all as the same replacement character, so
  // different keys would become one.
  if (/\p{Surrogate}/u.test(value)) {
    throw invalid(name, "it has a lone surrogate, which UTF-8 cannot encode");
  }
  return value;
}

export function key(name: string, value: unknown): string | Uint8Array {
  if (isUint8Array(value)) {
    return value;
  }
  if (typeof value !== "string") {
    throw wrongType(name, "a string or a Uint8Array", value);
  }
  return text(name, value);
}

export function flag(name: string, value: unknown): boolean {
  if (typeof value !== "boolean") {
    throw wrongType(name, "true or false", value);
  }
  return value;
}

export function time(name: string, value: unknown): number {
  if (typeof value !== "number") {
    throw wrongType(name, "a number of milliseconds", value);
  }
  if (!Number.isFinite(value) || value < 0) {
    throw invalid(name, "it must be a finite time of zero or more milliseconds");
  }
  return value;
}

/** Checks a time limit. Returns `undefined`, for no limit, if it is missing or `Infinity`. */
export function limit(name: string, value: unknown): number | undefined {
  if (value === undefined || value === Infinity) {
    return undefined;
  }
  return time(name, value);
}

/**
 * Checks the limit of a wait. A negative time, as from a deadline that has passed, becomes 0, which
 * allows one attempt.
 */
export function wait(name: string, value: unknown): number {
  if (value === Infinity) {
    return value;
  }
  return time(name, typeof value === "number" ? Math.max(value, 0) : value);
}

export function count(name: string, value: unknown, least = 1): number {
  if (typeof value !== "number") {
    throw wrongType(name, "a number", value);
  }
  if (!Number.isInteger(value) || value < least || value > MAX_COUNT) {
    throw invalid(name, `it must be a whole number from ${String(least)} to ${String(MAX_COUNT)}`);
  }
  return value;
}

export function callback(name: string, value: unknown): (...args: unknown[]) => unknown {
  if (typeof value !== "function") {
    throw wrongType(name, "a function", value);
  }
  return value as (...args: unknown[]) => unknown;
}

export function abortSignal(name: string, value: unknown): AbortSignal | undefined {
  if (value === undefined || value === null) {
    return undefined;
  }
  if (typeOf(value) !== "AbortSignal") {
    throw wrongType(name, "an AbortSignal", value);
  }
  return value as AbortSignal;
}

/** Checks that `given` has no options but `names`, so that a misspelt limit is not ignored. */
export function onlyOptions(given: unknown, names: readonly string[]): Record<string, unknown> {
  if (given === undefined) {
    return {};
  }
  if (typeOf(given) !== "Object") {
    throw wrongType("options", `an object with any of ${names.join(", ")}`, given);
  }
  const options = given as Record<string, unknown>;
  for (const name of Object.keys(options)) {
    if (!names.includes(name)) {
      throw new TypeError(`${name}: there is no such option here; there are ${names.join(", ")}`);
    }
  }
  return options;
}
