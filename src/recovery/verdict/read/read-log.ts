/**
 * Reads the log of a data directory for `walnut doctor` and autopilot (`../read-directory.ts`). It
 * first reads the log as a starting member does. If that fails or leaves segments out, it also
 * reads everything else that is readable, because a repair may be able to use it.
 */
import type { Platform } from "../../../base/platform/platform.ts";
import { decodeWalMetadata } from "../../../base/proto/wal.ts";
import { memberIdText } from "../../../storage/membership/member.ts";
import { WalError } from "../../../storage/wal/errors.ts";
import { readHistory } from "../../../storage/wal/history.ts";
import type { LogHistory } from "../../../storage/wal/history/log-history.ts";
import { salvageHistory, type LogDamage } from "../../../storage/wal/history/salvage-history.ts";
import type { ScanOptions } from "../../../storage/wal/scan.ts";
import { walExists } from "../../../storage/wal/segment-files.ts";
import { isAccessDenied, refusalOf, type Refusal } from "../refusal.ts";

/** The state of the log. */
export type LogReading =
  | { readonly state: "missing" }
  /** A start can read the log. It may still have a torn end. */
  | {
      readonly state: "ok";
      /** What a start reads: the newest segments without a gap between them. */
      readonly history: LogHistory;
      /** The same, together with the segments before a missing segment, which a start ignores. */
      readonly fullHistory: LogHistory;
    }
  /** A start rejects the log. */
  | {
      readonly state: "damaged";
      readonly refusal: Refusal;
      /** The parts of the log that are still readable. */
      readonly history: LogHistory;
      /** The damaged parts. There is at least one. */
      readonly damage: readonly LogDamage[];
    };

export interface ReadLogOptions {
  readonly segmentBytes: number | undefined;
  readonly onProgress: NonNullable<ScanOptions["onProgress"]>;
  /** The IDs of the members in `db`, in hexadecimal. They tell own segments from foreign ones. */
  readonly membersInDb: readonly string[];
  /** Says whether a member can start with this part of the log, or is running. */
  readonly isEnoughToStart: (history: LogHistory) => Promise<boolean>;
}

/**
 * Reads a log. Corruption is a result, and not an error.
 *
 * @throws DiskError, or WalError `WAL_READ_IO`, if the disk fails
 */
export async function readLog(
  platform: Pick<Platform, "disk" | "clock">,
  walDir: string,
  { segmentBytes, onProgress, membersInDb, isEnoughToStart }: ReadLogOptions,
): Promise<LogReading> {
  if (!(await walExists(platform.disk, walDir))) return { state: "missing" };

  const isOfMemberInDb = (metadata: Uint8Array): boolean =>
    membersInDb.includes(memberIdText(decodeWalMetadata(metadata).nodeId));
  try {
    const history = await readHistory(platform, walDir, { segmentBytes, onProgress });
    const hasReadAllSegments = history.segments.length === history.allSegments.length;
    if (hasReadAllSegments) return { state: "ok", history, fullHistory: history };

    const salvaged = await salvageHistory(platform, walDir, onProgress, isOfMemberInDb).catch(
      async (error: unknown) => {
        // A start does not read the segments before a gap, so it needs no permission for them. Any
        // repair may need them.
        if (isAccessDenied(error) && (await isEnoughToStart(history))) return { history };
        throw error;
      },
    );
    return { state: "ok", history, fullHistory: salvaged.history };
  } catch (error) {
    const isCorruption = error instanceof WalError && error.code !== "WAL_READ_IO";
    if (!isCorruption) throw error;

    const { history, damage } = await salvageHistory(platform, walDir, onProgress, isOfMemberInDb);
    const damageInError = {
      segment: error.segment ?? "",
      offset: error.offset ?? 0,
      reason: error.detail,
    };
    return {
      state: "damaged",
      refusal: refusalOf(error),
      history,
      damage: damage.length > 0 ? damage : [damageInError],
    };
  }
}
