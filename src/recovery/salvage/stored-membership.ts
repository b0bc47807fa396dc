/**
 * Reads which members a damaged `db` knows, and how far it had applied the log. With these facts,
 * `walnut doctor` can tell whose directory it is, although the file does not open.
 */
import { latin1FromBytes } from "../../base/binary/text.ts";
import type { Disk } from "../../base/platform/disk.ts";
import { DamagedFile } from "../../storage/bolt/salvage/damaged-file.ts";
import type { DatabaseFacts } from "../../storage/data-directory/database-facts.ts";
import { decodeConfStateJson } from "../../storage/membership/conf-state-json.ts";
import { BUCKETS } from "../../storage/mvcc/backend/backend.ts";
import { META_KEYS } from "../../storage/mvcc/backend/meta-keys.ts";
import { isRoot, readRoot, type Root } from "./file/root.ts";

/** The hexadecimal IDs of the current and the removed members, as of the entry `consistentIndex`. */
export type StoredMembership = Pick<
  DatabaseFacts,
  "members" | "removedMembers" | "consistentIndex"
>;

/**
 * What is left of the membership in a damaged `db`. If the bucket of the members or that of the
 * removed members is incomplete, all lists are empty, and only `consistentIndex` is known.
 */
export interface MembershipRemains extends StoredMembership, Pick<DatabaseFacts, "voters"> {
  /** The stored form of each member. */
  readonly records: readonly Uint8Array[];
}

/** Returns the membership of a transaction, or undefined if a part of it is lost. */
export function membershipOf({
  smallBuckets,
  appliedIndex,
}: Pick<Root, "smallBuckets" | "appliedIndex">): StoredMembership | undefined {
  const members = smallBuckets.get(BUCKETS.members);
  const removedMembers = smallBuckets.get(BUCKETS.membersRemoved);
  if (members?.isComplete !== true || removedMembers?.isComplete !== true) return undefined;
  return {
    members: [...members.rows.keys()],
    removedMembers: [...removedMembers.rows.keys()],
    consistentIndex: appliedIndex,
  };
}

/** Returns the voters in raft's configuration, or undefined if the configuration is not stored. */
export function votersOf({ smallBuckets }: Pick<Root, "smallBuckets">): DatabaseFacts["voters"] {
  const confState = smallBuckets.get(BUCKETS.meta)?.rows.get(latin1FromBytes(META_KEYS.confState));
  return confState && decodeConfStateJson(confState).voters;
}

/**
 * Reads the membership of the newest transaction to whose root a meta page leads. Returns undefined
 * if neither meta page leads to a readable root. No page of the bucket `key` is read.
 *
 * @throws DiskError
 */
export async function readRemains(
  disk: Disk,
  path: string,
): Promise<MembershipRemains | undefined> {
  const diskFile = await disk.open(path, "read");
  try {
    const file = new DamagedFile(diskFile, path, await diskFile.size());
    for (const meta of file.metas) {
      const root = readRoot(file, meta.root);
      if (isRoot(root)) return remainsOf(root);
    }
    return undefined;
  } finally {
    await diskFile.close();
  }
}

function remainsOf(root: Root): MembershipRemains {
  const membership = membershipOf(root);
  if (membership === undefined) {
    return { members: [], removedMembers: [], consistentIndex: root.appliedIndex, records: [] };
  }
  const records = [...root.smallBuckets.get(BUCKETS.members)!.rows.values()];
  return { ...membership, voters: votersOf(root), records };
}
