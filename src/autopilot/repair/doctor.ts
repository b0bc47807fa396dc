/** What autopilot needs of the verdict on a directory. `examine.ts` implements it, and the host loads that only when there is damage. */
import type { Platform } from "../../base/platform/index.js";
import type { Member } from "../../storage/membership/member.js";
import type { MemberOptions } from "../../server/member/index.js";

export type Directory = Pick<MemberOptions, "dataDir" | "walDir" | "segmentBytes">;

/** The verdict on the directory of a stopped member. */
export interface Diagnosis {
  /** Why it does not start, as a clause; undefined if it does. */
  readonly refusal: string | undefined;
  /** Whether that is no damage: a lock, a full disk, the owner of a file, another version, or the place of the log. */
  readonly isBlocked: boolean;
  /** Whether `db` and the log belong to different clusters. */
  readonly isMixed: boolean;
  /** `whole`: it is readable, and no file shows a later entry. So the member has all that it has promised. */
  readonly log: "whole" | "damaged" | "missing";
  readonly lastIndex: number;
  /** Whether `db` can be read. */
  readonly hasDatabase: boolean;
  /** Whether no other member has its writes. */
  readonly isOnlyVoter: boolean;
  /** What its own files allow without a loss: to make `db` again from the log, or another repair. */
  readonly way: "rebuild" | "fix" | undefined;
  /** Undefined, or empty, if the files do not tell. */
  readonly clusterId: bigint | undefined;
  readonly memberId: bigint | undefined;
  readonly members: readonly Member[];
}

/** Moves a file or folder that a repair replaces. */
export type MoveAside = (path: string) => Promise<void>;

export interface Examination {
  readonly diagnosis: Diagnosis;
  /** Carries out `way`. */
  fix(moveAside: MoveAside): Promise<void>;
  /** Where to write the `db` of another member. A start removes it. */
  readonly copyPath: string;
  /** Checks that copy. Returns what installs it, or why it is of no use. */
  checkCopy(): Promise<((moveAside: MoveAside) => Promise<void>) | string>;
}

export interface Doctor {
  /**
   * Changes nothing.
   *
   * @param hasFailedToStart whether a start has just been refused, so that going back to the previous transaction of `db` is no way out
   * @throws CodedError for files that cannot be read
   */
  examine(platform: Platform, directory: Directory, hasFailedToStart: boolean): Promise<Examination>;
  /** Whether the log of a running member gives all of `db`. */
  canRebuild(platform: Platform, directory: Directory): Promise<boolean>;
  /** Completes a repair that was interrupted between its last two steps, if there is one. */
  complete(platform: Platform, directory: Directory): Promise<void>;
}

/** Called only when there is damage. */
export type LoadDoctor = () => Promise<Doctor>;
