/**
 * Checks the options that a program passes to the client. No compiler checks a program in
 * JavaScript, so a misspelt option would otherwise be ignored silently.
 */
import { describeValue } from "./etcd/values.ts";

/** The values of these options are checked, too. */
const TIMEOUT_OPTIONS = ["timeoutMs", "callTimeoutMs", "connectTimeoutMs"];

/**
 * Checks that all options have known names, and that each timeout is a number.
 *
 * @param functionName the function that takes the options, for the text of the error
 * @throws TypeError; for an unknown option, its text lists the known options
 */
export function checkOptions(
  options: object | undefined,
  knownNames: readonly string[],
  functionName: string,
): void {
  if (options === undefined) return;
  if (options === null || typeof options !== "object") {
    throw new TypeError(
      `${functionName}: options must be an object, found ${describeValue(options)}`,
    );
  }

  for (const name of Object.keys(options)) {
    if (!knownNames.includes(name)) {
      throw new TypeError(
        `${functionName}: unknown option "${name}"; the options are ${knownNames.join(", ")}`,
      );
    }
    if (TIMEOUT_OPTIONS.includes(name)) {
      checkTimeout(Reflect.get(options, name), name, functionName);
    }
  }
}

function checkTimeout(value: unknown, name: string, functionName: string): void {
  if (value === undefined || value === null) return;
  if (typeof value !== "number" || Number.isNaN(value)) {
    throw new TypeError(
      `${functionName}: ${name} must be a number of milliseconds, found ${describeValue(value)}`,
    );
  }
}
