/**
 * Resolves the settings that have two names.
 *
 * etcd 3.6 has dropped the prefix `experimental-` from some flags, and has replaced other flags by
 * feature gates. Walnut accepts either name of a setting, whichever version it acts as. It rejects
 * both names together, with etcd's error texts.
 */
import { invariant } from "../../../base/errors.ts";
import { parseDuration } from "../../../base/go/go-values.ts";
import { rejectFlag } from "../../environment/argument-error.ts";
import { parseGates, type ResolvedGates, resolveGates } from "../feature-gates.ts";
import { flagDescription, type FlagName } from "../flags.ts";
import type { GivenFlags } from "../given-flags.ts";

/**
 * etcd has special rules for this flag and its former name. A value of 0 counts as not set, and the
 * error for both names has a different text.
 */
const SLOW_CALL_FLAG: FlagName = "warning-unary-request-duration";

/**
 * Returns the flags with each former name replaced by the current name.
 *
 * @throws ArgumentError if both names of a flag are set
 */
export function withCurrentNames(given: GivenFlags): GivenFlags {
  const renamedFlags = new Map<FlagName, string>();
  for (const [name, value] of given) {
    const currentName = currentNameOf(name);
    if (currentName === SLOW_CALL_FLAG && parseDuration(value) === 0) continue;
    if (renamedFlags.has(currentName)) rejectFlag(describeNameConflict(currentName));
    renamedFlags.set(currentName, value);
  }
  return renamedFlags;
}

/**
 * Returns the name under which the user has set a flag, so that a message can repeat it. Returns
 * the current name if the flag is not set.
 */
export function nameAsGiven(given: GivenFlags, currentName: FlagName): FlagName {
  return [...given.keys()].find((name) => currentNameOf(name) === currentName) ?? currentName;
}

/**
 * Decides whether each gate is enabled, by `--feature-gates` or by the flag that the gate replaces.
 *
 * @throws ArgumentError for settings that contradict each other
 */
export function featureGatesOf(given: GivenFlags): ResolvedGates {
  const parsed = parseGates(given.get("feature-gates") ?? "");
  invariant(parsed.kind === "valid", "the values of given flags are checked");
  const listedGates = parsed.gates;

  const givenGates = new Map(listedGates);
  for (const [name, value] of given) {
    const { gate } = flagDescription(name);
    if (gate === undefined) continue;
    if (listedGates.has(gate)) {
      const successor = `--feature-gates=${gate}=${listedGates.get(gate)!}`;
      rejectFlag(
        `cannot specify both flags: --${name}=${value} and ${successor} at the same time, please just use ${successor}`,
      );
    }
    givenGates.set(gate, value === "true");
  }

  const gates = resolveGates(givenGates);
  const lacksCheckpoint = gates.LeaseCheckpointPersist && !gates.LeaseCheckpoint;
  // Without `--feature-gates`, the member reports this error, with the names of the former flags.
  if (lacksCheckpoint && listedGates.size > 0) {
    rejectFlag(
      "enabling feature gate LeaseCheckpointPersist requires enabling feature gate LeaseCheckpoint",
    );
  }
  return gates;
}

function currentNameOf(name: FlagName): FlagName {
  return (flagDescription(name).renamedTo as FlagName | undefined) ?? name;
}

function describeNameConflict(name: FlagName): string {
  return name === SLOW_CALL_FLAG
    ? `both --experimental-${name} and --${name} flags are set. Use only --${name}`
    : `cannot set --experimental-${name} and --${name} at the same time, please use --${name} only`;
}
