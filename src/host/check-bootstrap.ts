/** Stops a member from bootstrapping an empty cluster beside signs of its data. */
import { DiskError } from "../base/platform/disk-error.ts";
import type { Disk } from "../base/platform/disk.ts";
import { absolutePath } from "../base/platform/node/systems.ts";
import { MemberError } from "../server/member/errors.ts";
import { type Layout, layoutOf } from "../storage/data-directory/layout.ts";
import { maybeSignOfData } from "../storage/data-directory/signs-of-data.ts";
import { walExists } from "../storage/wal/segment-files.ts";
import type { ServerOptions } from "./options.ts";

/**
 * Checks a start that would bootstrap a cluster from its flags. A member that joins gets its data
 * from the leader. If autopilot manages the members, it waits at the same signs instead.
 *
 * @throws MemberError `DATA_DIR_EMPTY`
 */
export async function checkNoSignOfData(disk: Disk, options: ServerOptions): Promise<void> {
  const { autopilot, backup, member } = options;
  const managesMembers = autopilot !== undefined && (autopilot.parts?.includes("members") ?? true);
  if (managesMembers || member?.initialClusterState === "existing") return;

  const layout = layoutOf(absolutePath(options.dataDir), member?.walDir);
  if (!(await isEmpty(disk, layout))) return;

  const doesAutopilotRestore = autopilot !== undefined && backup !== undefined;
  const sign = await maybeSignOfData(disk, layout.dataDir, doesAutopilotRestore);
  if (sign !== undefined) throw new MemberError("DATA_DIR_EMPTY", sign);
}

async function isEmpty(disk: Disk, { dbPath, walDir }: Layout): Promise<boolean> {
  try {
    return (await disk.stat(dbPath)) === undefined && !(await walExists(disk, walDir));
  } catch (error) {
    // The member's start reports a directory that it cannot use, with better advice.
    if (error instanceof DiskError) return false;
    throw error;
  }
}
