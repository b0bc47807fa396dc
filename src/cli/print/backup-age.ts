/**
 * Says in words how old a backup is. A backup that no longer gets uploads still verifies and
 * restores without an error, and an old date is easily overlooked.
 */
import { MINUTE_MS } from "../../base/units.ts";
import { durationInWords } from "../../base/display/durations.ts";

/**
 * Returns the rest of a sentence that begins with "the newest entry". Both times are in
 * milliseconds since 1970.
 */
export function ageClause(entryTime: number, now: number): string {
  if (entryTime - now >= MINUTE_MS) return "is dated later than this machine's clock";
  if (now - entryTime < MINUTE_MS) return "is less than a minute old";
  return `is ${durationInWords(now - entryTime)} old. If the cluster has had writes since then, they are not backed up`;
}
