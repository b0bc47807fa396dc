/** Parses `doctor --skip`. */
import { InvalidArgumentError } from "commander";
import { CHECK_NAMES, type CheckName } from "../cluster/check-names.ts";

/** Gathers the comma-separated names of the checks that `doctor` is to skip. */
export function collectChecks(text: string, previous: readonly CheckName[] = []): CheckName[] {
  const names = text.split(",").map((name) => name.trim());
  const areAllKnown = names.every((name) => (CHECK_NAMES as readonly string[]).includes(name));
  if (!areAllKnown) throw new InvalidArgumentError(`The checks are ${CHECK_NAMES.join(", ")}.`);
  return [...previous, ...(names as CheckName[])];
}
