/** The flags that ask for a revision bump, for a restore command that Walnut prints. */
import type { Clock } from "../../base/platform/clock.ts";
import { bumpedRevision } from "./revision-bump.ts";

/**
 * Returns the flags with an explicit number. They make the command safe for etcdutl, too, which
 * bumps nothing by itself. They also give several members the same revision: on their own, the
 * members cannot agree on a number that grows with the clock.
 *
 * @param revision the revision of the snapshot, or any lower revision
 */
export function bumpFlags(revision: number, clock: Pick<Clock, "wallNow">): string[] {
  const bump = bumpedRevision(revision, clock) - revision;
  return [`--bump-revision=${bump}`, "--mark-compacted"];
}
