/**
 * Some repairs of a data directory replace the member's log (`repair.ts`). This file writes the new
 * log, and makes the snapshot at which it begins.
 *
 * The state that a repair keeps has applied the entries up to `recovery.index`. The new log has a
 * snapshot record at that index, followed by the old log's entries up to `recovery.reach`. So the
 * member looks as if it had made a snapshot there, and had purged everything before it.
 */
import { equalBytes } from "../../base/binary/bytes.ts";
import { invariant } from "../../base/errors.ts";
import type { Platform } from "../../base/platform/platform.ts";
import type { ConfState, Entry, HardState, Snapshot } from "../../base/proto/raft.ts";
import { encodeWalMetadata } from "../../base/proto/wal.ts";
import { SnapshotData } from "../../server/member/snapshots/snapshot-data.ts";
import { computeClusterId, parseMemberId } from "../../storage/membership/member.ts";
import { SnapshotStore } from "../../storage/snap/snapshot-store.ts";
import { createWal } from "../../storage/wal/create.ts";
import type { IndexRange } from "../../storage/wal/index-ranges.ts";
import { type ScannedRecord, scanWal } from "../../storage/wal/scan.ts";
import type { WalWriter } from "../../storage/wal/writer.ts";
import { confStateOfDatabase } from "../replay/configuration.ts";
import { v2StoreAt } from "../restore/v2-content.ts";
import type { DirectoryFacts } from "../verdict/read-directory.ts";
import type { DatabaseContent } from "../verdict/read/read-database.ts";
import type { SnapshotReading } from "../verdict/read/read-snapshots.ts";
import { historyOf, ownContentOf } from "../verdict/rules/own-files.ts";
import type { Recovery } from "../verdict/verdict.ts";

type RepairPlatform = Pick<Platform, "disk" | "clock" | "log">;

/** What the new log is made from. */
export interface NewLogSource {
  readonly facts: DirectoryFacts;
  readonly recovery: Recovery;
  /** The database that the member will have. It may be undefined if `recovery.index` is 0. */
  readonly content: DatabaseContent | undefined;
}

/** Entries are copied in batches of about this size. */
const BATCH_BYTES = 1024 * 1024;

/**
 * Creates the new log in the directory `path`, and syncs it.
 *
 * @param segmentBytes the size of its segments, or undefined for the size that a member uses
 */
export async function writeNewLog(
  platform: RepairPlatform,
  path: string,
  { facts, recovery, content }: NewLogSource,
  segmentBytes: number | undefined,
): Promise<void> {
  const wal = await createWal(platform, path, walMetadataOf(facts), {
    prepareNextSegment: false,
    ...(segmentBytes === undefined ? {} : { segmentBytes }),
  });
  try {
    // 1. Record the snapshot, and the hard state. The hard state comes before the entries, so that
    //    its term covers their terms.
    const { index, reach } = recovery;
    const hardState = hardStateOf(facts, content);
    if (index > 0) await wal.saveSnapshot(snapshotMetadataOf(facts, index, content!));
    await wal.save({ ...hardState, commit: index }, []);

    // 2. Copy the entries. The commit index must end up between the snapshot and the last entry.
    const commit = Math.max(index, Math.min(hardState.commit, reach));
    const finalState = { ...hardState, commit };
    if (reach > index) {
      await copyEntries(platform, facts, wal, { low: index + 1, high: reach }, finalState);
    }
    await wal.save(finalState, []);
    await wal.sync();
  } finally {
    await wal.close();
  }
}

/** Returns the encoded IDs of the member and the cluster. */
function walMetadataOf(facts: DirectoryFacts): Uint8Array {
  const metadata = historyOf(facts)?.metadata;
  if (metadata !== undefined && metadata.length > 0) return metadata;

  // Without a log, calculate the ID that a cluster gets when this member bootstraps it alone.
  const members = ownContentOf(facts)?.members ?? [];
  invariant(members.length === 1, "only a cluster of one can be repaired without a log");
  const nodeId = members[0]!.id;
  return encodeWalMetadata({ nodeId, clusterId: computeClusterId([nodeId]) });
}

/**
 * Returns a hard state with the highest term that the log or `db` shows, and the vote in that term
 * if the log has it. A lost vote does no harm: in a cluster of one, the member can vote again, and
 * in a larger cluster it abstains until it has caught up.
 */
function hardStateOf(facts: DirectoryFacts, content: DatabaseContent | undefined): HardState {
  const history = historyOf(facts);
  const logged = history?.hardState ?? { term: 0, vote: 0n, commit: 0 };
  const lastEntryTerm = history?.termAt(history.lastIndex) ?? 0;
  const term = Math.max(1, logged.term, content?.facts.term ?? 0, lastEntryTerm);
  return { term, vote: term === logged.term ? logged.vote : 0n, commit: logged.commit };
}

/**
 * Copies a range of entries from the old log. They keep the order that they have there, so an entry
 * that was overwritten is overwritten again.
 */
async function copyEntries(
  platform: RepairPlatform,
  facts: DirectoryFacts,
  wal: WalWriter,
  { low, high }: IndexRange,
  finalState: HardState,
): Promise<void> {
  let commit = low - 1;
  let lastCopiedIndex = low - 1;
  let batch: Entry[] = [];
  let batchBytes = 0;
  for await (const record of scanOwnRecords(platform, facts, low - 1)) {
    if (record.kind === "state") {
      const loggedCommit = Math.min(record.hardState.commit, lastCopiedIndex, finalState.commit);
      commit = Math.max(commit, loggedCommit);
    }
    if (record.kind !== "entry") continue;
    const { type, term, index, data } = record.entry;
    if (index < low || index > high) continue;

    batch.push({ type, term, index, data: data.slice() });
    lastCopiedIndex = index;
    batchBytes += data.length;
    if (batchBytes < BATCH_BYTES) continue;

    // Each batch gets the commit index so far, because a replay holds entries in memory until a
    // hard state commits them.
    await wal.save({ ...finalState, commit }, batch);
    batch = [];
    batchBytes = 0;
  }
  await wal.save(undefined, batch);
}

/** Yields the old log's records, except those in misplaced segments or another member's segments. */
async function* scanOwnRecords(
  platform: RepairPlatform,
  facts: DirectoryFacts,
  fromIndex: number,
): AsyncGenerator<ScannedRecord> {
  const usedSegments = new Set(historyOf(facts)?.segments.map(({ name }) => name));
  if (usedSegments.size === 0) return;

  const ownMetadata = walMetadataOf(facts);
  let isOwnSegment = true;
  for await (const record of scanWal(platform, facts.layout.walDir, { fromIndex })) {
    if (record.kind === "metadata") isOwnSegment = equalBytes(record.metadata, ownMetadata);
    if (isOwnSegment && usedSegments.has(record.segment)) yield record;
  }
}

/** Makes the content of the `.snap` file at the index where the new log begins. */
export async function makeSnapshot(
  platform: RepairPlatform,
  facts: DirectoryFacts,
  index: number,
  content: DatabaseContent,
): Promise<Snapshot> {
  const { members, clusterVersion } = content;
  const removed = content.facts.removedMembers.map(parseMemberId);

  // `db` has no keys of the v2 API. They are kept from an older snapshot and the entries after it.
  const olderFile = newestSnapshotUpTo(facts, index);
  const store = new SnapshotStore(platform, facts.layout.snapDir, { readOnly: true });
  const olderSnapshot = olderFile === undefined ? undefined : await store.read(olderFile.name);
  const records = scanOwnRecords(platform, facts, olderSnapshot?.metadata.index ?? 0);
  const lastCommittedIndex = Math.min(index, historyOf(facts)?.hardState.commit ?? 0);
  const v2Store = await v2StoreAt(olderSnapshot, records, lastCommittedIndex);

  const data = new SnapshotData(v2Store).encode({ members, removed, clusterVersion });
  return { metadata: snapshotMetadataOf(facts, index, content), data };
}

/** Returns the newest usable `.snap` file that is not after `index`. */
export function newestSnapshotUpTo(
  { snapshots }: DirectoryFacts,
  index: number,
): SnapshotReading | undefined {
  return snapshots.findLast((snapshot) => snapshot.state === "usable" && snapshot.index <= index);
}

function snapshotMetadataOf(
  facts: DirectoryFacts,
  index: number,
  content: DatabaseContent,
): { readonly index: number; readonly term: number; readonly confState: ConfState } {
  const stored = { ...content, consistentIndex: content.facts.consistentIndex };
  const confState = confStateOfDatabase(stored, historyOf(facts));
  return { index, term: termAt(facts, index, content), confState };
}

/** Returns the term of the last entry that the database has applied. etcd 3.4 does not store it. */
function termAt(facts: DirectoryFacts, index: number, content: DatabaseContent): number {
  if (content.facts.term !== 0) return content.facts.term;
  const loggedTerm = historyOf(facts)?.termAt(index) ?? 0;
  return loggedTerm !== 0 ? loggedTerm : hardStateOf(facts, content).term;
}
