/** Whose a damaged `db` is, and how far it had applied the log. */
import type { Disk } from "../../base/platform/index.js";
import { DamagedFile } from "../../storage/bolt/salvage/damaged-file.js";
import type { DatabaseFacts } from "../../storage/data-directory/index.js";
import { BUCKETS } from "../../storage/mvcc/index.js";
import { readRoot, type Root } from "./file/state.js";

/** The IDs of the members in hexadecimal, after an entry. */
export type StoredMembership = Pick<DatabaseFacts, "members" | "removedMembers" | "consistentIndex">;

/** Undefined if a part of it is lost. */
export function membershipOf({ tables, index }: Pick<Root, "tables" | "index">): StoredMembership | undefined {
  const [members, removed] = [tables.get(BUCKETS.members), tables.get(BUCKETS.membersRemoved)];
  if (members?.isWhole !== true || removed?.isWhole !== true) return undefined;
  return { members: [...members.rows.keys()], removedMembers: [...removed.rows.keys()], consistentIndex: index };
}

/** That of the newest transaction whose root is readable. No page with keys is read. @throws DiskError */
export async function readMembership(disk: Disk, path: string): Promise<StoredMembership | undefined> {
  const opened = await disk.open(path, "read");
  try {
    const file = new DamagedFile(opened, path, await opened.size());
    for (const meta of file.metas) {
      const root = readRoot(file, meta.root);
      if ("tables" in root)
        return membershipOf(root) ?? { members: [], removedMembers: [], consistentIndex: root.index };
    }
    return undefined;
  } finally {
    await opened.close();
  }
}
