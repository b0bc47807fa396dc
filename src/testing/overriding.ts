/**
 * Returns a proxy that behaves like `target`, except that it has the properties of `overrides`. All
 * other methods run on `target` itself, and assignments reach `target` too.
 */
export function overriding<Target extends object>(
  target: Target,
  overrides: Partial<Target>,
): Target {
  return new Proxy(target, {
    get(_target, name) {
      if (Object.hasOwn(overrides, name)) return Reflect.get(overrides, name) as unknown;
      const value: unknown = Reflect.get(target, name, target);
      return typeof value === "function" ? (value.bind(target) as unknown) : value;
    },
  });
}
