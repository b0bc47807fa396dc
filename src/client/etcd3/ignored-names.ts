/**
 * Warns about options and request fields that have no effect in `walnut/etcd3`.
 *
 * npm `etcd3` ignores unknown names, and packages pass their own settings along with the client's.
 * So an unknown name cannot be an error here, and most unknown names deserve no warning either.
 * Only a name that the program seems to rely on gets a warning, once in each process.
 */
import { closestWord } from "../../base/display/closest-word.ts";

const emittedWarnings = new Set<string>();

/**
 * Emits a process warning that something is ignored, unless the same warning was emitted before.
 *
 * @param subject names what is ignored, such as `the option "x"`
 */
export function warnOfIgnored(subject: string, advice: string): void {
  const text = `walnut/etcd3 ignores ${subject}; ${advice}`;
  if (emittedWarnings.has(text)) return;
  emittedWarnings.add(text);
  process.emitWarning(text);
}

/**
 * Warns if an unknown name resembles a known name.
 *
 * @param kind says what the name is, such as "option"
 */
export function warnIfMisspelt(kind: string, name: string, knownNames: Iterable<string>): void {
  const similarName = closestWord(name, knownNames);
  if (similarName === undefined) return;
  warnOfIgnored(`the ${kind} ${JSON.stringify(name)}`, `did you mean "${similarName}"?`);
}
