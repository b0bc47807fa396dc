/** Finds out what a salvage of a damaged `db` would keep, where nothing else brings everything back. Changes nothing. */
import { SalvageError, withSalvage, type SalvageDependencies, type SalvageOptions } from "../../salvage/index.js";
import { isDatabaseForeign, isOfAnotherCluster, judge, lossAfter } from "../judge.js";
import type { DirectoryFacts } from "../read-directory.js";
import { salvageOptionsOf } from "./options.js";

/**
 * The facts with `salvage`, if one is needed and possible.
 *
 * @throws SalvageError for a source that cannot be used
 */
export async function withSalvageFacts(
  d: SalvageDependencies,
  facts: DirectoryFacts,
  { sources = [], onProgress }: Pick<SalvageOptions, "sources" | "onProgress"> = {},
): Promise<DirectoryFacts> {
  if (facts.elsewhere !== undefined || !needsSalvage(facts)) return facts;
  const others = sources.filter((path) => path !== facts.layout.dbPath);
  try {
    const { report, membership, indexMin } = await withSalvage(
      d,
      { ...salvageOptionsOf(facts), sources: others, onProgress },
      (salvage) => ({ report: salvage.report, membership: salvage.membership, indexMin: salvage.indexMin }),
    );
    // The damage may have hidden from a start whose file it is.
    if (membership !== undefined && isOfAnotherCluster(facts, membership)) return facts;
    return report.damage.length === 0 ? facts : { ...facts, salvage: { report, indexMin, sources: others } };
  } catch (error) {
    if (error instanceof SalvageError && error.code === "SALVAGE_NOTHING") return facts;
    throw error;
  }
}

function needsSalvage(facts: DirectoryFacts): boolean {
  const { db } = facts;
  if (db.state !== "damaged" || db.refusal.code === "DATA_DIR_UNUSABLE") return false;
  const { starts, refusal, recovery } = judge(facts);
  if (starts || refusal?.code === "DATA_DIR_NEWER" || isDatabaseForeign(facts, refusal)) return false;
  // Without the index of db, only its pages can show that the log is an old copy.
  if (db.content === undefined && facts.remains === undefined) return true;
  return recovery === undefined || lossAfter(facts, recovery.reach) !== null;
}
