// What the steps that rewrite the bundle share: they find places in its syntax tree, and replace them without moving a line.

/** Calls `visit(node, parent)` for a node of a syntax tree and for all below it. */
export function walk(node, visit, parent) {
  const isNode = typeof node.type === "string";
  if (isNode) visit(node, parent);
  for (const child of Object.values(node))
    if (typeof child === "object" && child !== null) walk(child, visit, isNode ? node : parent);
}

/** Replaces ranges that do not overlap, and keeps their line breaks. */
export function edited(code, edits) {
  let result = "";
  let at = 0;
  for (const { start, end, text } of edits.toSorted((a, b) => a.start - b.start)) {
    result += code.slice(at, start) + text + code.slice(start, end).replace(/[^\n]/g, "");
    at = end;
  }
  return result + code.slice(at);
}
