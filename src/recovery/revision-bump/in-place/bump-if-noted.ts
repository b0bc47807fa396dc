/**
 * Makes the revision jump ahead after the only voter of a cluster has lost writes.
 *
 * The member would give the revisions of the lost writes to new writes, and a watcher that has seen
 * them would miss the new changes. So a command that gives up writes first leaves a marker file,
 * the loss note, in the data directory (`storage/data-directory/revision-bumps.ts`). Before the
 * member serves again, this file finds the note, and makes the revision jump ahead.
 *
 * etcd's log has no entry for such a jump. Instead, the member receives a snapshot from itself: its
 * state after the whole log, with the bumped revision, at the index after its last entry. No entry
 * has that index, so nothing that replays the log can pass the bump. A member that joins, the
 * backup and `recover` all need a database from after it. The files are those of a leader's
 * snapshot, and are written in the same order, so etcd can start after a crash at any step.
 *
 * The note is removed last. A crash may repeat the bump, which does no harm, but cannot lose it.
 */
import { uint64Bytes } from "../../../base/binary/bytes.ts";
import { utf8FromText } from "../../../base/binary/text.ts";
import { silentLog } from "../../../base/platform/log.ts";
import type { Platform } from "../../../base/platform/platform.ts";
import { decodeWalMetadata } from "../../../base/proto/wal.ts";
import { MemberError } from "../../../server/member/errors.ts";
import { logReceivedSnapshot } from "../../../server/member/log/received-snapshot.ts";
import { SnapshotData } from "../../../server/member/snapshots/snapshot-data.ts";
import { loggedMemberIds } from "../../../server/member/start/plan/member-ids.ts";
import type { StartPlan } from "../../../server/member/start/plan/start-plan.ts";
import { adoptDatabase } from "../../../server/member/start/steps/database-file.ts";
import { openBolt } from "../../../storage/bolt/open.ts";
import { readDatabaseFacts } from "../../../storage/data-directory/database-facts.ts";
import type { Layout } from "../../../storage/data-directory/layout.ts";
import {
  isLossNoted,
  maybeLackOfSpace,
  type RevisionBump,
  readNotedCommitIndex,
  recordRevisionBump,
  removeLossNote,
} from "../../../storage/data-directory/revision-bumps.ts";
import { META_BUCKET, META_KEYS } from "../../../storage/mvcc/backend/meta-keys.ts";
import type { LogPoint } from "../../../storage/membership/forks.ts";
import { confStateOfMembers } from "../../../storage/membership/stored-members.ts";
import { snapshotName } from "../../../storage/snap/format.ts";
import { SnapshotStore } from "../../../storage/snap/snapshot-store.ts";
import type { LogHistory } from "../../../storage/wal/history/log-history.ts";
import { openWalWithin } from "../../../storage/wal/open.ts";
import { scanWal } from "../../../storage/wal/scan.ts";
import { replay } from "../../replay/replay.ts";
import { bumpedRevision, writeRevisionBump } from "../revision-bump.ts";
import { v2StoreAt } from "../../restore/v2-content.ts";
import { judge } from "../../verdict/judge.ts";
import { readDirectory, type DirectoryFacts } from "../../verdict/read-directory.ts";
import { repairDirectory } from "../../repair/repair.ts";
import { membersOf } from "../../verdict/rules/membership.ts";
import { UncommittedKeyValues } from "./uncommitted-key-values.ts";

type Dependencies = Pick<Platform, "disk" | "clock" | "log">;

/** The suffix of the copy of `db`. A server removes `db.tmp*` when it starts. */
const COPY_SUFFIX = ".tmp.raise";

export interface RevisionBumpOptions {
  /**
   * Set if a forced start (as with `--force-new-cluster`) is about to remove the other voters. The
   * loss note is then kept until they are gone.
   */
  readonly isAboutToForce?: boolean;
  /** The size of the log's segments. By default, it is the size that a member uses. */
  readonly segmentBytes?: number;
}

/**
 * Carries out the bump that `noteLoss` has asked for, in a directory that no server uses. After a
 * failure, the note stays.
 *
 * @returns the bump, or undefined if none was due or possible
 * @throws MemberError `DATA_DIR_UNUSABLE` if there is no free space for a copy of `db`; the error
 *   of any module that has failed
 */
export async function bumpRevisionIfNoted(
  { disk, clock }: Pick<Platform, "disk" | "clock">,
  layout: Layout,
  options: RevisionBumpOptions = {},
): Promise<RevisionBump | undefined> {
  if (!(await isLossNoted(disk, layout))) return undefined;

  const platform = { disk, clock, log: silentLog };
  const { isAboutToForce = false, ...walOptions } = options;
  const readOptions = { walDir: layout.walDir, ...walOptions };
  const facts = await readDirectory(platform, layout.dataDir, readOptions);
  const { plan, fallsBack, recovery } = judge(facts);

  // There is no plan if a start would fail: the repair is not complete yet, or a server is running.
  if (plan === undefined) return undefined;

  // One of several voters cannot bump alone. Nor does it need to: it gets the lost entries from the
  // leader.
  if (logsOtherVoter(facts)) {
    if (!isAboutToForce) await removeLossNote(disk, layout);
    return undefined;
  }

  // If `db` must go back to its previous transaction, do that first. A start would do the same, but
  // would then serve without the bump.
  if (fallsBack && recovery !== undefined) {
    await repairDirectory(platform, facts, recovery, walOptions);
    return bumpRevisionIfNoted(platform, layout, options);
  }
  return sendSnapshotToSelf(platform, layout, facts.start!.log, plan, walOptions);
}

/**
 * Whether the log shows a voter besides this member. The log decides who is a member, because `db`
 * may not have applied the removals of a forced start yet.
 */
function logsOtherVoter(facts: DirectoryFacts): boolean {
  const { log } = facts.start!;
  const ownId = decodeWalMetadata(log.metadata).nodeId;
  const learnerIds = membersOf(facts)
    .filter(({ isLearner }) => isLearner)
    .map(({ id }) => id);
  return loggedMemberIds(log).some((id) => id !== ownId && !learnerIds.includes(id));
}

/** Makes the bumped state, and installs it as if a leader had sent it. */
async function sendSnapshotToSelf(
  platform: Dependencies,
  layout: Layout,
  log: LogHistory,
  plan: StartPlan,
  walOptions: Pick<RevisionBumpOptions, "segmentBytes">,
): Promise<RevisionBump | undefined> {
  const { disk, clock } = platform;
  const copyPath = layout.dbPath + COPY_SUFFIX;
  // The copy usually does not exist when this is called.
  const removeCopy = (): Promise<void> => disk.removeFile(copyPath).catch(() => undefined);

  // Opening the log for writing also locks servers out.
  const logStart = plan.snapshot ?? plan.record ?? { index: 0, term: 0 };
  const { writer: wal } = await openWalWithin(0, platform, layout.walDir, logStart, walOptions);
  try {
    // 1. Install a database that a leader has sent, as a start would. Then check the free space,
    //    without the copy that an interrupted bump may have left.
    const snapshots = new SnapshotStore(platform, layout.snapDir);
    if (plan.database === "received") {
      await adoptDatabase(disk, layout, snapshots.databasePath(logStart.index));
    }
    await removeCopy();
    const lackOfSpace = await maybeLackOfSpace(disk, layout);
    if (lackOfSpace !== undefined) throw new MemberError("DATA_DIR_UNUSABLE", lackOfSpace);

    // 2. Apply the whole log to a copy of `db`. That must come before the bump, because an entry
    //    may compare a revision that an earlier entry has made.
    const uncommitted = new UncommittedKeyValues(await readNotedCommitIndex(disk, layout));
    const replayed = await replay(platform, {
      ...(plan.database === "create" ? {} : { base: layout.dbPath }),
      walDir: layout.walDir,
      database: copyPath,
      onEntry: (applied) => uncommitted.onEntry(applied),
    });
    // If entries are left, a forced start was interrupted, and its removals are not committed.
    if (replayed.index < log.lastIndex) return undefined;

    // 3. Bump the revision in the copy, and move the copy to the index after the last entry.
    const point = { index: replayed.index + 1, term: Math.max(log.hardState.term, replayed.term) };
    const revisionMin = bumpedRevision(replayed.revision, clock);
    const revision = await bumpDatabase(platform, copyPath, revisionMin, point, uncommitted);
    const bump = { index: point.index, from: replayed.revision, to: revision };

    // 4. Gather the content of the `.snap` file: the members, and any keys of the v2 API.
    const membership = (await readDatabaseFacts(platform, copyPath)).membership!;
    const oldSnapshot =
      plan.snapshot === undefined
        ? undefined
        : await snapshots.read(snapshotName(logStart.term, logStart.index));
    const records = scanWal(platform, layout.walDir, { fromIndex: logStart.index });
    const v2Store = await v2StoreAt(oldSnapshot, records, Infinity);
    const metadata = { ...point, confState: confStateOfMembers(membership.members) };

    // 5. Commit the whole log. Readers would take uncommitted entries before a snapshot for entries
    //    that the snapshot has replaced. Then record the bump in `raises.json`. That comes before
    //    step 6 leaves a gap in the log, which readers would otherwise take for lost entries.
    const hardState = { ...log.hardState, commit: Math.max(log.hardState.commit, log.lastIndex) };
    await wal.save(hardState, []);
    await wal.sync();
    await recordRevisionBump(disk, layout, bump);

    // 6. Write the database, the `.snap` file and the record in the log, in this order. A start
    //    that found the `.snap` file without its database would conclude that entries are lost.
    const receivedPath = snapshots.databasePath(point.index);
    await disk.rename(copyPath, receivedPath);
    await disk.syncFolder(layout.snapDir);
    await snapshots.save({ metadata, data: new SnapshotData(v2Store).encode(membership) });
    await logReceivedSnapshot(wal, hardState, {
      metadata,
      hardState: { ...hardState, term: point.term },
      entries: [],
    });

    // 7. Replace `db`, and only then remove the note.
    await adoptDatabase(disk, layout, receivedPath);
    await removeLossNote(disk, layout);
    return bump;
  } finally {
    await removeCopy();
    await wal.close();
  }
}

/**
 * Bumps the revision of a database that is not in use, and stores `point` as its consistent index
 * and term. Returns the new revision: `revisionMin`, plus one for each key in `uncommitted`. Those
 * keys are put again, so that they get new mod revisions.
 */
async function bumpDatabase(
  platform: Dependencies,
  path: string,
  revisionMin: number,
  point: LogPoint,
  uncommitted: UncommittedKeyValues,
): Promise<number> {
  const database = await openBolt(platform, path, { create: false });
  try {
    const transaction = database.beginWrite();
    const revision = uncommitted.putAgain(transaction, revisionMin);
    writeRevisionBump(transaction, () => revision);

    const meta = transaction.createBucketIfNotExists(utf8FromText(META_BUCKET));
    meta.put(META_KEYS.consistentIndex, uint64Bytes(point.index));
    meta.put(META_KEYS.term, uint64Bytes(point.term));
    await transaction.commit();
    return revision;
  } finally {
    await database.close();
  }
}
