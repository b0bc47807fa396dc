/**
 * `walnut doctor` predicts whether a member can start on its data directory. A refusal is the error
 * with which that start would fail, as plain data.
 */
import { CodedError } from "../../base/errors.ts";
import { DiskError } from "../../base/platform/disk-error.ts";

/** The first error that a start meets. */
export interface Refusal {
  /** The stable code of the error, such as `WAL_CRC_MISMATCH`. */
  readonly code: string;
  /** The text of the error, which names the location of the problem. */
  readonly detail: string;
  /** The text without its advice, for a report that gives its own advice. */
  readonly summary?: string;
}

/** Converts an error about the files. Any error without a code is a bug, and is thrown again. */
export function refusalOf(error: unknown): Refusal {
  if (!(error instanceof CodedError)) throw error;

  const { detail, finding, evidence } = error;
  const code = String(error.code);
  if (evidence === undefined) return { code, detail };
  return { code, detail, summary: [finding, ...evidence].join("; ") };
}

/** Whether an error says that this user lacks the permission for a file. */
export function isAccessDenied(error: unknown): boolean {
  return error instanceof DiskError && error.code === "DISK_DENIED";
}
