/** Collects what the other files of a data directory contribute to the salvage of its `db`. */
import type { SalvageOptions } from "../../salvage/salvage.ts";
import type { DirectoryFacts } from "../read-directory.ts";
import { membersOf } from "../rules/membership.ts";
import { historyOf, ownContentOf } from "../rules/own-files.ts";

/**
 * Returns the options with the log, unless that belongs to another member, and with the members and
 * the version of the cluster, in case that `db` has lost them.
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
