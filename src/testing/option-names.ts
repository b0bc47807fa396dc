/** Rejects unknown names of options, so that a misspelt option does not make a test pass by mistake. */
import { closestWord } from "../base/display/closest-word.ts";

/**
 * Returns the error message for an unknown option. It suggests a similar name, or else lists all
 * names.
 *
 * @param context begins the message, and names the function that was called
 */
export function unknownOptionMessage(
  context: string,
  name: string,
  knownNames: readonly string[],
): string {
  const suggestion = closestWord(name, knownNames);
  const advice =
    suggestion === undefined
      ? `the options are ${knownNames.join(", ")}`
      : `did you mean "${suggestion}"?`;
  return `${context}: unknown option "${name}"; ${advice}`;
}

/** @throws TypeError if `options` has a property that is not in `knownNames` */
export function rejectUnknownOptions(
  context: string,
  options: object,
  knownNames: readonly string[],
): void {
  const unknownName = Object.keys(options).find((name) => !knownNames.includes(name));
  if (unknownName === undefined) return;
  throw new TypeError(unknownOptionMessage(context, unknownName, knownNames));
}
