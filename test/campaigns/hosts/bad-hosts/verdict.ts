/** Judges one row of the campaign: what Walnut and etcd did on the same host. */

/** From worst to best. A server that `explains` has stopped with an error that names the cause. */
const GRADES = ["fails", "explains", "serves"] as const;

/** What a server did on a host. `broken` is a failure of the campaign's own set-up. */
export interface Outcome {
  readonly grade: (typeof GRADES)[number] | "broken";
  readonly detail: string;
}

export interface Verdict {
  readonly passes: boolean;
  readonly text: string;
}

/** The page that names the hosts on which Walnut is worse than etcd. The README links to it. */
export const LIMITS_PAGE = "docs/reference/systems.md";

/** The section "Limits" of a page, on one line. */
export function limitsIn(page: string): string {
  return (/^## Limits\n([^]*?)^## /m.exec(page)?.[1] ?? "").replace(/\s+/g, " ");
}

/**
 * @param limit the words with which the manual's limits must name this host, if Walnut may be worse
 *   on it
 * @param limits the result of `limitsIn`
 */
export function judge(
  walnut: Outcome,
  etcd: Outcome,
  limit: string | undefined,
  limits: string,
): Verdict {
  if (walnut.grade === "broken" || etcd.grade === "broken") {
    return { passes: false, text: "SET-UP FAILED" };
  }
  // A wrong set-up makes both servers fail, and must not pass as a tie.
  if (walnut.grade === "fails" && etcd.grade === "fails") {
    return { passes: false, text: "BOTH FAIL" };
  }
  const lead = GRADES.indexOf(walnut.grade) - GRADES.indexOf(etcd.grade);
  if (lead >= 0) return { passes: true, text: lead === 0 ? "same" : "better" };
  if (limit === undefined) return { passes: false, text: "WORSE" };
  if (limits.includes(limit)) return { passes: true, text: "worse, a limit" };
  return { passes: false, text: `WORSE, and the manual's limits lack "${limit}"` };
}
