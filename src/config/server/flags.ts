/**
 * Looks up the server's flags in `flag-table.ts`, by their names or by their variables.
 *
 * The command line of any etcd should start a Walnut member. So even a flag that has no effect here
 * is accepted with every value that etcd accepts. If the value asks for something, the log warns
 * that it has no effect, and says what to use instead.
 */
import { parseDuration } from "../../base/go/go-values.ts";
import type { FlagDescription } from "./flag-description.ts";
import { SERVER_FLAGS } from "./flag-table.ts";

/** The name of a flag, without its dashes. */
export type FlagName = keyof typeof SERVER_FLAGS;

/** The names of all flags, in the order of the table. */
export const FLAG_NAMES = Object.keys(SERVER_FLAGS) as readonly FlagName[];

/** Returns the flag's row of the table. */
export function flagDescription(name: FlagName): FlagDescription {
  return SERVER_FLAGS[name];
}

/** Whether the server has a flag of this name. */
export function isFlagName(name: string): name is FlagName {
  return Object.hasOwn(SERVER_FLAGS, name);
}

/** Returns the variables that set a flag. The documented variable comes first. */
export function variablesOf(name: FlagName): string[] {
  const prefixes = flagDescription(name).hasOwnVariable === true ? ["WALNUT", "ETCD"] : ["ETCD"];
  return prefixes.map((prefix) => `${prefix}_${name.toUpperCase().replaceAll("-", "_")}`);
}

/** Returns the documented variable that sets a flag. */
export function variableOf(name: FlagName): string {
  return variablesOf(name)[0]!;
}

/** Returns the flag that a variable sets, or undefined if it sets none. */
export function flagOfVariable(variable: string): FlagName | undefined {
  const withoutPrefix = variable.slice(variable.indexOf("_") + 1);
  const name = withoutPrefix.toLowerCase().replaceAll("_", "-");
  return isFlagName(name) && variablesOf(name).includes(variable) ? name : undefined;
}

/**
 * Returns why a canonical value is ignored, or undefined if there is nothing to warn of. A default
 * value asks for nothing, so it has no reason, unless the flag is of the kind `ignored`.
 */
export function ignoredReason(
  name: FlagName,
  value: string,
  defaultValue = flagDescription(name).default,
): string | undefined {
  const { kind, noEffect } = flagDescription(name);
  if (kind === "ignored") return noEffect;
  return isDefault(name, value, defaultValue) ? undefined : noEffect;
}

/** Whether a canonical value is the flag's default. Durations are compared by their length. */
export function isDefault(
  name: FlagName,
  value: string,
  defaultValue = flagDescription(name).default,
): boolean {
  if (value === defaultValue) return true;
  const isDuration = flagDescription(name).kind === "duration";
  return isDuration && parseDuration(value) === parseDuration(defaultValue);
}
