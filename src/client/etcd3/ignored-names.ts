/**
 * Names that the client ignores, as `etcd3` does. Packages pass their own settings along with the
 * client's, so only a name that the program seems to rely on gets a warning, once in a process.
 */
import { closestWord } from "../../base/display/closest-word.ts";

const warned = new Set<string>();

/** @param what such as `the option "x"` */
export function warnOfIgnored(what: string, advice: string): void {
  const text = `walnut/etcd3 ignores ${what}; ${advice}`;
  if (warned.has(text)) return;
  warned.add(text);
  process.emitWarning(text);
}

/** Warns if an unknown name resembles a known one. @param kind such as `option` */
export function warnIfMisspelt(kind: string, name: string, known: Iterable<string>): void {
  const meant = closestWord(name, known);
  if (meant !== undefined) {
    warnOfIgnored(`the ${kind} ${JSON.stringify(name)}`, `did you mean "${meant}"?`);
  }
}
