/** Checks names that the program passes as text. */

/** The value for a name. @throws TypeError that lists the names */
export function knownName<Values extends object>(
  values: Values,
  name: keyof Values,
  what: string,
): Values[keyof Values] {
  if (Object.hasOwn(values, name)) return values[name];
  throw new TypeError(
    `unknown ${what} "${String(name)}"; use one of ${Object.keys(values).join(", ")}`,
  );
}
