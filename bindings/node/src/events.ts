// Passes a client's log events to `onEvent`. Until then, the engine keeps them in a bounded buffer.

import { inspect } from "node:util";

import { text } from "./arguments.js";
import { invalid } from "./errors.js";
import type * as native from "./native.js";

export type EventLevel = "debug" | "info" | "warn" | "error";

/** A log event of a client, as `onEvent` receives it. */
export interface ClientEvent {
  level: EventLevel;
  /** What has happened, such as `lost`. */
  name: string;
  /** The name and all fields, in one line. */
  message: string;
  /** The event's details, such as `key`, `reason` and `fencing_token`. */
  fields: Record<string, string | number>;
}

/** The levels in ascending order. The addon numbers them 10, 20, 30 and 40. */
const LEVELS: readonly EventLevel[] = ["debug", "info", "warn", "error"];

/** @internal */
export function levelNumber(level: unknown = "info"): number {
  const index = LEVELS.indexOf(text("eventLevel", level) as EventLevel);
  if (index < 0) {
    throw invalid("eventLevel", `it must be one of ${LEVELS.join(", ")}`);
  }
  return (index + 1) * 10;
}

/** @internal */
export function passEvents(client: native.Client, onEvent: (event: ClientEvent) => unknown): void {
  for (const taken of client.takeEvents()) {
    const { event: name, ...fields } = taken.fields;
    const level = LEVELS[taken.level / 10 - 1] ?? "error";
    void pass({ level, name: String(name), message: taken.text, fields }, onEvent);
  }
}

/**
 * The process warnings of a client without `onEvent`, by the name of their event. Without them, a wait
 * would hang, or a job would stop running, in silence.
 */
const WARNINGS = new Map([
  [
    "held by another client, without a TTL",
    {
      code: "TENURE_KEY_WITHOUT_TTL",
      text: (key: string) =>
        `the key "${key}" has no TTL, so callers wait until somebody deletes it; ` +
        "if it holds your data, give the lock a key of its own",
    },
  ],
  [
    "the job last ran in the future, so the server's clock was set back",
    {
      code: "TENURE_CLOCK_SET_BACK",
      text: (key: string) =>
        `the job "${key}" last ran in the future, so the server's clock was set back; ` +
        "the job is skipped until the clock has passed that run",
    },
  ],
]);

/**
 * The codes of the warnings that are emitted every time, by the name of their event. They say why
 * new locks are refused, or why a job's loop got no run. The engine limits their rate.
 */
const REPEATED_WARNINGS = new Map([
  ["new locks are refused", "TENURE_SERVER_EVICTS"],
  ["a scheduled time had no run: the job's lock was held, or not confirmed", "TENURE_JOB_MISSED"],
  ["a scheduled time passed without a run on this instance", "TENURE_JOB_MISSED"],
  ["the job's last attempt did not finish, and no retry is left", "TENURE_JOB_UNFINISHED"],
]);

/**
 * Returns the default `onEvent`, which emits each of the `WARNINGS` once, and all
 * `REPEATED_WARNINGS`.
 * @internal
 */
export function defaultOnEvent(): (event: ClientEvent) => void {
  const unused = new Map(WARNINGS);
  return ({ name, message, fields }) => {
    const code = REPEATED_WARNINGS.get(name);
    if (code) {
      process.emitWarning(message, { code });
    }
    const warning = unused.get(name);
    if (warning) {
      unused.delete(name);
      process.emitWarning(warning.text(String(fields.key)), { code: warning.code });
    }
  };
}

/**
 * Calls `onEvent`, and turns its failure into a warning: a faulty logger must neither end the
 * process nor fail `close`.
 */
async function pass(event: ClientEvent, onEvent: (event: ClientEvent) => unknown): Promise<void> {
  try {
    await onEvent(event);
  } catch (error) {
    process.emitWarning("the function `onEvent` has failed", {
      code: "TENURE_ON_EVENT_FAILED",
      detail: inspect(error),
    });
  }
}
