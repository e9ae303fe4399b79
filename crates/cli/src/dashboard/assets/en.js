// The texts in English. TypeScript checks that each other language has all of them.

/** @import { Finding, Guarantee } from "./api.js" */

export const en = {
  language: "en",
  otherLanguage: "中文",
  light: "Light",
  dark: "Dark",
  views: { locks: "Locks", servers: "Servers" },
  units: { ms: "ms", s: "s", m: "m", h: "h", d: "d" },
  ago: (/** @type {string} */ time) => `${time} ago`,

  statuses: {
    starting: "Connecting…",
    live: "Live",
    down: "Server unavailable",
    gone: "Dashboard unreachable",
  },
  outages: {
    down: {
      title: "The server is unavailable",
      meaning:
        "The state of the locks is unknown: they may still be held. " +
        "Run “tenure doctor” to see what is wrong.",
    },
    gone: {
      title: "The dashboard does not answer",
      meaning:
        "This says nothing about the locks or their server. " +
        "Check that “tenure dashboard” still runs, and that you can reach it.",
    },
  },
  downFor: (/** @type {string} */ time) => `No sample for ${time}. `,
  retrying: "This page keeps trying.",

  filter: "Filter by key or holder",
  all: "All",
  columns: {
    key: "Key",
    kind: "Kind",
    state: "State",
    holder: "Holder",
    held: "Held for",
    ttl: "TTL left",
    waiting: "Waiters",
    longest_wait: "Longest wait",
  },
  /** @type {Record<string, string>} */
  kinds: {
    lock: "lock",
    readers: "readers",
    semaphore: "semaphore",
    foreign: "foreign",
    job: "job",
  },
  states: {
    waited: "Waited for",
    renewing: "Renewing",
    expiring: "Running out",
    no_expiry: "Never expires",
    undecided: "No renewal yet",
    cooling_down: "Cooling down",
    free: "Free",
  },
  stateMeanings: {
    renewing: "The holder is alive and renews its lease.",
    expiring: "No renewal came: the holder is dead, or does not renew. The lock ends with its TTL.",
    no_expiry: "The key has no TTL. If its holder is gone, it stays until somebody releases it.",
    undecided: "The lock is held. It is too early to tell whether its holder renews.",
    cooling_down: "The holder has finished. The lock stays until its minimum hold is over.",
    free: "Nobody holds the lock.",
  },
  foreignHolder: "another library",
  shares: (/** @type {number} */ count) => (count === 1 ? "1 share" : `${count} shares`),
  scanning: "The first search for locks is under way, so the table may be incomplete.",
  truncated: "There are more locks than the dashboard follows. Start it with a pattern.",
  noLocks:
    "There are no locks. To see those of other libraries, start the dashboard with a pattern.",
  noMatch: "No lock matches. ",
  showAll: "Show all",
  /** @type {(first: string, last: string, total: string) => string} */
  rows: (first, last, total) => `${first}–${last} of ${total}`,
  previous: "Previous",
  next: "Next",
  sampling: (/** @type {string} */ time) =>
    `Sampled every ${time}, so shorter holds may be missed.`,
  newKeys: (/** @type {string} */ time) => `A new key may take ${time} to appear.`,
  prefix: "Prefix: ",
  pattern: "Pattern: ",
  shortcuts: { "/": "filter", "↑ ↓": "move", Enter: "open", Esc: "close" },

  close: "Close",
  forgotten: "The dashboard does not see this lock now.",
  stateUnknown: "Its present state is unknown.",
  fence: "Fencing token",
  sharesTitle: "Shares",
  queue: "Queue",
  reader: "reader",
  /** @type {(permits: number, limit: number) => string} */
  permits: (permits, limit) => `${permits} of ${limit} permits`,
  left: (/** @type {string} */ time) => `${time} left`,
  more: (/** @type {string} */ count) => `and ${count} more`,
  lastRun: "Last run",
  runs: { started: "Started", succeeded: "Succeeded", failed: "Failed", unknown: "Unknown" },
  outcome: "Outcome",
  began: "Began",
  took: "Took",
  exitCode: "Exit code",
  attempt: "Attempt",
  ranBy: "Run by",
  timeline: "Timeline",
  now: "now",
  notSampled: "Unknown: no answer",
  waitingCount: (/** @type {string} */ count) => `${count} waiting:`,
  olderChanges: "Older changes are not kept. ",
  commandsTitle: "Commands",
  commands: {
    status: "See its state now",
    wait: "Wait until it is free",
    release: "Release it by force, only if the holder is gone",
  },
  commandsNeedServers: "Add --server, unless TENURE_SERVERS or your configuration names it.",
  copy: "Copy",
  copied: "Copied",
  selected: "Press Ctrl+C",

  examining: "Examining the servers…",
  notExamined: "The servers could not be examined: ",
  /** @type {(age: string, ttl: string) => string} */
  examined: (age, ttl) => `“tenure doctor” checked this ${age} ago, for a TTL of ${ttl}.`,
  verdicts: {
    sound: "Nothing was found that threatens the locks",
    incomplete: "Nothing was found, but not everything could be checked",
    threatened: "This setup has risks for locks",
    unavailable: "No locks can be acquired",
  },
  setup: "Setup",
  /** @type {Record<string, string>} */
  setups: {
    server: "one server",
    quorum: "a quorum of independent servers",
    cluster: "a cluster",
    sentinel: "a primary with sentinels",
    store: "the embedded store",
    memory: "the memory of one process",
  },
  exclusion: "Exclusion",
  numbers: "Fencing tokens",
  severities: { critical: "Critical", warning: "Warning", unknown: "Unknown" },
  remedy: "What to do: ",
  serverColumns: [
    "Server",
    "Grants locks",
    "Version",
    "Level",
    "Replicas",
    "Clock offset",
    "Memory",
    "Fence keys",
  ],
  yes: "Yes",
  no: "No",
  // The report is in English already.
  /** @type {(guarantee: Guarantee) => { exclusion: string, numbers: string }} */
  guarantee: (guarantee) => guarantee,
  /** @type {(finding: Finding) => { meaning: string, remedy: string }} */
  finding: (finding) => finding,
};
