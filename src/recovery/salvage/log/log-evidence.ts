/**
 * A salvage first chooses which transaction of the damaged `db` to build on (`../file/survey.ts`).
 * This file answers the questions that this step asks about the member's log. Whether the file's
 * previous transaction can be used is decided by the same function as at a start of the member.
 */
import { DiskError } from "../../../base/platform/disk-error.ts";
import type { Platform } from "../../../base/platform/platform.ts";
import { readPreviousState } from "../../../server/member/start/previous-transaction/read-previous.ts";
import type { LogEvidence } from "../file/survey.ts";
import type { Pace } from "../pace.ts";
import { isContinuedByLog, RequestReader, type SalvageLog } from "./requests.ts";

const NO_EVIDENCE: LogEvidence = {
  isContinued: () => false,
  mayBeWrittenLater: () => Promise.resolve(false),
  acceptsPreviousState: () => Promise.resolve(false),
};

/** @param dbPath the damaged file, on which the caller must hold a shared lock */
export function logEvidenceFor(
  platform: Pick<Platform, "disk" | "clock">,
  dbPath: string,
  log: SalvageLog | undefined,
  pace: Pace,
): LogEvidence {
  if (log === undefined) return NO_EVIDENCE;
  const { walDir, history } = log;
  return {
    isContinued: (appliedIndex) => isContinuedByLog(log, appliedIndex),

    mayBeWrittenLater: async (row, appliedIndex) => {
      const lastRange = history.ranges.at(-1);
      if (lastRange === undefined) return false;
      const reader = new RequestReader(platform, walDir, lastRange, pace);
      return reader.mayHaveWrittenPageOf(row, appliedIndex + 1);
    },

    acceptsPreviousState: async () => {
      try {
        return (await readPreviousState(platform, { dbPath, walDir }, history)) !== undefined;
      } catch (error) {
        // For a salvage, a sector that cannot be read is damage like any other.
        if (error instanceof DiskError) return false;
        throw error;
      }
    },
  };
}
