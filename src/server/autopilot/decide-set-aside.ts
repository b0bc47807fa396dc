/** Decides whether a member whose files are of no use any more moves them aside, and goes on as an empty one. */
import { shellPath } from "../../base/shell-word.js";
import { askFor, waitFor, type Wait } from "./journal.js";
import { REPEAT_WINDOW_MS } from "./recent-events.js";
import { FOLDERS_KEPT, type AsideCause, type FolderAside } from "./set-aside.js";
import { runningOf, type Answer } from "./survey.js";

const CAUSES: Readonly<Record<string, AsideCause>> = {
  MEMBER_REMOVED: "removed",
  RAFT_LOG_LOST: "outdated",
  AUTOPILOT_OUTDATED: "outdated",
  AUTOPILOT_UNUSED: "unused",
};

/**
 * Why the files are of no use after a run that has ended with this code; undefined if they stay. A member that is not on its list keeps its data
 * and ends. Without data it is an empty one, which waits to be listed.
 */
export function asideCauseOf(code: string, isListed: boolean): AsideCause | undefined {
  const cause = CAUSES[code];
  return isListed || cause === "unused" ? cause : undefined;
}

export interface SetAsideFacts {
  readonly cause: AsideCause;
  /** What is wrong with the files, as a clause. */
  readonly finding: string;
  readonly dataDir: string;
  /** Undefined if the files do not tell. */
  readonly clusterId: bigint | undefined;
  /** Asked with `confirm` while this member was not running, so a quorum is one without it. */
  readonly answers: readonly Answer[];
  readonly before: readonly FolderAside[];
  readonly wallNow: number;
  readonly waitedMs: number;
  /** Time after which a missing quorum is no longer taken for an election. */
  readonly patienceMs: number;
}

export function decideSetAside(facts: SetAsideFacts): { readonly kind: "set-aside" } | Wait {
  const { cause, finding, clusterId } = facts;
  if (cause === "unused") return { kind: "set-aside" };
  const doctor = `\`walnut doctor ${shellPath(facts.dataDir)}\``;
  const repeats = repeatsWait(facts);
  if (repeats !== undefined) return repeats;
  const hasQuorum = facts.answers.some((answer) => {
    const peer = runningOf(answer);
    return (
      peer?.hasQuorum === true &&
      peer.clusterId === (clusterId ?? peer.clusterId) &&
      answer.report!.parts.includes("members")
    );
  });
  if (hasQuorum) return { kind: "set-aside" };
  const reason = `${finding}. The files stay until another member with autopilot confirms a quorum without this one`;
  return facts.waitedMs < facts.patienceMs
    ? waitFor("no-quorum", reason)
    : askFor("no-quorum", `${reason}; ${doctor} prints the other ways out`);
}

/** Set when files were moved aside too often, for any cause. */
export function repeatsWait(
  facts: Pick<SetAsideFacts, "finding" | "dataDir" | "before" | "wallNow">,
): Wait | undefined {
  const { finding, wallNow } = facts;
  const recent = facts.before.filter((folder) => folder.cause !== "unused" && wallNow - folder.at < REPEAT_WINDOW_MS);
  if (recent.length >= FOLDERS_KEPT) {
    return askFor(
      "repeats",
      `${finding}, and the files of this member were already moved aside ${FOLDERS_KEPT} times within an hour. Check the disk, and whether ` +
        `something else removes the member; \`walnut doctor ${shellPath(facts.dataDir)}\` examines the files`,
    );
  }
  return undefined;
}
