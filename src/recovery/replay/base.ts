/**
 * The database from which a replay starts: a copy of a snapshot file, of the `.snap.db` that a leader sent, or of a member's `db`. The original
 * is only read.
 */
import { copyDatabaseFile, type OnCopy } from "../../storage/data-directory/index.js";
import type { Disk } from "../../base/platform/index.js";
import { ReplayError } from "./errors.js";

/** @throws ReplayError `REPLAY_BASE_IN_USE`; DiskError */
export async function copyBase(disk: Disk, from: string, to: string, onCopy?: OnCopy): Promise<void> {
  if (await copyDatabaseFile(disk, from, to, onCopy)) return;
  throw new ReplayError(
    "REPLAY_BASE_IN_USE",
    `a server has ${from} open and changes it faster than it can be copied: use a snapshot that \`etcdctl snapshot save\` makes now`,
  );
}
