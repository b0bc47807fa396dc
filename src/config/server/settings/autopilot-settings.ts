/** Converts `--autopilot` and the flags that begin with it to the options of autopilot. */
import type { AutopilotOptions } from "../../../host/options.ts";
import { rejectFlag } from "../../environment/argument-error.ts";
import type { FlagName } from "../flags.ts";
import { type GivenFlags, valuesOf } from "../given-flags.ts";

/** The flags that only autopilot's part `members` uses. */
const MEMBERS_PART_FLAGS: readonly FlagName[] = [
  "autopilot-leader-priority",
  "autopilot-members-file",
  "autopilot-root-password-file",
];

/** The flags that select a discovery, which finds the members only at the first start. */
const DISCOVERY_FLAGS: readonly FlagName[] = ["discovery", "discovery-srv", "discovery-endpoints"];

/**
 * Returns the options of autopilot, or undefined if it is disabled.
 *
 * @throws ArgumentError for flags that contradict each other
 */
export function autopilotOf(given: GivenFlags): AutopilotOptions | undefined {
  const { text, isSet, path } = valuesOf(given);
  const value = text("autopilot");
  // Undefined stands for all parts. Any other value is `false`, or parts that the parser has
  // checked.
  const parts = value === "true" ? undefined : (value.split(",") as AutopilotOptions["parts"]);

  const managesMembers = parts === undefined || parts.includes("members");
  if (!managesMembers) {
    const unusedFlag = MEMBERS_PART_FLAGS.find(isSet);
    if (unusedFlag !== undefined) {
      rejectFlag(
        `--${unusedFlag} needs --autopilot with the part members: add it, or remove this flag`,
      );
    }
    return value === "false" ? undefined : { parts };
  }

  const discoveryFlag = DISCOVERY_FLAGS.find(isSet);
  if (discoveryFlag !== undefined) {
    rejectFlag(
      `--${discoveryFlag} cannot be used with the part members of --autopilot, which must know all members at each start: ` +
        "list them in --initial-cluster or --autopilot-members-file, or use --autopilot=space,repair",
    );
  }
  if (isSet("autopilot-members-file") && isSet("initial-cluster")) {
    rejectFlag(
      "--autopilot-members-file and --initial-cluster both list the members: remove one of them",
    );
  }

  return {
    parts,
    leaderPriority: isSet("autopilot-leader-priority")
      ? Number(text("autopilot-leader-priority"))
      : undefined,
    membersFile: path("autopilot-members-file"),
    rootPasswordFile: path("autopilot-root-password-file"),
  };
}
