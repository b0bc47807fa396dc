/**
 * When a member fails, or fails to start, autopilot decides here from the error whether the
 * member's data may be corrupt. If so, `repairs.ts` examines the files.
 */
import { CodedError } from "../../base/errors.ts";
import { DiskError } from "../../base/platform/disk-error.ts";
import { isAboutData } from "../../server/member/start/doctor-advice.ts";

/**
 * How the suspected corruption has shown itself:
 *
 * - `refused`: a start has failed because of the files.
 * - `damaged`: a running member has failed because of its files, or has found damage in them.
 * - `diverged`: the member's keys differ from those of a majority.
 * - `inconsistent`: its keys differ from those of some member, according to etcd's check at a
 *   start.
 * - `borrowed`: its log is a copy of another member's log.
 */
export type Symptom = "refused" | "damaged" | "diverged" | "inconsistent" | "borrowed";

/** A reason to examine the files of a member that has stopped. */
export interface Suspicion {
  readonly symptom: Symptom;
  /** What is wrong, as a clause. */
  readonly finding: string;
  /** The error with which the member exits if it cannot be repaired. */
  readonly error: CodedError<string>;
  /** The last entry that the member has applied; undefined if it has not served in this run. */
  readonly appliedAtStop?: number | undefined;
}

const SYMPTOM_BY_ERROR_CODE: Readonly<Record<string, Symptom>> = {
  AUTOPILOT_DAMAGED: "damaged",
  AUTOPILOT_DIVERGED: "diverged",
  AUTOPILOT_WRONG_LOG: "borrowed",
  DATA_INCONSISTENT: "inconsistent",
};

/**
 * Returns undefined if neither the error nor any of its causes is about the member's data.
 *
 * @param hasServed whether the member had started when the error came. Only then does a missing
 *   file count as damage by itself.
 */
export function suspicionOf(error: unknown, hasServed: boolean): Suspicion | undefined {
  if (!(error instanceof CodedError)) return undefined;
  const symptom = SYMPTOM_BY_ERROR_CODE[String(error.code)];
  if (symptom === "inconsistent") {
    return {
      symptom,
      error,
      finding: "the keys of this member differ from those of another member",
    };
  }
  if (symptom !== undefined) return { symptom, error, finding: error.detail };

  for (let cause: unknown = error; cause instanceof CodedError; cause = cause.cause) {
    const hasFileVanished =
      hasServed && cause instanceof DiskError && cause.code === "DISK_NOT_FOUND";
    if (hasFileVanished || isAboutData(cause)) {
      return {
        symptom: hasServed ? "damaged" : "refused",
        error,
        finding: cause.finding ?? cause.detail,
      };
    }
  }
  return undefined;
}
