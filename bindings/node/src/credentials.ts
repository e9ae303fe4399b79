// Answers the engine's requests for credentials by calling the user's `credentials` function.

import { limit, onlyOptions, text } from "./arguments.js";
import { typeOf } from "./errors.js";
import type * as native from "./native.js";

/** A login at the servers. */
export interface Credentials {
  username?: string | undefined;
  password: string;
  /** For a token that expires: for how many milliseconds it stays valid. */
  lifetime?: number | undefined;
}

/** The time after which the engine gives up on a request for credentials. It asks again later. */
const PATIENCE_MS = 10_000;

/**
 * Returns a function that calls `provider` if the engine waits for credentials.
 * @internal
 */
export function answerer(client: native.Client, provider: () => unknown): () => void {
  // When the pending call of `provider` began. After `PATIENCE_MS` another call may begin, so that
  // a call that never settles does not block all later ones.
  let askedAt: number | undefined;
  return () => {
    const now = performance.now();
    const isAsking = askedAt !== undefined && now - askedAt < PATIENCE_MS;
    if (isAsking || !client.needsCredentials()) {
      return;
    }
    askedAt = now;
    void ask(provider).then((answer) => {
      askedAt = undefined;
      if (typeof answer === "string") {
        client.refuseCredentials(answer);
      } else {
        client.giveCredentials(answer.username ?? "", answer.password, answer.lifetime);
      }
    });
  };
}

/** Calls `provider`. Returns the credentials, or a text that says why there are none. */
async function ask(provider: () => unknown): Promise<Credentials | string> {
  let result: unknown;
  try {
    result = await provider();
  } catch (error) {
    // Report only the error's type, since its message may contain a secret.
    const kind = error instanceof Error ? error.name : typeOf(error);
    return `the function \`credentials\` threw ${kind}`;
  }
  try {
    if (typeOf(result) !== "Object") {
      throw new TypeError("result: it must be { username, password }, and may add a lifetime");
    }
    const given = onlyOptions(result, ["username", "password", "lifetime"]);
    return {
      username: text("username", given.username ?? ""),
      password: text("password", given.password),
      lifetime: limit("lifetime", given.lifetime),
    };
  } catch (error) {
    return `the function \`credentials\` returned a bad ${(error as Error).message}`;
  }
}
