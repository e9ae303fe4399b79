// Keyboard navigation of the page. The browser handles Tab and Enter by itself.

/** @param {KeyboardEvent} event */
export function onKey(event) {
  if (event.ctrlKey || event.metaKey || event.altKey || event.isComposing) {
    return;
  }
  if (press(event.key)) {
    event.preventDefault();
  }
}

/**
 * Returns whether the key had an effect.
 * @param {string} key
 */
function press(key) {
  const focused = document.activeElement;
  const filter = document.getElementById("filter");
  const row = focused?.closest("#locks tbody tr");
  switch (key) {
    case "/":
      return focused !== filter && focus(filter);
    case "ArrowDown":
      if (focused === filter || focused === document.body) {
        return focus(document.querySelector("#locks tbody")?.querySelector("a"));
      }
      return focus(row?.nextElementSibling?.querySelector("a"));
    case "ArrowUp":
      return Boolean(row) && focus(row?.previousElementSibling?.querySelector("a") ?? filter);
    case "Escape":
      // While the filter has the focus, leave Escape to the browser, which clears the text.
      return focused !== filter && closeDetail();
    default:
      return false;
  }
}

function closeDetail() {
  const close = document.getElementById("close");
  close?.click();
  return close !== null;
}

/** @param {HTMLElement | null | undefined} element */
function focus(element) {
  element?.focus();
  return Boolean(element);
}
