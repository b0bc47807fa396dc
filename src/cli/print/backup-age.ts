/** Says in words how old a backup is. A backup that has stopped still verifies and restores, and a date is easily overlooked. */
import { counted } from "../../base/display/counted.js";

const UNITS = [
  ["day", 86_400_000],
  ["hour", 3_600_000],
  ["minute", 60_000],
] as const;

/** A clause, to follow "the newest entry". Both times are in milliseconds since 1970. */
export function ageClause(at: number, now: number): string {
  if (at - now >= 60_000) return "is dated later than this machine's clock";
  const unit = UNITS.find(([, ms]) => now - at >= ms);
  if (unit === undefined) return "is less than a minute old";
  return `is ${counted(Math.floor((now - at) / unit[1]), unit[0])} old. If the cluster has had writes since then, they are not backed up`;
}
