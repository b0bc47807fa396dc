/** What the other files of a directory contribute to the salvage of its `db`. Pure. */
import type { SalvageOptions } from "../../salvage/salvage.ts";
import { historyOf, membersOf, ownContentOf } from "../judge.ts";
import type { DirectoryFacts } from "../read-directory.ts";

/** A log that belongs to another member is left out. */
export function salvageOptionsOf(facts: DirectoryFacts): SalvageOptions {
  const { layout, start } = facts;
  const history = historyOf(facts);
  const members = membersOf(facts);
  const newest = start?.snapshots.toSorted((a, b) => b.index - a.index)[0];
  return {
    path: layout.dbPath,
    log: history && { walDirectory: layout.walDir, history },
    cluster:
      members.length === 0
        ? undefined
        : {
            members,
            clusterVersion: ownContentOf(facts)?.clusterVersion ?? newest?.clusterVersion,
          },
  };
}
