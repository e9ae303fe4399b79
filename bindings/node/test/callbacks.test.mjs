// The two callbacks of a client, and the secrets that nothing may show.

import assert from "node:assert/strict";
import { test } from "node:test";
import { inspect } from "node:util";

import { run } from "./support/programs.mjs";
import { addressOf, connect, PASSWORD, server, uniqueKey, url } from "./support/servers.mjs";
import { rejection, until } from "./support/waits.mjs";

const SECRET = "hunter2 @/?#&%+,redis://é";

/** A client, and the events that it has reported so far. */
function observe(t, address, options) {
  const events = [];
  const client = connect(t, address, { onEvent: (event) => events.push(event), ...options });
  const about = (key) => events.filter((event) => event.fields.key === key);
  return { client, events, about };
}

/** Creates a user, who has `SECRET` as password and may lock the key of that name. */
async function createUser(t) {
  const name = uniqueKey();
  await server.acl("SETUSER", name, "on", `>${SECRET}`, `~*${name}*`, "~tenure:*", "&*", "+@all");
  t.after(() => t.after(() => server.acl("DELUSER", name)));
  return name;
}

const isConnected = async (user) => (await server.client("LIST")).includes(`user=${user}`);

const allTexts = (value) => inspect(value, { depth: null, showHidden: true, maxArrayLength: null });

test("onEvent gets its own client's events, from its level up", async (t) => {
  const [key, other] = [uniqueKey(), uniqueKey()];
  const verbose = observe(t, url, { eventLevel: "debug", class: "orders" });
  const quiet = observe(t, url);
  const fencingToken = await verbose.client.lock(key).run((guard) => guard.fencingToken);
  const guard = await quiet.client.lock(other).acquire();
  await server.del(other);

  // The loss arrives without a further call.
  await until(() => quiet.about(other).length > 0 && verbose.about(key).length === 2);
  const summary = (events) => events.map(({ level, name }) => `${level} ${name}`);
  assert.deepEqual(summary(verbose.about(key)), ["debug acquired", "debug released"]);
  assert.deepEqual(summary(quiet.about(other)), ["error lost"]);
  assert.deepEqual([verbose.about(other), quiet.about(key)], [[], []]);
  const [{ message, fields }] = verbose.about(key);
  assert.deepEqual([fields.fencing_token, fields.class], [fencingToken, "orders"]);
  assert.ok(message.includes(key));
  assert.equal(guard.validFor(), null);
});

test("close delivers the last events", async (t) => {
  const { client, about } = observe(t, "memory://", { eventLevel: "debug" });
  await client.lock("k").run(() => {});
  await client.close();
  assert.equal(about("k").at(-1).name, "released");
});

test("an onEvent that throws or rejects ends neither the process nor the events", async (t) => {
  async function program({ tenure, assert }) {
    for (const fail of [(error) => Promise.reject(error), assert.fail]) {
      const names = [];
      const onEvent = ({ name }) => {
        names.push(name);
        return fail(new RangeError("mine"));
      };
      const client = new tenure.Client("memory://", { onEvent, eventLevel: "debug" });
      await client.lock("k").run(() => {});
      await client.close();
      console.log(names.join());
    }
  }
  const lines = await run(t, program, {}, { flags: ["--no-warnings"] });
  assert.deepEqual(lines, ["acquired,released", "acquired,released"]);
});

test("a lease outlasts a rotation, and credentials that fail or hang", async (t) => {
  const username = await createUser(t);
  const hanging = Promise.withResolvers();
  let provider = async () => ({ username, password: SECRET });
  const { client, events } = observe(t, url, { credentials: () => provider() });
  await client.lock(username).run(async (guard) => {
    const providers = [
      () => ({ username, password: "new" }),
      () => Promise.reject(new RangeError(SECRET)),
      () => hanging.promise,
    ];
    for (provider of providers) {
      await server.acl("SETUSER", username, "resetpass", ">new");
      assert.ok(await server.client("KILL", "USER", username));
      await until(() => isConnected(username));
      await guard.extend(1_000);
    }
  });
  await client.close();
  assert.match(allTexts(events), /RangeError/);
  assert.doesNotMatch(allTexts(events), /hunter2/);
});

test("credentials with a lifetime in milliseconds are renewed", async (t) => {
  const username = await createUser(t);
  const credentials = t.mock.fn(() => ({ username, password: SECRET, lifetime: 200 }));
  const lock = connect(t, url, { credentials }).lock(username);
  await lock.run(() => until(() => credentials.mock.callCount() >= 3));
});

test("credentials without a username are those of the default user", async (t) => {
  const address = addressOf("password").replace(`:${PASSWORD}@`, "");
  const client = connect(t, address, { credentials: () => ({ password: PASSWORD }) });
  assert.equal((await client.ping())[0].trouble, null);
});

test("failing credentials are an outage, and show no secret", async (t) => {
  const providers = [
    () => JSON.parse(SECRET),
    () => Promise.reject(SECRET),
    () => SECRET,
    () => undefined,
    () => ({ password: [SECRET] }),
    () => ({ password: SECRET, lifetime: -1 }),
    () => ({ password: SECRET, lifetime: SECRET }),
  ];
  for (const credentials of providers) {
    const { client, events } = observe(t, url, { credentials, eventLevel: "debug" });
    const error = await rejection(client.ping());
    assert.equal(error.code, "unavailable", `${credentials}`);
    assert.match(error.message, /credentials/);
    await client.close();
    assert.doesNotMatch(allTexts([error, events]), /hunter2/);
  }
});

test("no object, message or event shows the password or the lock token", async (t) => {
  const key = uniqueKey();
  const { client, events } = observe(t, addressOf("password"), { eventLevel: "debug" });
  const lock = client.lock(key);
  const guard = await lock.acquire();
  const shown = [client, lock, guard, client.semaphore(key, 2), await lock.inspect()];
  const texts = [allTexts(shown), JSON.stringify(shown)];
  const errors = [await rejection(lock.acquire({ wait: 0 }))];
  await guard.release();
  errors.push(await rejection(guard.extend(1_000)));
  for (const token of [`${guard.token} `, `${guard.token}\ud800`, Buffer.from(guard.token)]) {
    errors.push(await rejection(lock.resume(token)));
  }
  const refused = connect(t, addressOf("password").replace(PASSWORD, "hunter2"));
  errors.push(await rejection(refused.ping()));
  await client.close();
  const text = [...texts, allTexts([errors, events])].join();
  for (const secret of [PASSWORD, "hunter2", guard.token.slice(0, 32)]) {
    assert.ok(!text.includes(secret), text);
  }
});
