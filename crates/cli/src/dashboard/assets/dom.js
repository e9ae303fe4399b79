// Builds elements, and brings the page up to date with them. A string always becomes a text node,
// so keys and labels are never parsed as markup.

/** @typedef {Node | string | null | false} Child `null` and `false` are left out. */
/** @typedef {Record<string, string | number | boolean | null>} Attributes */

/**
 * An HTML element. An attribute that is `null` or `false` is left out.
 * @param {string} tag
 * @param {Attributes} attributes
 * @param {Child[]} children
 */
export function html(tag, attributes, ...children) {
  return filled(document.createElement(tag), attributes, children);
}

/**
 * An SVG element. An attribute that is `null` or `false` is left out.
 * @param {string} tag
 * @param {Attributes} attributes
 * @param {Child[]} children
 */
export function svg(tag, attributes, ...children) {
  return filled(document.createElementNS("http://www.w3.org/2000/svg", tag), attributes, children);
}

/**
 * A list of terms and their values, without the terms that have none.
 * @param {[string, Child][]} pairs
 */
export function facts(pairs) {
  const known = pairs.filter(([, value]) => value !== null && value !== false);
  const items = known.map(([term, value]) =>
    html("div", {}, html("dt", {}, term), html("dd", {}, value)),
  );
  return html("dl", {}, ...items);
}

/**
 * Makes `shown` equal to `wanted`, and keeps the nodes that it can: a replaced node would lose
 * the focus, the selection of text, and a click that is under way.
 * @param {Element} shown
 * @param {Element} wanted
 */
export function update(shown, wanted) {
  for (const name of shown.getAttributeNames()) {
    if (!wanted.hasAttribute(name)) {
      shown.removeAttribute(name);
    }
  }
  for (const { name, value } of wanted.attributes) {
    if (shown.getAttribute(name) !== value) {
      shown.setAttribute(name, value);
    }
  }
  const old = byIdentity(shown);
  const fresh = byIdentity(wanted);
  for (const [identity, node] of old) {
    if (!fresh.has(identity)) {
      node.remove();
    }
  }
  let next = shown.firstChild;
  for (const [identity, node] of fresh) {
    const kept = old.get(identity) ?? node;
    if (kept === next) {
      next = kept.nextSibling;
    } else {
      shown.insertBefore(kept, next);
    }
    if (kept.isEqualNode(node)) {
      continue;
    }
    if (kept instanceof Element && node instanceof Element) {
      update(kept, node);
    } else {
      kept.textContent = node.textContent;
    }
  }
}

/**
 * Maps an identity to each child node, in document order. The identity consists of the tag, the
 * `id`, and the position among the siblings that share both.
 * @param {Element} parent
 */
function byIdentity(parent) {
  /** @type {Map<string, ChildNode>} */
  const children = new Map();
  /** @type {Map<string, number>} */
  const counts = new Map();
  for (const node of parent.childNodes) {
    const name = node instanceof Element ? `${node.nodeName}#${node.id}` : node.nodeName;
    const count = counts.get(name) ?? 0;
    counts.set(name, count + 1);
    children.set(`${name} ${count}`, node);
  }
  return children;
}

/**
 * @param {Element} element
 * @param {Attributes} attributes
 * @param {Child[]} children
 */
function filled(element, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) {
    if (value !== null && value !== false) {
      element.setAttribute(name, value === true ? "" : String(value));
    }
  }
  element.append(...children.filter((child) => child !== null && child !== false));
  return element;
}
