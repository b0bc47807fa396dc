/**
 * A salvage makes a new database from what is left of a damaged `db`. This file finds out what a
 * salvage would keep, without changing any file. A salvage reads every page of `db`, so it is
 * planned only if no other repair is known to bring everything back.
 */
import { SalvageError } from "../../salvage/errors.ts";
import {
  type SalvageDependencies,
  type SalvageOptions,
  withSalvage,
} from "../../salvage/salvage.ts";
import { judge } from "../judge.ts";
import type { DirectoryFacts } from "../read-directory.ts";
import { lossAfter } from "../rules/loss.ts";
import { isDatabaseForeign, isOfAnotherCluster } from "../rules/own-files.ts";
import { salvageOptionsOf } from "./options.ts";

/**
 * Adds `salvage` to the facts, if a salvage is needed and possible.
 *
 * @throws SalvageError for a source that cannot be used
 */
export async function withSalvageFacts(
  dependencies: SalvageDependencies,
  facts: DirectoryFacts,
  options: Pick<SalvageOptions, "sources" | "basis" | "onProgress"> = {},
): Promise<DirectoryFacts> {
  if (facts.elsewhere !== undefined || !needsSalvage(facts)) return facts;

  const { basis, onProgress } = options;
  const sources = (options.sources ?? []).filter((path) => path !== facts.layout.dbPath);
  try {
    const { membership, ...outcome } = await withSalvage(
      dependencies,
      { ...salvageOptionsOf(facts), sources, basis, onProgress },
      ({ report, appliedIndexMin, other, membership }) => ({
        report,
        appliedIndexMin,
        other,
        membership,
      }),
    );

    // A `db` of another cluster must not be salvaged. Check that again, because the earlier checks
    // may have been unable to read its members.
    if (membership !== undefined && isOfAnotherCluster(facts, membership)) return facts;
    if (outcome.report.damage.length === 0) return facts;
    return { ...facts, salvage: { ...outcome, sources } };
  } catch (error) {
    if (error instanceof SalvageError && error.code === "SALVAGE_NOTHING") return facts;
    throw error;
  }
}

function needsSalvage(facts: DirectoryFacts): boolean {
  const { db } = facts;
  if (db.state !== "damaged" || db.refusal.code === "DATA_DIR_UNUSABLE") return false;

  const { starts, refusal, recovery } = judge(facts);
  if (starts || refusal?.code === "DATA_DIR_NEWER") return false;
  if (isDatabaseForeign(facts, refusal)) return false;

  // If the consistent index of `db` is unknown, the log may be an old copy that ends before `db`.
  // Only a salvage, which reads all pages, can show that.
  if (db.content === undefined && facts.remains === undefined) return true;
  return recovery === undefined || lossAfter(facts, recovery.reach) !== null;
}
