// What the user looks at. It is kept in the fragment of the URL, so that one can send a link to
// it, and go back.

/**
 * @typedef {object} Route
 * @property {"locks" | "servers"} view
 * @property {string} filter
 * @property {string} state
 * @property {string} sort
 * @property {string} order `asc` or `desc`
 * @property {string} page counted from 1
 * @property {string} lock the id of the lock whose detail is open
 */

/** The states that the table can be narrowed to. */
export const STATES = /** @type {const} */ ([
  "waited",
  "renewing",
  "expiring",
  "no_expiry",
  "undecided",
  "cooling_down",
  "free",
]);

/** The columns of the table. */
export const COLUMNS = /** @type {const} */ ([
  "key",
  "kind",
  "state",
  "holder",
  "held",
  "ttl",
  "waiting",
  "longest_wait",
]);

/** @type {Route} */
const HOME = {
  view: "locks",
  filter: "",
  state: "",
  sort: "key",
  order: "asc",
  page: "1",
  lock: "",
};

/**
 * The route in the URL. Anybody can type one, so what is not valid counts as absent.
 * @returns {Route}
 */
export function current() {
  const given = new URLSearchParams(location.hash.slice(1));
  /** @type {(name: keyof Route, valid: RegExp) => string} */
  const read = (name, valid) => given.get(name)?.match(valid)?.[0] ?? HOME[name];
  /** @type {(words: readonly string[]) => RegExp} */
  const oneOf = (words) => new RegExp(`^(${words.join("|")})$`);
  return {
    view: given.get("view") === "servers" ? "servers" : "locks",
    filter: given.get("filter") ?? "",
    state: read("state", oneOf(STATES)),
    sort: read("sort", oneOf(COLUMNS)),
    order: read("order", /^desc$/),
    page: read("page", /^[1-9]\d{0,5}$/),
    lock: read("lock", /^([\da-f]{2})+$/),
  };
}

/**
 * The link to a route that differs from another.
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
