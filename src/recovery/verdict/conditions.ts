/**
 * The conditions that keep a member from serving although its files are not damaged, such as a full
 * disk or an alarm. `doctor --json` prints them as they are.
 */
import { AlarmType } from "../../base/proto/generated/etcdserverpb/maintenance.ts";
import { memberIdText } from "../../storage/membership/member.ts";
import type { MemberLocation } from "./other-location.ts";
import type { DirectoryFacts } from "./read-directory.ts";
import type { DirectorySpace } from "./read/read-file-system.ts";

/** One condition. `no-quorum` and `diverged` are found by comparing members, in `members/`. */
export type Condition =
  /** A directory lacks the free space that the member needs, or cannot take further files. */
  | ({ readonly kind: "disk-full" } & DirectorySpace)
  /** An alarm is active. `members` has the IDs that it names, in hexadecimal. */
  | {
      readonly kind: "alarm";
      readonly alarm: "NOSPACE" | "CORRUPT";
      readonly members: readonly string[];
    }
  /** The user `uid` owns the directory, but may not write these paths. */
  | { readonly kind: "owner"; readonly uid: number; readonly paths: readonly string[] }
  /** The files that the directory lacks are at other paths than the flags say. */
  | { readonly kind: "elsewhere"; readonly places: readonly MemberLocation[] }
  /** At most `left` of the cluster's `voters` can run, which is no majority. */
  | { readonly kind: "no-quorum"; readonly left: number; readonly voters: number }
  /** After the entry `index`, the member's content differs from that in the directories `others`. */
  | {
      readonly kind: "diverged";
      readonly index: number;
      /** A phrase for each part of the content that differs. */
      readonly differences: readonly string[];
      readonly others: readonly string[];
      /** Whether this member is known to be wrong. Otherwise it may be the member that is right. */
      readonly isDecided: boolean;
    };

/** Finds a full disk, a wrong owner and alarms. These conditions show in a single directory. */
export function findConditions({ fileSystem, alarms }: DirectoryFacts): Condition[] {
  const { space, owner, unwritable } = fileSystem;
  const conditions: Condition[] = [];

  const fullDirectory = space.find(
    ({ freeBytes, neededBytes, canCreateFiles }) => freeBytes < neededBytes || !canCreateFiles,
  );
  if (fullDirectory !== undefined) conditions.push({ kind: "disk-full", ...fullDirectory });

  if (unwritable.length > 0) conditions.push({ kind: "owner", uid: owner!.uid, paths: unwritable });

  for (const alarmName of ["CORRUPT", "NOSPACE"] as const) {
    const activeAlarms = alarms.filter(({ alarm }) => alarm === AlarmType[alarmName]);
    if (activeAlarms.length === 0) continue;
    // etcd uses the ID 0 if it cannot tell which member is corrupt.
    const members = activeAlarms
      .filter(({ memberID }) => memberID !== 0n)
      .map(({ memberID }) => memberIdText(memberID));
    conditions.push({ kind: "alarm", alarm: alarmName, members });
  }
  return conditions;
}

/** Returns the first condition of a kind, or undefined if there is none. */
export function conditionOf<Kind extends Condition["kind"]>(
  conditions: readonly Condition[],
  kind: Kind,
): Extract<Condition, { kind: Kind }> | undefined {
  return conditions.find(
    (condition): condition is Extract<Condition, { kind: Kind }> => condition.kind === kind,
  );
}
