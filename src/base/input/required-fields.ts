/**
 * Checks the objects that a program passes to Walnut's libraries. A program without types can leave
 * a field out, and would otherwise get a TypeError from deep inside, often much later.
 */

/**
 * Checks that an object has all the named fields.
 *
 * @param description Names the function and its argument, such as `openBolt: the platform`.
 * @throws TypeError that names each missing field.
 */
export function requireFields<Given extends object>(
  description: string,
  given: Given | null | undefined,
  names: readonly (keyof Given & string)[],
): void {
  const missingNames = names.filter((name) => given?.[name] === undefined);
  if (missingNames.length > 0) {
    throw new TypeError(`${description} must have ${missingNames.join(", ")}`);
  }
}
