/**
 * The flags with which several members get the same revision bump (`revision-bump.ts`).
 *
 * Each member is restored on its own machine, and would read another time there. So the clock is
 * read once, and the operator carries the number to every machine in `--bump-revision`.
 */
import { shellWord } from "../../base/display/shell-word.ts";
import type { Clock } from "../../base/platform/clock.ts";
import { bumpedRevision } from "./revision-bump.ts";

/** Returns the flags for a snapshot file that has `revision`. As in etcdutl, the number is added. */
export function fileBumpFlags(revision: number, clock: Pick<Clock, "wallNow">): string[] {
  const bump = bumpedRevision(revision, clock) - revision;
  return [`--bump-revision=${bump}`, "--mark-compacted"];
}

/**
 * Returns the flags for a file, as shell words, where every machine prints its own number. Members
 * with different revisions must not form one cluster, so each number gets its own cluster token.
 */
export function fileBumpFlagsWithToken(
  revision: number,
  givenToken: string,
  clock: Pick<Clock, "wallNow">,
): string[] {
  const now = Math.floor(clock.wallNow());
  return [
    ...fileBumpFlags(revision, { wallNow: () => now }),
    shellWord(`--initial-cluster-token=${givenToken}-${now}`),
  ];
}

/**
 * Returns the flags for a backup. There the number takes the place of the clock, because a backup
 * has many states, and the revision of the chosen one is known only after its download. These flags
 * need no token, because the restore of a backup derives the cluster ID from the new revision.
 */
export function backupBumpFlags(clock: Pick<Clock, "wallNow">): string[] {
  return fileBumpFlags(0, clock);
}
