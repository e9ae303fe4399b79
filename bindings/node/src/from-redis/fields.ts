// Reads the objects of another library.

import { invalid } from "../errors.js";

export type Fields = Record<string, unknown>;

export const FOR_MOCKS =
  'instead of a mock, use `new Client("memory://")` for locks, or a real server for guard.data ' +
  "(docs/node.md#testing-without-a-server)";

export function fields(value: unknown): Fields {
  return typeof value === "object" && value !== null ? (value as Fields) : {};
}

/** Whether an option has a value. ioredis and node-redis treat `null` and "" as the default. */
export function isSet(value: unknown): boolean {
  return value !== undefined && value !== null && value !== "";
}

export function whichAreSet(options: Fields): Fields {
  return Object.fromEntries(Object.entries(options).filter(([, value]) => isSet(value)));
}

export function unsupported(name: string, remedy: string): Error {
  return invalid(name, `tenure cannot follow this setting; ${remedy}`);
}
