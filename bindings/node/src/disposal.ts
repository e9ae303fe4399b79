// The symbols of `using`. The plain `vm` contexts of Node.js 20 and 22, as under Jest, lack them.

const present: { dispose?: symbol; asyncDispose?: symbol } = Symbol;

export const DISPOSE: typeof Symbol.dispose = (present.dispose ??
  Symbol.for("nodejs.dispose")) as typeof Symbol.dispose;

export const ASYNC_DISPOSE: typeof Symbol.asyncDispose = (present.asyncDispose ??
  Symbol.for("nodejs.asyncDispose")) as typeof Symbol.asyncDispose;

/**
 * Adds a disposal method for `using` or `await using`. It is stored under the standard symbol, and
 * under the fallback symbol that esbuild and Babel use.
 */
export function addDisposal<T extends object>(
  prototype: T,
  kind: "dispose" | "asyncDispose",
  method: (this: T) => unknown,
): void {
  const standard = kind === "dispose" ? DISPOSE : ASYNC_DISPOSE;
  for (const symbol of [standard, Symbol.for(`Symbol.${kind}`)]) {
    Object.defineProperty(prototype, symbol, { value: method, configurable: true, writable: true });
  }
}
