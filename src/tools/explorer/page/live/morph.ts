/**
 * Updates the web page of `walnut open` in place. A live view, which polls a running cluster,
 * builds all its elements anew for each response. Replacing the old elements would lose the focus,
 * the selection of text and every unfolded `details`. So `morph` changes the old elements until
 * they equal the new elements.
 *
 * - An old child is matched with a new child that has the same tag and the same `data-id`. Several
 *   such children are matched in their order.
 * - A matched element stays on the page with its own listeners. The new element's listeners are
 *   lost.
 * - If the new element has the attribute `data-unchanged`, the old element is left as it is.
 */

/** Makes the children of `parent` equal to `newChildren`, which are used up in the process. */
export function morph(parent: Node, newChildren: readonly Node[]): void {
  // 1. Update each old child that has a match. A new child without a match is used as it is.
  const unmatchedChildren = groupByMatchKey(parent.childNodes);
  const children = newChildren.map((newChild) => {
    const oldChild = unmatchedChildren.get(matchKeyOf(newChild))?.shift();
    if (oldChild === undefined) return newChild;
    updateNode(oldChild, newChild);
    return oldChild;
  });

  // 2. Remove the other old children first, so that the children that stay need not move. Moving an
  //    element takes the focus from it.
  for (const child of [...unmatchedChildren.values()].flat()) child.remove();

  // 3. Insert or move only the children that are not in their position yet.
  let childAtPosition = parent.firstChild;
  for (const child of children) {
    if (child === childAtPosition) childAtPosition = childAtPosition.nextSibling;
    else parent.insertBefore(child, childAtPosition);
  }
}

function groupByMatchKey(nodes: Iterable<ChildNode>): Map<string, ChildNode[]> {
  const groups = new Map<string, ChildNode[]>();
  for (const node of nodes) {
    const key = matchKeyOf(node);
    const group = groups.get(key);
    if (group === undefined) groups.set(key, [node]);
    else group.push(node);
  }
  return groups;
}

function matchKeyOf(node: Node): string {
  const id = node instanceof HTMLElement ? node.dataset["id"] : undefined;
  return `${node.nodeName} ${id ?? ""}`;
}

function updateNode(oldNode: Node, newNode: Node): void {
  if (oldNode.isEqualNode(newNode)) return;

  if (oldNode instanceof Element && newNode instanceof Element) {
    if (newNode.hasAttribute("data-unchanged")) return;
    updateAttributes(oldNode, newNode);
    morph(oldNode, [...newNode.childNodes]);
  } else {
    oldNode.nodeValue = newNode.nodeValue;
  }
}

function updateAttributes(oldElement: Element, newElement: Element): void {
  const names = new Set([...oldElement.getAttributeNames(), ...newElement.getAttributeNames()]);
  // The user decides whether a `details` is unfolded.
  names.delete("open");

  for (const name of names) {
    const value = newElement.getAttribute(name);
    if (value === oldElement.getAttribute(name)) continue;

    if (name === "style" && oldElement instanceof HTMLElement) {
      // The content security policy forbids setting this attribute, but allows the property.
      oldElement.style.cssText = value ?? "";
    } else if (value === null) {
      oldElement.removeAttribute(name);
    } else {
      oldElement.setAttribute(name, value);
    }
  }
}
