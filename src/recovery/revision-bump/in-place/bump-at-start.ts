/** The revision bump of a starting member, with or without autopilot. */
import type { Platform } from "../../../base/platform/platform.ts";
import { bumpRevisionIfNoted } from "./bump-if-noted.ts";
import type { MemberOptions } from "../../../server/member/options.ts";
import { layoutOf } from "../../../storage/data-directory/layout.ts";

/**
 * Carries out a revision bump that is due, and logs it.
 *
 * @throws The errors of `bumpRevisionIfNoted`.
 */
export async function bumpRevisionAtStart(
  platform: Platform,
  options: MemberOptions,
): Promise<void> {
  const { dataDir, walDir, forceNewCluster: isAboutToForce, segmentBytes } = options;
  const bump = await bumpRevisionIfNoted(platform, layoutOf(dataDir, walDir), {
    isAboutToForce,
    segmentBytes,
  });
  if (bump === undefined) return;
  platform.log.warn(
    "bumped the revision, because writes may be lost: watchers read their keys again. Save a snapshot, because the log cannot continue an earlier db",
    { ...bump },
  );
}
