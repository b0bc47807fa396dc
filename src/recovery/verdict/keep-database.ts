/**
 * The way out for a `db` whose only fault is its sum: the file stays as it is, and adopts the sum of the pages that it has. A wrong sum never heals,
 * so without this a mistake in the bookkeeping would force a salvage of an intact file.
 */
import { silentLog, type Platform } from "../../base/platform/index.js";
import { openBolt } from "../../storage/bolt/index.js";
import type { DirectoryFacts } from "./read-directory.js";
import { copyDatabaseAside } from "./repair.js";

/**
 * Rewrites one meta page. It keeps a copy first, because the member's next commits overwrite the free pages, which may have the lost keys.
 *
 * @returns what was done, in sentences
 * @throws BoltError, DiskError
 */
export async function keepDatabase(
  { disk, clock }: Pick<Platform, "disk" | "clock">,
  { layout }: DirectoryFacts,
): Promise<string[]> {
  const copied = await copyDatabaseAside(disk, layout.dbPath);
  const options = { create: false, pageSum: "replace" } as const;
  const database = await openBolt({ disk, clock, log: silentLog }, layout.dbPath, options);
  try {
    await database.makeDurable();
  } finally {
    await database.close();
  }
  return [
    copied,
    "Gave db the sum of the pages that it has. Any key, lease, user or role in it may be missing or out of date.",
  ];
}
