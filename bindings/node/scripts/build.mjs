// Builds all that the package's archive contains: the addon for this host, the JavaScript with its
// declarations, and the licences.
//
// Two variables let a check reuse what cargo has compiled:
//
//   TENURE_CARGO_ARGS       arguments of `cargo build` instead of `--release`, separated by spaces
//   TENURE_CARGO_WORKSPACE  another clone to compile, with its target directory

import { spawnSync } from "node:child_process";
import { copyFileSync, mkdirSync, rmSync } from "node:fs";
import { createRequire } from "node:module";
import { delimiter, join } from "node:path";
import { fileURLToPath } from "node:url";

const require = createRequire(import.meta.url);

const PACKAGE = fileURLToPath(new URL("..", import.meta.url));
const REPOSITORY = join(PACKAGE, "..", "..");

function fail(message) {
  console.error(`tenure: ${message}`);
  process.exit(1);
}

/** `@typescript/native` is TypeScript 7. ESLint and the tests need the API of `typescript` 6. */
function compileTypeScript() {
  let tsc;
  try {
    tsc = join(require.resolve("@typescript/native/package.json"), "../bin/tsc");
  } catch {
    fail(`the build needs TypeScript; run \`npm ci --include=dev\` in ${PACKAGE}`);
  }
  // The output of a deleted source file must not be packed.
  rmSync(join(PACKAGE, "dist"), { recursive: true, force: true });
  const done = spawnSync(process.execPath, [tsc, "--project", PACKAGE], { stdio: "inherit" });
  if (done.status !== 0) {
    fail("tsc has failed; see its errors above");
  }
}

/** npm adds other directories at each install, and cargo would repeat builds that read `PATH`. */
function restorePath() {
  const directories = process.env.PATH.split(delimiter);
  const isOfNpm = (directory) => /(node_modules.\.bin|node-gyp-bin)$/.test(directory);
  process.env.PATH = directories.filter((directory) => !isOfNpm(directory)).join(delimiter);
}

/** Returns the path of the shared library. */
function compileAddon(platform) {
  const chosen = process.env.TENURE_CARGO_ARGS?.match(/\S+/g) ?? ["--release"];
  const build = ["build", "--locked", "--package=tenure-node", ...chosen];
  const env = { ...process.env };
  if (platform.endsWith("-musl")) {
    // Rust links musl statically by default, and then builds no shared library.
    env.RUSTFLAGS = `${env.RUSTFLAGS ?? ""} -C target-feature=-crt-static`;
  }
  const done = spawnSync("cargo", [...build, "--message-format=json-render-diagnostics"], {
    cwd: process.env.TENURE_CARGO_WORKSPACE ?? REPOSITORY,
    env,
    encoding: "utf8",
    maxBuffer: Infinity,
    stdio: ["ignore", "pipe", "inherit"],
  });
  if (done.error) {
    fail(
      `cannot run cargo: ${done.error.message}. The build needs Rust and a C compiler. ` +
        "Install them, or install an archive that `npm pack` has built on another host.",
    );
  }
  if (done.status !== 0) {
    fail("cargo has failed to build the addon; see its errors above");
  }
  const lines = done.stdout.split("\n").filter((line) => line.startsWith("{"));
  const artifact = lines
    .map((line) => JSON.parse(line))
    .find((message) => message.filenames && message.target.name === "tenure_node");
  return artifact.filenames.find((file) => /\.(so|dylib|dll)$/.test(file));
}

function placeAddon(library, platform) {
  const addons = join(PACKAGE, "addons");
  // An addon of another version must not be packed.
  rmSync(addons, { recursive: true, force: true });
  mkdirSync(addons);
  copyFileSync(library, join(addons, `${platform}.node`));
}

/** npm leaves symbolic links out of an archive. */
function copyLicences() {
  for (const name of ["LICENSE-APACHE", "LICENSE-MIT"]) {
    copyFileSync(join(REPOSITORY, name), join(PACKAGE, name));
  }
}

restorePath();
compileTypeScript();
// The code that will look for the addon says what its name is.
const platform = require("../dist/addon.js").platform();
placeAddon(compileAddon(platform), platform);
copyLicences();
