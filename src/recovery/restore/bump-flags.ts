/**
 * Builds the flags `--bump-revision` and `--mark-compacted` for a restore command that Walnut
 * prints. They make the restored cluster skip the revisions of lost writes (`revision-bump.ts`).
 */
import type { Clock } from "../../base/platform/clock.ts";
import { bumpedRevision } from "./revision-bump.ts";

/**
 * Returns the flags with an explicit number, for two reasons. The user may run the command with
 * etcdutl, which bumps nothing by default. And all members must get the same revision, which they
 * would not if each calculated the number from its own clock.
 *
 * @param revision the revision of the snapshot, or any lower revision
 */
export function bumpFlags(revision: number, clock: Pick<Clock, "wallNow">): string[] {
  const bump = bumpedRevision(revision, clock) - revision;
  return [`--bump-revision=${bump}`, "--mark-compacted"];
}
