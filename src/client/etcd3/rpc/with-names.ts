/**
 * Creates constants that work like the TypeScript enums of npm `etcd3`: `SortOrder.Ascend` is a
 * number, and `SortOrder[1]` is the name of that number.
 */

type WithNames<Values> = Values & { readonly [number: number]: string };

/**
 * Returns a copy of the constants that also maps each number to its name. The added properties are
 * not enumerable, so that `Object.keys` returns only the names.
 */
export function withNames<const Values extends Readonly<Record<string, number>>>(
  values: Values,
): Values {
  const constants: Record<string, number | string> = { ...values };
  for (const [name, number] of Object.entries(values)) {
    Object.defineProperty(constants, number, { value: name, enumerable: false });
  }
  return constants as WithNames<Values>;
}
