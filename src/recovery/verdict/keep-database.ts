/**
 * The way out for a `db` whose only fault is its sum: the file stays as it is, and adopts the sum of the pages that it has. A wrong sum never heals,
 * so without this a mistake in the bookkeeping would force a salvage of an intact file.
 */
import { silentLog, type Platform } from "../../base/platform/index.js";
import { openBolt } from "../../storage/bolt/index.js";
import type { DirectoryFacts } from "./read-directory.js";

/** Rewrites one meta page. Returns what was done, as a sentence. @throws BoltError, DiskError */
export async function keepDatabase(
  { disk, clock }: Pick<Platform, "disk" | "clock">,
  { layout }: DirectoryFacts,
): Promise<string> {
  const options = { create: false, pageSum: "replace" } as const;
  const database = await openBolt({ disk, clock, log: silentLog }, layout.dbPath, options);
  try {
    await database.makeDurable();
  } finally {
    await database.close();
  }
  return "Gave db the sum of the pages that it has. Any key, lease, user or role in it may be missing or out of date.";
}
