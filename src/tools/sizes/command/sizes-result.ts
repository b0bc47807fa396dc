/** What `sizes` has found out, which it prints as text or as JSON. */
import type { PrefixQuota } from "../../../server/reports/quota-page.ts";
import type { Advice } from "../size-advice.ts";
import type { SizesReport } from "../sizes.ts";

export interface SizesResult {
  /** The path of the database, or the URL of its member. */
  readonly name: string;
  readonly report: SizesReport;
  /** The commands that would reclaim space, or let the member accept writes again. */
  readonly advice: readonly Advice[];
  /** The prefix quotas with their use. Only a running member reports them. */
  readonly quotas: readonly PrefixQuota[];
}
