/** The reasons to wait that members with and without data have in common. */
import { askFor, type Wait } from "../journal.js";
import { namesOf, type Answer, type Place } from "../survey.js";
import type { WantedList } from "../wanted-list.js";

/** Who asks. */
export interface Self extends Place {
  /** `Report.process`. */
  readonly process: bigint;
}

/** Whether the members part of autopilot answered. */
export function managesMembers({ report }: Answer): boolean {
  return report?.parts.includes("members") === true;
}

/** Set when the URL of this member leads to another process. */
export function duplicateWait(self: Self, answers: readonly Answer[]): Wait | undefined {
  const own = answers.find(({ name }) => name === self.name);
  if (own === undefined || (own.report ?? own.cluster) === undefined || own.report?.process === self.process)
    return undefined;
  return askFor(
    "duplicate",
    `another process answers at ${own.peerUrls.join(",")}, the URL of ${self.name}. Stop one of the two, or give this one its own name and URL`,
  );
}

/** Set when one of these members has another list. */
export function listsWait(list: WantedList, answers: readonly Answer[]): Wait | undefined {
  const other = answers.find((answer) => managesMembers(answer) && answer.report!.list !== list.text);
  if (other === undefined) return undefined;
  return askFor(
    "lists-differ",
    `the lists of members differ: this member has ${list.text}, and ${namesOf([other])} has ${other.report!.list}. ` +
      "No member is added or removed until they are the same",
  );
}

/** @param lost members that are known to have no data */
export function quorumWait(lost: readonly Place[]): Wait {
  return askFor(
    "no-quorum",
    `the cluster has no leader${lost.length === 0 ? "" : `, and there is no data at ${namesOf(lost)}`}. ` +
      "Start the members that are down, on their own disks. If a majority is gone for good, `walnut doctor --endpoints` with the " +
      "client URLs prints the command that continues from the best survivor",
  );
}

export function twoClustersWait(answers: readonly Answer[]): Wait {
  return askFor(
    "two-clusters",
    `the list leads to different clusters (${namesOf(answers)}). Correct the list, or stop the members of the wrong cluster and move their data away`,
  );
}
