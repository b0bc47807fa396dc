/**
 * Converts a name that a program passes to `walnut/etcd3` as text, such as a sort order, into its
 * value.
 */

/**
 * Returns the value that a table has for a name.
 *
 * @param kind says what the name is, such as "sort order", for the text of the error
 * @throws TypeError for an unknown name. Its text lists the known names.
 */
export function mustLookUp<Table extends object>(
  table: Table,
  name: keyof Table,
  kind: string,
): Table[keyof Table] {
  if (Object.hasOwn(table, name)) return table[name];
  const knownNames = Object.keys(table).join(", ");
  throw new TypeError(`unknown ${kind} "${String(name)}"; use one of ${knownNames}`);
}
