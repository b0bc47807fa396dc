/** Compares the incidents that `doctor` reports with the fault that was applied. */

/** An element of `incidents` in the JSON of `walnut doctor --endpoints`. */
export interface Incident {
  /** Unix time in milliseconds. */
  readonly time: number;
  readonly kind: string;
  /** The name of the member at fault. */
  readonly member?: string;
  readonly cause?: string;
  readonly sentence: string;
}

export type Verdict = "right" | "unknown" | "wrong";

/** Other kinds of incidents have no cause. */
export const hasCause = ({ kind }: Incident): boolean => kind === "election" || kind === "stall";

/**
 * One incident that blames another cause or another member makes the whole explanation wrong.
 *
 * @param others further members at which the cause was present; they need not be named
 */
export function judge(
  incidents: readonly Incident[],
  cause: string,
  member: string,
  others: readonly string[] = [],
): Verdict {
  const told = incidents.filter(hasCause);
  const affected = [member, ...others];
  const isTrue = ({ cause: named, member: blamed = "" }: Incident): boolean =>
    named === "unknown" ? !blamed || affected.includes(blamed) : named === cause && affected.includes(blamed);
  if (!told.every(isTrue)) return "wrong";
  return told.some((each) => each.cause === cause && each.member === member) ? "right" : "unknown";
}
