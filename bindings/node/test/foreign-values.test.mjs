// The value of a key that tenure has not written may be a secret.

import assert from "node:assert/strict";
import { test } from "node:test";
import { inspect } from "node:util";

import { connect, server, uniqueKey, url } from "./support/servers.mjs";
import { rejection } from "./support/waits.mjs";

test("only an inspection shows a foreign value", async (t) => {
  const key = uniqueKey();
  await server.set(key, "S3CRET-session");
  const { promise: warning, resolve: onEvent } = Promise.withResolvers();
  const lock = connect(t, url, { onEvent, eventLevel: "warn" }).lock(key);

  const busy = await rejection(lock.acquire({ wait: 0 }));

  for (const shown of [inspect(busy), inspect(await warning)]) {
    assert.match(shown, /value of 14 bytes/);
    assert.doesNotMatch(shown, /S3CRET/);
  }
  assert.match((await lock.inspect()).holder, /S3CRET/);
});
