// Finds and creates elements, and updates a page by changing only what differs.

/**
 * Returns the element with this id, which the server renders into every page.
 * @param {string} id
 * @param {Document} page
 */
export function part(id, page = document) {
  const found = page.getElementById(id);
  if (!found) throw new Error(`the page has no element #${id}`);
  return found;
}

/**
 * Creates an element with a text.
 * @template {keyof HTMLElementTagNameMap} T
 * @param {T} name
 * @param {string} className
 * @param {string} text
 */
export function element(name, className, text) {
  return Object.assign(document.createElement(name), { className, textContent: text });
}

/** @param {Node} node */
function keyOf(node) {
  if (!(node instanceof Element)) return node.nodeName;
  return `${node.nodeName} ${node.getAttribute("data-key") ?? (node.id || node.classList[0])}`;
}

/**
 * Makes `shown` equal to `wanted`. Nodes that stay are not replaced, so they keep focus, scroll position, selection
 * and typed text. An element with `data-own` belongs to this script.
 * @param {Node} shown
 * @param {Node} wanted
 */
export function morph(shown, wanted) {
  if (!(shown instanceof Element && wanted instanceof Element)) {
    if (shown.nodeValue !== wanted.nodeValue) shown.nodeValue = wanted.nodeValue;
    return;
  }
  if (shown.hasAttribute("data-own") || shown.isEqualNode(wanted)) return;
  // What a field shows is the user's from the start.
  const isOurs = (/** @type {string} */ name) => !(shown.matches("input, option") && /^(value|checked|selected)$/.test(name));
  for (const name of shown.getAttributeNames().filter(isOurs)) {
    if (!wanted.hasAttribute(name)) shown.removeAttribute(name);
  }
  for (const { name, value } of wanted.attributes) {
    if (isOurs(name) && shown.getAttribute(name) !== value) shown.setAttribute(name, value);
  }

  const unused = Map.groupBy(shown.childNodes, keyOf);
  const pairs = [...wanted.childNodes].map((child) => ({ child, kept: unused.get(keyOf(child))?.shift() }));
  // Removed first, so that the others need not move.
  for (const gone of [...unused.values()].flat()) gone.remove();
  let next = shown.firstChild;
  for (const { child, kept } of pairs) {
    if (kept && kept === next) next = next.nextSibling;
    else shown.insertBefore(kept ?? child, next);
    if (kept) morph(kept, child);
  }
}
