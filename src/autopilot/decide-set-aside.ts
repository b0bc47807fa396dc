/**
 * Autopilot's decision for a member that cannot start with its files: whether it renames them
 * (`set-aside.ts`), and continues as an empty member. `set-aside-when-safe.ts` does the I/O.
 *
 * Even removed, outdated or damaged files may be the best that is left. So they stay until the
 * other members prove that they do not need them. The first row that applies decides:
 *
 * | Situation                                             | Decision             |
 * | ----------------------------------------------------- | -------------------- |
 * | A cluster with a quorum lacks entries of this member. | wait: `forked`       |
 * | It was removed, and such a cluster is empty by now.   | start with the files |
 * | Files were moved aside three times within an hour.    | wait: `repeats`      |
 * | A member with the part `members` confirms a quorum.   | set the files aside  |
 * | No member confirms a quorum.                          | wait: `no-quorum`    |
 */
import { shellPath } from "../base/display/shell-word.ts";
import { isContained, relate } from "../backup/service/histories.ts";
import { UNKNOWN_ID } from "./history/own-history.ts";
import { ownSide } from "./history/sides.ts";
import { waitForPerson, waitFor, type Wait } from "./journal.ts";
import { managesMembers, otherSideWait } from "./members/waits.ts";
import { forceChoice, offer, setAsideChoice, type Offerer } from "./orders/choices.ts";
import { REPEAT_WINDOW_MS } from "./recent-events.ts";
import { DIRECTORIES_KEPT, type AsideCause, type DirectoryAside } from "./set-aside.ts";
import { isEmpty, maybeHistoryOf, runningOf, type SurveyResponse } from "./survey.ts";

const CAUSE_BY_ERROR_CODE: Readonly<Record<string, AsideCause>> = {
  MEMBER_REMOVED: "removed",
  RAFT_LOG_LOST: "outdated",
  AUTOPILOT_OUTDATED: "outdated",
  AUTOPILOT_UNUSED: "unused",
};

/**
 * Returns why the files are unusable after a run that ended with this error code; undefined if they
 * stay.
 *
 * If the member is not on its own list of members (`wanted-list.ts`), nobody wants it back in the
 * cluster. So it keeps its data and exits. But if its log has no entries (`unused`), it has no data
 * to keep, and waits as an empty member until it is listed.
 */
export function asideCauseOf(code: string, isListed: boolean): AsideCause | undefined {
  const cause = CAUSE_BY_ERROR_CODE[code];
  return isListed || cause === "unused" ? cause : undefined;
}

/** What a member with unusable files knows in one round. */
export interface SetAsideFacts extends Offerer {
  readonly cause: AsideCause;
  /** What is wrong with the files, as a clause. */
  readonly finding: string;
  /** Undefined if the files do not show the cluster ID. */
  readonly clusterId?: bigint | undefined;
  /**
   * The responses of the other members, which were asked to confirm their quorum
   * (`Question.confirm`). This member was not running, so such a quorum does not include it.
   */
  readonly responses: readonly SurveyResponse[];
  /** The directories that were moved aside earlier. */
  readonly before: readonly DirectoryAside[];
  readonly wallNow: number;
  /** How long the member has been asking the others. */
  readonly waitedMs: number;
  /** Time after which a missing quorum is no longer attributed to an election. */
  readonly quorumTimeoutMs: number;
  readonly backupUrl: string | undefined;
  /** The names of the members that were seen running with a history that lacks entries of this one. */
  readonly forkedNames: ReadonlySet<string>;
}

export type SetAside =
  | { readonly kind: "set-aside" }
  /**
   * The members that had removed this member have since given up their data, so the member starts
   * with its files.
   */
  | { readonly kind: "start" }
  | Wait;

/** Returns the members of this cluster that have confirmed a quorum, and can add this member again. */
function supporters({ responses, clusterId }: SetAsideFacts): SurveyResponse[] {
  return responses.filter((response) => {
    const peer = runningOf(response);
    return (
      peer?.hasQuorum === true &&
      peer.clusterId === (clusterId ?? peer.clusterId) &&
      managesMembers(response)
    );
  });
}

/**
 * Returns the members that have confirmed a quorum, but whose history does not contain this
 * member's.
 */
export function forkedAmong(facts: SetAsideFacts): SurveyResponse[] {
  return supporters(facts).filter((response) => {
    const other = maybeHistoryOf(response)!;
    const { own } = facts;
    // Without a log, the files show neither their cluster ID nor the forced starts.
    const known =
      own.memberId === UNKNOWN_ID ? { ...own, clusterId: other.clusterId, forks: undefined } : own;
    return !isContained(relate(known, other));
  });
}

/** Applies the table at the top of this file. */
export function decideSetAside(facts: SetAsideFacts): SetAside {
  const { cause, responses, forkedNames } = facts;
  const [forked] = forkedAmong(facts);
  if (forked !== undefined) return otherSideWait(facts, "forked", forked);

  const emptied = responses.filter(
    (response) => forkedNames.has(response.name) && isEmpty(response),
  );
  const isOtherSideGivenUp = forkedNames.size > 0 && emptied.length === forkedNames.size;
  if (cause === "removed" && isOtherSideGivenUp) return { kind: "start" };

  const repeats = repeatsWait(facts);
  if (repeats !== undefined) return repeats;
  if (supporters(facts).length > 0) return { kind: "set-aside" };
  return noQuorumWait(facts);
}

/**
 * Returns the wait for a quorum. It offers choices only after a while, and only if no other member
 * runs.
 */
function noQuorumWait(facts: SetAsideFacts): Wait {
  const { cause, finding, responses, own, backupUrl } = facts;
  const ifForced =
    ". If another member was started with --force-new-cluster by mistake, stop that one, run `walnut autopilot set-aside` on its data " +
    "directory, and restart this member";
  const reason = `${finding}. The files stay until another member with autopilot confirms a quorum without this one${cause === "removed" ? ifForced : ""}`;

  if (facts.waitedMs < facts.quorumTimeoutMs) return waitFor("no-quorum", reason);
  if (cause === "damaged" || responses.some(({ cluster }) => cluster !== undefined)) {
    return waitForPerson(
      "no-quorum",
      `${reason}. \`walnut doctor ${shellPath(facts.dataDir)}\` prints the other ways out`,
    );
  }

  const advice = "Start the other members, and go on only if they are gone for good";
  // The backup was not read, so it is unknown whether it can be restored here.
  const restore = setAsideChoice({
    condition: "If the others are gone for good",
    member: "may-restore",
    others: "the others",
  });
  return offer(facts, "no-quorum", { finding: reason, sides: [ownSide(own)], advice }, [
    ...(backupUrl === undefined ? [] : [restore]),
    forceChoice(own, backupUrl && "any newer entries of this member's history from the backup"),
  ]);
}

/** Returns a wait if files were moved aside too often, for any cause. */
export function repeatsWait(
  facts: Pick<SetAsideFacts, "finding" | "dataDir" | "before" | "wallNow">,
): Wait | undefined {
  const { finding, wallNow } = facts;
  const recent = facts.before.filter(
    (directory) => directory.cause !== "unused" && wallNow - directory.at < REPEAT_WINDOW_MS,
  );
  if (recent.length >= DIRECTORIES_KEPT) {
    return waitForPerson(
      "repeats",
      `${finding}, and the files of this member were already moved aside ${DIRECTORIES_KEPT} times within an hour. Check the disk, and whether ` +
        `something else removes the member; \`walnut doctor ${shellPath(facts.dataDir)}\` examines the files`,
    );
  }
  return undefined;
}
