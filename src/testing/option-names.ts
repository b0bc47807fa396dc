/** Misspelt names of options. */
import process from "node:process";
import { closestWord } from "../base/display/closest-word.js";

/** The text for an unknown option, with the nearest one that exists. */
export function unknownOption(where: string, name: string, known: readonly string[]): string {
  const meant = closestWord(name, known);
  const advice = meant === undefined ? `the options are ${known.join(", ")}` : `did you mean "${meant}"?`;
  return `${where}: unknown option "${name}"; ${advice}`;
}

/** A warning and no error, because earlier releases have ignored these names, and tests that pass them must keep running. */
export function warnOfUnknown(where: string, options: object, known: readonly string[]): void {
  for (const name of Object.keys(options)) {
    if (!known.includes(name)) process.emitWarning(unknownOption(where, name, known));
  }
}
