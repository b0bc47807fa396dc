/** Reads a member's `.snap` files for `walnut doctor`, and checks each file against the log. */
import type { Platform } from "../../../base/platform/platform.ts";
import { memberIds } from "../../../server/member/start/plan/member-ids.ts";
import { compareMembers } from "../../../server/member/start/plan/mismatched-files.ts";
import { isRecorded } from "../../../server/member/start/plan/start-facts.ts";
import { memberIdText } from "../../../storage/membership/member.ts";
import { SnapshotError } from "../../../storage/snap/errors.ts";
import { parseSnapshotName } from "../../../storage/snap/format.ts";
import { SnapshotStore } from "../../../storage/snap/snapshot-store.ts";
import type { LogHistory } from "../../../storage/wal/history/log-history.ts";
import { isAccessDenied } from "../refusal.ts";

/** Whether a start can use a `.snap` file. `doctor` prints these values. */
type SnapshotState =
  | "usable"
  | "damaged"
  /** The log has no record of the snapshot, so a start does not load it. */
  | "unrecorded"
  /** The log has recorded other members for the snapshot. */
  | "of another cluster"
  | "not readable by this user";

/** One `.snap` file. */
export interface SnapshotReading {
  readonly name: string;
  readonly index: number;
  readonly term: number;
  readonly state: SnapshotState;
  /** The IDs of the members, in hexadecimal. The list is empty if the file cannot be read. */
  readonly members: readonly string[];
  /**
   * Whether a leader has sent the snapshot, with a database that is not installed yet. Any other
   * snapshot shows that this member has reached its index.
   */
  readonly isReceived: boolean;
}

/**
 * Returns the `.snap` files, in ascending order of their indexes.
 *
 * @param history undefined if there is no log
 */
export async function readSnapshots(
  platform: Pick<Platform, "disk" | "log">,
  snapDir: string,
  history: LogHistory | undefined,
): Promise<SnapshotReading[]> {
  if ((await platform.disk.stat(snapDir))?.kind !== "folder") return [];

  const store = new SnapshotStore(platform, snapDir, { readOnly: true });
  const snapshots: SnapshotReading[] = [];
  for (const { name } of await platform.disk.list(snapDir)) {
    const position = parseSnapshotName(name);
    if (position === undefined) continue;
    const { index, term } = position;

    const hasRecord = history !== undefined && isRecorded(history, position);
    let state: SnapshotState = hasRecord ? "usable" : "unrecorded";
    let members: readonly string[] = [];
    try {
      const { metadata } = await store.read(name);
      members = memberIds(metadata.confState, []).map(memberIdText);
      const mismatch = history && compareMembers(history, metadata, name);
      if (mismatch !== undefined) state = "of another cluster";
    } catch (error) {
      state = stateAfterFailure(error);
    }

    const isReceived = (await store.findDatabase(index)) !== undefined;
    snapshots.push({ name, index, term, state, members, isReceived });
  }
  return snapshots.sort((a, b) => a.index - b.index);
}

/** Returns the state of a file that could not be read. It throws any other failure again. */
function stateAfterFailure(error: unknown): SnapshotState {
  // A start does not read all snapshots, so a missing permission is no reason to fail here.
  if (isAccessDenied(error)) return "not readable by this user";
  if (error instanceof SnapshotError) return "damaged";
  throw error;
}
