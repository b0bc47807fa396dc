/**
 * Keeps `--force-new-cluster` from taking effect twice.
 *
 * The flag is meant for one start, but an operator may forget to remove it. At a later restart it
 * would remove the members that have joined since, and drop the writes that only they have. So each
 * member, with or without autopilot, ignores the flag if its previous start had it too.
 */
import type { Platform } from "../../base/platform/platform.ts";
import { notesPathOf } from "../../storage/data-directory/layout.ts";
import type { MemberOptions } from "../member/options.ts";
import { Notes } from "./notes.ts";

type Dependencies = Pick<Platform, "disk" | "log">;
type Flags = Pick<MemberOptions, "dataDir" | "forceNewCluster">;

/**
 * Whether this start obeys `--force-new-cluster`. If the previous start had the flag too, it logs a
 * warning and returns false.
 */
export async function isForceOrdered(
  platform: Dependencies,
  { dataDir, forceNewCluster }: Flags,
): Promise<boolean> {
  if (!forceNewCluster) return false;
  const notes = await Notes.read(platform, dataDir);
  if (!notes.content.isForceFlagSpent) return true;
  platform.log.warn(
    "--force-new-cluster is ignored, because the previous start had it too: remove it from the settings. To force a new cluster again, " +
      `delete ${notesPathOf(dataDir)} and restart the member or, with autopilot, run \`walnut autopilot continue\``,
  );
  return false;
}

/**
 * Records whether this start has the flag. Call it when the member has booted, so that a forced
 * start that fails can be repeated.
 */
export async function noteForceFlag(
  platform: Dependencies,
  { dataDir, forceNewCluster }: Flags,
): Promise<void> {
  const notes = await Notes.read(platform, dataDir);
  await notes.save({ isForceFlagSpent: forceNewCluster });
}
