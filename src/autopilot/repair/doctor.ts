/**
 * The interface through which autopilot uses the verdicts and repairs of `walnut doctor`.
 * `examine.ts` implements it. The server loads that file only when there is damage.
 */
import type { Platform } from "../../base/platform/platform.ts";
import type { Member } from "../../storage/membership/member.ts";
import type { MemberOptions } from "../../server/member/options.ts";

/** The options that locate a member's files. */
export type Directory = Pick<MemberOptions, "dataDir" | "walDir" | "segmentBytes">;

/** The verdict on the directory of a stopped member. */
export interface Diagnosis {
  /** Why the member does not start, as a clause; undefined if it starts. */
  readonly refusal: string | undefined;
  /**
   * Whether no repair may be tried. That is so if the files are locked, belong to another user or
   * are of another version, if the disk is full, if the log may be in another directory, or if the
   * files disagree on whether the member is the only voter.
   */
  readonly isBlocked: boolean;
  /** Whether `db` and the log belong to different clusters. */
  readonly isMixed: boolean;
  /**
   * The state of the log. `whole` means that it is readable, and that no file shows a later entry.
   * The member then has every entry that it has acknowledged.
   */
  readonly log: "whole" | "damaged" | "missing";
  /** The index of the log's last entry; 0 if that is unknown. */
  readonly lastIndex: number;
  /** Whether `db` can be read. */
  readonly hasDatabase: boolean;
  /** Whether this member is the only voter, so that no other member has its writes. */
  readonly isOnlyVoter: boolean;
  /**
   * The lossless repair that the member's own files allow, if any. `rebuild` makes `db` anew from
   * the log, and `fix` stands for any other repair of doctor.
   */
  readonly losslessRepair: "rebuild" | "fix" | undefined;
  /** The cluster ID, or undefined if the files do not show it. */
  readonly clusterId: bigint | undefined;
  /** This member's ID, or undefined if the files do not show it. */
  readonly memberId: bigint | undefined;
  /** The members of the cluster. The list is empty if the files do not show them. */
  readonly members: readonly Member[];
}

/** Moves a file or directory that a repair replaces to where the old files are kept. */
export type MoveAside = (path: string) => Promise<void>;

/** A diagnosis, with the repairs that can be made on the examined files. */
export interface Examination {
  readonly diagnosis: Diagnosis;
  /** Carries out the repair that `diagnosis.losslessRepair` names. */
  fix(moveAside: MoveAside): Promise<void>;
  /** Where to write the `db` of another member. A start removes a file that is left there. */
  readonly copyPath: string;
  /**
   * Checks the file at `copyPath`. Returns a function that installs it, or the reason why it is
   * unusable.
   */
  checkCopy(): Promise<((moveAside: MoveAside) => Promise<void>) | string>;
}

export interface Doctor {
  /**
   * Examines the files of a stopped member, and changes nothing.
   *
   * @param hasFailedToStart whether a start has just failed. If so, the verdict does not expect
   *   that a start can get past a damaged `db` by going back to its previous transaction.
   * @param appliedAtStop the last entry that the member had applied when it stopped, if that is
   *   known
   * @throws CodedError for files that cannot be read
   */
  examine(
    platform: Platform,
    directory: Directory,
    hasFailedToStart: boolean,
    appliedAtStop?: number,
  ): Promise<Examination>;
  /** Whether `db` can be rebuilt from the log of a running member. */
  canRebuild(platform: Platform, directory: Directory): Promise<boolean>;
  /** Completes a repair that was interrupted between its last two steps, if there is one. */
  complete(platform: Platform, directory: Directory): Promise<void>;
}

/** Loads the `Doctor`. It is called only when there is damage. */
export type LoadDoctor = () => Promise<Doctor>;
