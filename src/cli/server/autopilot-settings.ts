/** Interprets the flags of autopilot. */
import { resolve } from "node:path";
import type { AutopilotOptions } from "../../host/options.js";
import { ArgumentError, type GivenFlags } from "./arguments.js";
import type { FlagName } from "./flags.js";

const OF_MEMBERS: readonly FlagName[] = [
  "autopilot-leader-priority",
  "autopilot-members-file",
  "autopilot-root-password-file",
];
const OF_DISCOVERY: readonly FlagName[] = ["discovery", "discovery-srv", "discovery-endpoints"];

/** Undefined without autopilot. @throws ArgumentError for flags that contradict each other */
export function autopilotOf(given: GivenFlags): AutopilotOptions | undefined {
  const isSet = (name: FlagName): boolean => (given.get(name) ?? "") !== "";
  const path = (name: FlagName): string | undefined => (isSet(name) ? resolve(given.get(name)!) : undefined);
  const value = given.get("autopilot") ?? "false";
  // The parser has checked the words.
  const parts = value === "true" ? undefined : (value.split(",") as AutopilotOptions["parts"]);
  if (parts?.includes("members") === false) {
    const needless = OF_MEMBERS.find(isSet);
    if (needless !== undefined)
      reject(`--${needless} needs --autopilot with the part members: add it, or remove this flag`);
    return value === "false" ? undefined : { parts };
  }
  const discovery = OF_DISCOVERY.find(isSet);
  if (discovery !== undefined) {
    reject(
      `--${discovery} cannot be used with the part members of --autopilot, which must know all members at each start: ` +
        "list them in --initial-cluster or --autopilot-members-file, or use --autopilot=space,repair",
    );
  }
  if (isSet("autopilot-members-file") && isSet("initial-cluster"))
    reject("--autopilot-members-file and --initial-cluster both list the members: remove one of them");
  return {
    parts,
    leaderPriority: isSet("autopilot-leader-priority") ? Number(given.get("autopilot-leader-priority")) : undefined,
    membersFile: path("autopilot-members-file"),
    rootPasswordFile: path("autopilot-root-password-file"),
  };
}

function reject(detail: string): never {
  throw new ArgumentError("FLAG_INVALID", detail);
}
