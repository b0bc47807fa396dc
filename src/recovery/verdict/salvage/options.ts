/**
 * A salvage makes a new database from a damaged `db` (`recovery/salvage/salvage.ts`). This file
 * collects what the other files of the data directory can contribute to it.
 */
import type { SalvageOptions } from "../../salvage/salvage.ts";
import type { DirectoryFacts } from "../read-directory.ts";
import { membersOf } from "../rules/membership.ts";
import { historyOf, ownContentOf } from "../rules/own-files.ts";

/**
 * Returns the options for the salvage. They include the log, unless it belongs to another member.
 * They also include the cluster's members and version, because `db` may have lost them.
 */
export function salvageOptionsOf(facts: DirectoryFacts): SalvageOptions {
  const { layout, start } = facts;
  const history = historyOf(facts);
  const members = membersOf(facts);
  const newestSnapshot = start?.snapshots.toSorted((a, b) => b.index - a.index)[0];
  const clusterVersion = ownContentOf(facts)?.clusterVersion ?? newestSnapshot?.clusterVersion;
  return {
    path: layout.dbPath,
    log: history === undefined ? undefined : { walDir: layout.walDir, history },
    cluster: members.length === 0 ? undefined : { members, clusterVersion },
  };
}
