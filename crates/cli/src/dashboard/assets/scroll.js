// Scrolls the table to what the user has asked for. On a wide screen the table scrolls by itself,
// and on a narrow one with the page.

/** @import { Route } from "./route.js" */

/** The parts of a route that choose the rows, or their order. */
const SELECTION = /** @type {const} */ (["view", "filter", "state", "sort", "order", "page"]);

/**
 * Shows the top of the table if the new route has other rows than the old one.
 * @param {Route} before
 * @param {Route} route
 */
export function scrollToTop(before, route) {
  const table = document.getElementById("locks");
  if (table === null || SELECTION.every((name) => route[name] === before[name])) {
    return;
  }
  table.scrollTo(0, 0);
  if (table.getBoundingClientRect().top < 0) {
    table.scrollIntoView();
  }
}

/**
 * Shows the row of the open lock, and returns whether the table has that row. A table that scrolls
 * with the page stays as it is, since the lock's details would leave the screen.
 */
export function scrollToOpenRow() {
  const table = document.getElementById("locks");
  const row = table?.querySelector("tr[aria-current]");
  if (!table || !row) {
    return false;
  }
  if (table.scrollHeight > table.clientHeight) {
    row.scrollIntoView({ block: "nearest" });
  }
  return true;
}
