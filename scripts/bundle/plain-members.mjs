// Turns the `#private` members of the server's classes into ordinary ones in the bundle. Below its highest tier, V8 looks a private field up at each
// store, and checks a brand at each call of a private method. The compiler has already enforced their privacy. Lines stay where they are.
import { parseAst } from "rolldown/parseAst";
import { edited, walk } from "./code-edits.mjs";

/**
 * `#name` becomes `$name`. In a derived class, the class's name follows, because its base may have a member of the same name.
 *
 * @param {string} code of one module
 * @returns {string}
 */
export function withPlainMembers(code) {
  /** By position. An inner class comes later, and takes over the names that it declares. */
  const edits = new Map();
  walk(parseAst(code), (node) => {
    if (node.type !== "ClassDeclaration" && node.type !== "ClassExpression") return;
    const members = node.body.body.filter(({ key }) => key?.type === "PrivateIdentifier");
    const names = new Set(members.map(({ key }) => key.name));
    const suffix = node.superClass === null ? "" : `$${node.id?.name ?? node.start}`;
    walk(node.body, ({ type, name, start, end }, parent) => {
      if (type !== "PrivateIdentifier" || !names.has(name)) return;
      if (parent.type === "BinaryExpression") throw new Error(`\`#${name} in\` cannot be made plain: use instanceof`);
      edits.set(start, { start, end, text: `$${name}${suffix}` });
    });
    // A field that is first undefined and then set is neither constant nor of one type for V8.
    const assigned = assignedFirst(node);
    for (const { type, key, value, start, end } of members)
      if (type === "PropertyDefinition" && value === null && assigned.has(key.name))
        edits.set(start, { start, end, text: "" });
  });
  return edited(code, [...edits.values()]);
}

/** The private fields that a constructor always assigns. */
function assignedFirst({ body }) {
  const statements = body.body.find(({ kind }) => kind === "constructor")?.value.body.body ?? [];
  const targets = statements.flatMap(({ expression }) => (expression?.operator === "=" ? [expression.left] : []));
  const own = targets.filter(
    ({ object, property }) => object?.type === "ThisExpression" && property.type === "PrivateIdentifier",
  );
  return new Set(own.map(({ property }) => property.name));
}
