/**
 * Helpers for options objects. An option that is `undefined` counts as left out, so that a program
 * can pass on a value that it may not have.
 */

/** Like `Partial`, but it also accepts `undefined` under `exactOptionalPropertyTypes`. */
export type Optional<Options> = { [Name in keyof Options]?: Options[Name] | undefined };

/** Like `Required`, but it also removes `undefined`. */
export type Complete<Options> = { [Name in keyof Options]-?: Exclude<Options[Name], undefined> };

/**
 * Returns the options that have a value. Spread the result over the defaults, because an
 * `undefined` option would replace its default.
 */
export function withoutUndefined<Options extends object>(
  options: Options | undefined,
): Partial<Complete<Options>> {
  const entries = Object.entries(options ?? {}).filter(([, value]) => value !== undefined);
  return Object.fromEntries(entries) as Partial<Complete<Options>>;
}
