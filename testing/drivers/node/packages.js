// Finds tenure's package and its development dependencies, which are not installed here.
import { createRequire } from "node:module";
import path from "node:path";
import { fileURLToPath } from "node:url";

const sources = fileURLToPath(new URL("../../../bindings/node", import.meta.url));

function requireIn(directory) {
  return createRequire(path.resolve(directory, "package.json"));
}

/** The package as the directory in `TENURE_NODE_PACKAGE` has it, or else the build in `bindings/node`. */
export const tenure = requireIn(process.env.TENURE_NODE_PACKAGE ?? sources)("tenure");

/** Loads a development dependency of the package, such as ioredis. */
export const library = requireIn(sources);
