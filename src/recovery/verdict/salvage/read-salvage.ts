/**
 * Finds out what a salvage of a damaged `db` would keep, where nothing else brings everything back.
 * Changes nothing.
 */
import { SalvageError } from "../../salvage/errors.ts";
import {
  type SalvageDependencies,
  type SalvageOptions,
  withSalvage,
} from "../../salvage/salvage.ts";
import { isDatabaseForeign, isOfAnotherCluster, judge, lossAfter } from "../judge.ts";
import type { DirectoryFacts } from "../read-directory.ts";
import { salvageOptionsOf } from "./options.ts";

/**
 * The facts with `salvage`, if one is needed and possible.
 *
 * @throws SalvageError for a source that cannot be used
 */
export async function withSalvageFacts(
  d: SalvageDependencies,
  facts: DirectoryFacts,
  {
    sources = [],
    basis,
    onProgress,
  }: Pick<SalvageOptions, "sources" | "basis" | "onProgress"> = {},
): Promise<DirectoryFacts> {
  if (facts.elsewhere !== undefined || !needsSalvage(facts)) return facts;
  const others = sources.filter((path) => path !== facts.layout.dbPath);
  try {
    const { membership, ...outcomes } = await withSalvage(
      d,
      { ...salvageOptionsOf(facts), sources: others, basis, onProgress },
      (salvage) => ({
        report: salvage.report,
        appliedIndexMin: salvage.appliedIndexMin,
        other: salvage.other,
        membership: salvage.membership,
      }),
    );
    // The damage may have hidden from a start whose file it is.
    if (membership !== undefined && isOfAnotherCluster(facts, membership)) return facts;
    return outcomes.report.damage.length === 0
      ? facts
      : { ...facts, salvage: { ...outcomes, sources: others } };
  } catch (error) {
    if (error instanceof SalvageError && error.code === "SALVAGE_NOTHING") return facts;
    throw error;
  }
}

function needsSalvage(facts: DirectoryFacts): boolean {
  const { db } = facts;
  if (db.state !== "damaged" || db.refusal.code === "DATA_DIR_UNUSABLE") return false;
  const { starts, refusal, recovery } = judge(facts);
  if (starts || refusal?.code === "DATA_DIR_NEWER" || isDatabaseForeign(facts, refusal)) {
    return false;
  }
  // Without the index of db, only its pages can show that the log is an old copy.
  if (db.content === undefined && facts.remains === undefined) return true;
  return recovery === undefined || lossAfter(facts, recovery.reach) !== null;
}
