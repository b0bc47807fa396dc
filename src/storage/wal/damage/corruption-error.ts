/** Builds the error for a corrupted log: where the damage is, what it has cost, and what to do. */
import { WalError, type WalErrorCode, type WalPlace } from "../errors.ts";

const ADVICE =
  "nothing was changed: db often has these entries, too, and `walnut doctor DATA_DIR` shows whether it does; restore a snapshot only if it does not";

export interface Corruption {
  readonly code: WalErrorCode;
  /** The main sentence of the message, which names the segment, the byte and what is wrong. */
  readonly finding: string;
  readonly segment: string;
  readonly offset: number;
  /** The entries that are lost. Undefined if the log does not show them. */
  readonly missing: WalPlace["missing"];
  /**
   * If the damage looks like a write that a crash has interrupted, the reasons why it cannot be
   * one.
   */
  readonly evidence?: readonly string[];
}

export function corruptionError(corruption: Corruption): WalError {
  const { code, finding, segment, offset, missing, evidence = [] } = corruption;
  return new WalError(
    code,
    { finding, evidence: [...evidence, describeMissing(missing)], advice: ADVICE },
    missing === undefined ? { segment, offset } : { segment, offset, missing },
  );
}

function describeMissing(missing: WalPlace["missing"]): string {
  if (missing === undefined) return "it is unknown which entries are missing";
  const { low, high } = missing;
  if (high === undefined) return `entries from ${low} on are missing`;
  // The range is `[low, high)`. If it is empty, the damaged record may have been a hard state.
  if (high <= low) return `entry ${low} or the state saved with it is missing`;
  if (high === low + 1) return `entry ${low} is missing`;
  return `entries ${low} to ${high - 1} are missing`;
}
