/**
 * Decides whether autopilot stops a running member with damaged files, to repair it. A running
 * member still serves clients, and what it has in memory or in open files may be all that is left.
 * So it stops only if it can come back.
 *
 * The first row that applies decides:
 *
 * ```text
 * situation                                             decision
 * the disk fails                                        wait for a person
 * the member was repaired too often                     wait for a person (*)
 * it is the only member, and
 *   only its log is damaged                             stop
 *   `db` can be rebuilt from its log                    stop
 *   otherwise                                           wait for a person
 * a majority does not support the repair yet            wait (*)
 * it can rejoin, or fetch a `db` for its sound log      stop
 * `db` can be rebuilt from its log                      stop
 * otherwise                                             wait for a person
 *
 * (*) A leader with a damaged `db` first transfers the leadership.
 * ```
 */
import { waitForPerson, type Wait } from "../journal.ts";
import { runningOf } from "../survey.ts";
import {
  decideSupport,
  isSound,
  votersAmong,
  type Compare,
  type Supporter,
  type SupportFacts,
} from "./decide-support.ts";
import type { Findings } from "./file-pass.ts";

export interface StopFacts extends SupportFacts {
  readonly findings: Findings;
  /** Whether this member is the only member, and leads. */
  readonly isAlone: boolean;
  /** Whether this member leads, and may try a leadership transfer now. */
  readonly isLeader: boolean;
  /** The wait that applies if this member was repaired too often. */
  readonly repeats: Wait | undefined;
  /** Whether this member has the part `members`, and is on its list. */
  readonly mayRejoin: boolean;
  /** Whether `db` can be rebuilt from the log; undefined until `doctor` was asked. */
  readonly canRebuild: boolean | undefined;
}

export type Stop =
  /** `ask-doctor` means that the caller must find out `canRebuild`, and decide again. */
  | { readonly kind: "stop" | "ask-doctor" }
  /** The leadership is transferred to the member with this ID. */
  | { readonly kind: "transfer"; readonly id: bigint; readonly reason: string }
  | Compare
  | Wait;

export function decideStop(facts: StopFacts): Stop {
  const { findings } = facts;
  if (findings.unreadable !== undefined) {
    return waitForPerson(
      "unreadable",
      `the files of this member cannot be read: ${findings.unreadable}`,
    );
  }
  if (facts.repeats !== undefined) return maybeTransfer(facts) ?? facts.repeats;

  if (facts.isAlone) {
    // An orderly stop leaves every acknowledged write in `db`, so a damaged log loses nothing.
    if (findings.db === undefined) return { kind: "stop" };
    return maybeStopToRebuild(facts) ?? keepRunning(facts, "would-lose", "a repair may lose keys");
  }

  const support = decideSupport(facts);
  if (support.kind === "compare") return support;
  if (support.kind === "wait") return maybeTransfer(facts) ?? support;

  const canRejoin = facts.mayRejoin && support.canAdd;
  const canFetchDatabase = findings.log === undefined && support.sources.length > 0;
  if (canRejoin || canFetchDatabase) return { kind: "stop" };
  return (
    maybeStopToRebuild(facts) ??
    keepRunning(
      facts,
      "cannot-rejoin",
      "it would need a new ID, which requires --autopilot=members",
    )
  );
}

/** Stops the member if `db` can be rebuilt from its log. Returns undefined if that is ruled out. */
function maybeStopToRebuild({ findings, canRebuild }: StopFacts): Stop | undefined {
  if (findings.log !== undefined) return undefined;
  if (canRebuild === undefined) return { kind: "ask-doctor" };
  return canRebuild ? { kind: "stop" } : undefined;
}

/** Returns the wait of a member that a person must repair. */
function keepRunning({ finding, doctor }: StopFacts, cause: Wait["cause"], why: string): Wait {
  return waitForPerson(
    cause,
    `${finding}. The member keeps running, because ${why}. Save a snapshot now; then stop it, and run ${doctor}`,
  );
}

/**
 * If this member leads with a damaged `db`, returns a leadership transfer to the undamaged voter
 * with the longest log. A follower that is far behind needs a snapshot, but would reject the
 * damaged snapshots of this leader. It would never catch up, and so could never support the
 * repair.
 */
function maybeTransfer(facts: StopFacts): Stop | undefined {
  const view = facts.responses.map(runningOf).find((peer) => peer?.hasQuorum === true);
  if (!facts.isLeader || facts.findings.db === undefined || view === undefined) return undefined;

  const storedIndexOf = ({ response }: Supporter): number => runningOf(response)?.storedIndex ?? 0;
  const [successor] = votersAmong(facts, view)
    .filter((voter) => isSound(voter) && runningOf(voter.response)?.hasQuorum !== false)
    .toSorted((a, b) => storedIndexOf(b) - storedIndexOf(a));
  if (successor === undefined) return undefined;
  return {
    kind: "transfer",
    id: successor.id,
    reason: `the database of this leader is damaged, so ${successor.name} takes over`,
  };
}
