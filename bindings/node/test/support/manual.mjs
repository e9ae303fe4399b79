// The JavaScript snippets of the documents.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";

/** The code blocks of a page, whose path starts at the root of the repository. */
export function snippets(page) {
  const text = readFileSync(new URL(`../../../../${page}`, import.meta.url), "utf8");
  const found = Array.from(text.matchAll(/^```js\n(.*?)^```/gms), (match) => match[1]);
  assert.ok(found.length > 0, `${page} has no JavaScript`);
  return found;
}

/** Imports a snippet as a module, which can find packages only by their full URLs. */
export function load(snippet) {
  const resolve = (_, name) => `from ${JSON.stringify(import.meta.resolve(name))}`;
  const source = snippet.replaceAll(/from "(.*)"/g, resolve);
  return import(`data:text/javascript,${encodeURIComponent(source)}`);
}
