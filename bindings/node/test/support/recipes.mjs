// The recipes of the manual, as they are printed.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";

/** The function of this name in the guide or the reference. Its translation must have the same code. */
export function recipe(name) {
  const [english, chinese] = ["docs", "docs/zh-CN"].map((directory) => {
    const read = (page) =>
      readFileSync(new URL(`../../../../${directory}/${page}`, import.meta.url), "utf8");
    const text = read("node.md") + read("node-reference.md");
    return text.match(new RegExp(`^async function ${name}\\(.*?^}$`, "ms"))[0];
  });
  assert.equal(chinese, english);
  return new Function(`return ${english}`)();
}
