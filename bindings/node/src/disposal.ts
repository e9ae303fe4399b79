// The methods that `using` calls.

/**
 * Adds a disposal method for `using` or `await using`. It is stored under the standard symbol, and
 * under the fallback symbol that esbuild and Babel use.
 */
export function addDisposal<T extends object>(
  prototype: T,
  kind: "dispose" | "asyncDispose",
  method: (this: T) => unknown,
): void {
  for (const symbol of [Symbol[kind], Symbol.for(`Symbol.${kind}`)]) {
    Object.defineProperty(prototype, symbol, { value: method, configurable: true, writable: true });
  }
}
