// The route, which says what the user looks at. It is kept in the fragment of the URL, so that a
// view can be linked to, and the back button works.

/**
 * @typedef {object} Route
 * @property {"locks" | "jobs" | "servers"} view
 * @property {string} filter
 * @property {string} state
 * @property {string} sort
 * @property {string} order `asc` or `desc`
 * @property {string} page counted from 1
 * @property {string} lock the id of the lock whose detail is open
 */

/** The states by which each table can be filtered. */
export const STATES = /** @type {const} */ ({
  locks: [
    "unknown",
    "blocked",
    "overloaded",
    "changing_hands",
    "waited",
    "renewing",
    "expiring",
    "no_expiry",
    "undecided",
    "cooling_down",
    "free",
  ],
  jobs: ["failed_jobs", "missed_jobs", "vanished_jobs"],
});

/** The columns of each table. */
export const COLUMNS = /** @type {const} */ ({
  locks: ["key", "activity", "kind", "state", "holder", "held", "ttl", "waiting", "longest_wait"],
  jobs: ["key", "job", "missed", "last_run", "next_run", "schedule", "ran_by"],
});

/** The columns by which the dashboard can sort each table. */
export const SORTS = { locks: COLUMNS.locks, jobs: ["key", "job", "last_run", "next_run"] };

/** @type {Route} */
const HOME = {
  view: "locks",
  filter: "",
  state: "",
  sort: "activity",
  order: "asc",
  page: "1",
  lock: "",
};

/**
 * Reads the route from the URL. Users can edit the URL, so an invalid value is replaced by its
 * default.
 * @returns {Route}
 */
export function current() {
  const given = new URLSearchParams(location.hash.slice(1));
  /** @type {(name: keyof Route, valid: RegExp) => string} */
  const read = (name, valid) => given.get(name)?.match(valid)?.[0] ?? HOME[name];
  /** @type {(words: readonly string[]) => RegExp} */
  const oneOf = (words) => new RegExp(`^(${words.join("|")})$`);
  const view = /** @type {Route["view"]} */ (read("view", /^(jobs|servers)$/));
  return {
    view,
    filter: given.get("filter") ?? "",
    state: read("state", oneOf(STATES[tableOf(view)])),
    sort: read("sort", oneOf(SORTS[tableOf(view)])),
    order: read("order", /^desc$/),
    page: read("page", /^[1-9]\d{0,5}$/),
    lock: read("lock", /^([\da-f]{2})+$/),
  };
}

/**
 * Returns the table whose settings apply in a view. The view of servers has no table of its own,
 * and remembers the settings of the table of locks.
 * @param {Route["view"]} view
 */
export function tableOf(view) {
  return view === "jobs" ? "jobs" : "locks";
}

/**
 * Returns the link to `route` with these changes applied.
 * @param {Route} route
 * @param {Partial<Route>} changes
 */
export function link(route, changes) {
  const members = Object.entries({ ...route, ...changes });
  const changed = members.filter(
    ([name, value]) => value !== HOME[/** @type {keyof Route} */ (name)],
  );
  return `#${new URLSearchParams(changed)}`;
}
