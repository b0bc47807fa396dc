/**
 * The settings of autopilot, and its timeouts and intervals, which are derived from the member's
 * election timeout.
 */
import { MemberError } from "../server/member/errors.ts";
import type { MemberOptions } from "../server/member/options.ts";

/** The parts that can be turned on separately. */
export const AUTOPILOT_PARTS = ["space", "members", "repair"] as const;
export type AutopilotPart = (typeof AUTOPILOT_PARTS)[number];

/** The priority of a member that sets none, or has no autopilot. */
export const LEADER_PRIORITY_DEFAULT = 1;

/** The values of `--autopilot` and of the flags that belong to it. */
export interface AutopilotSettings {
  readonly parts: readonly AutopilotPart[];
  /** A whole number, 0 or more. A leader hands over to a working voter with a higher priority. */
  readonly leaderPriority: number;
  /** Path of a file that replaces `initialCluster`, and is read again while the member runs. */
  readonly membersFile: string | undefined;
  /**
   * Path of a file with the password of root. Needed to join where authentication is on and members
   * have no certificates.
   */
  readonly rootPasswordFile: string | undefined;
  /** Whether the peer port accepts only clients with a trusted certificate. */
  readonly checksPeerCertificates: boolean;
  /**
   * If this cluster is a copy of another: the peer URLs of that source, which `membersFile` must
   * never list.
   */
  readonly sourcePeerUrls?: readonly string[] | undefined;
}

/**
 * Times in milliseconds. All are multiples of the election timeout, so that they suit a slow
 * network, too.
 */
export interface Timing {
  /** Time to wait for the response of another member. */
  readonly responseMs: number;
  /** Pause between two rounds of questions while something is to be done. */
  readonly busyRoundMs: number;
  /** Pause between two rounds while there is nothing to do, or only a person can help. */
  readonly calmRoundMs: number;
  /** A voter that has answered a heartbeat within this time is working. */
  readonly workingMs: number;
  /** A member that has not answered a heartbeat for this time is silent. */
  readonly silentMs: number;
  /**
   * Time for which a learner must keep up before it is promoted, and a voter before it is made the
   * leader.
   */
  readonly stableMs: number;
  /**
   * Time after which a silent member is no longer expected to respond soon. For example, a silent
   * learner then makes way for another learner.
   */
  readonly givenUpMs: number;
  /** Time after which a learner that does not catch up makes way for another one. */
  readonly catchUpMs: number;
  /**
   * Shortest pause between two background checks of the member's files, and between two comparisons
   * of the members' hashes.
   */
  readonly checkMs: number;
  /** Takes the place of `checkMs` while all is well. */
  readonly calmCheckMs: number;
  /** Time to wait for the hash of another member. */
  readonly hashMs: number;
}

/** Derives autopilot's times from the election timeout. */
export function timingOf({ electionMs }: Pick<MemberOptions, "electionMs">): Timing {
  return {
    responseMs: electionMs,
    busyRoundMs: electionMs / 4,
    calmRoundMs: 2 * electionMs,
    workingMs: electionMs,
    silentMs: 2 * electionMs,
    stableMs: 2 * electionMs,
    givenUpMs: 10 * electionMs,
    catchUpMs: 300 * electionMs,
    checkMs: 20 * electionMs,
    calmCheckMs: 300 * electionMs,
    hashMs: 120 * electionMs,
  };
}

/**
 * Checks that the settings are valid, and fit the member's options.
 *
 * @throws MemberError `OPTIONS_INVALID` with the flag and its valid values
 */
export function checkSettings(
  { parts, leaderPriority, membersFile }: AutopilotSettings,
  options: MemberOptions,
): void {
  const reject = (detail: string): never => {
    throw new MemberError("OPTIONS_INVALID", detail);
  };
  const unknown = parts.find((part) => !AUTOPILOT_PARTS.includes(part));
  if (unknown !== undefined) {
    reject(`--autopilot: "${unknown}" is not a part; the parts are ${AUTOPILOT_PARTS.join(", ")}`);
  }
  if (!Number.isSafeInteger(leaderPriority) || leaderPriority < 0) {
    reject(`--autopilot-leader-priority=${leaderPriority}: it must be a whole number, 0 or more`);
  }

  if (!parts.includes("members")) {
    if (membersFile !== undefined) {
      reject("--autopilot-members-file needs the part members of --autopilot");
    }
    return;
  }

  // Without pre-vote, an initial member that runs alone increases its term with each failed
  // election. The other members could then not tell from its term that it has never had a quorum.
  if (!options.preVote) {
    reject(
      "--pre-vote=false cannot be used with the part members of --autopilot: remove one of them",
    );
  }
}
