/**
 * Repairs a member's data directory, for `walnut doctor --fix` and autopilot.
 * `recovery/verdict/judge.ts` has chosen the repair, and the state of the database that it keeps.
 * The member keeps its ID, its name and its role in the cluster.
 *
 * If the log fits the state that is kept, only `db` changes, and a torn end is cut off. Otherwise
 * the member gets a new log, which begins with a snapshot of that state (`new-log.ts`).
 *
 * A repair works on what may be the last copy of the data, and may itself be interrupted. So:
 *
 * - It deletes none of the member's files. A file that is replaced is renamed to `NAME.broken`. If
 *   `db` goes back to its previous transaction, only its meta pages are rewritten in place.
 * - The new log is complete and durable before the old log is renamed.
 * - The next repair completes an interrupted repair.
 */
import type { Disk, DiskFile } from "../../base/platform/disk.ts";
import { silentLog } from "../../base/platform/log.ts";
import { joinPath, parentPath } from "../../base/platform/paths.ts";
import type { Platform } from "../../base/platform/platform.ts";
import { renameLockedDirectory } from "../../base/platform/publish.ts";
import { MemberError } from "../../server/member/errors.ts";
import { readDamagedEnd, writeDamagedEnd } from "../../server/member/start/damaged-end.ts";
import { isRecorded } from "../../server/member/start/plan/start-facts.ts";
import { openBolt } from "../../storage/bolt/open.ts";
import { copyDatabaseFile } from "../../storage/data-directory/copy.ts";
import type { Layout } from "../../storage/data-directory/layout.ts";
import { snapshotName } from "../../storage/snap/format.ts";
import { SnapshotStore } from "../../storage/snap/snapshot-store.ts";
import { repairWal } from "../../storage/wal/repair.ts";
import { listSegments, walExists } from "../../storage/wal/segment-files.ts";
import { makeSnapshot, newestSnapshotUpTo, writeNewLog, type NewLogSource } from "./new-log.ts";
import type { DirectoryFacts } from "../verdict/read-directory.ts";
import { readDatabase, type DatabaseContent } from "../verdict/read/read-database.ts";
import type { SnapshotReading } from "../verdict/read/read-snapshots.ts";
import { identityOf } from "../verdict/rules/membership.ts";
import { historyOf, ownContentOf } from "../verdict/rules/own-files.ts";
import type { Recovery } from "../verdict/verdict.ts";

type RepairPlatform = Pick<Platform, "disk" | "clock" | "log">;

/** Moves a file or a directory out of the way, and returns a sentence that says so. */
type MoveAside = (disk: Disk, path: string) => Promise<string>;

/** The suffix of the new log while it is written. */
const UNFINISHED_SUFFIX = ".repairing";
/** The suffix of the new log when it is complete. */
const FINISHED_SUFFIX = ".repaired";
/** The suffix of files that were replaced. etcd and Walnut ignore them. */
const ASIDE_SUFFIX = ".broken";
/** The suffix of the copy of another member's `db`. A server removes `db.tmp*` when it starts. */
const COPY_SUFFIX = ".tmp.copy";

export interface RepairOptions {
  /** The size of the new log's segments. By default, it is the size that a member uses. */
  readonly segmentBytes?: number;
  /** Moves each replaced file. By default, the file is renamed to `NAME.broken`. */
  readonly moveAside?: MoveAside;
}

/**
 * Repairs a directory that no server uses. After a failure, either the old log is still in place,
 * or `completeRepair` can install the new log.
 *
 * @returns sentences that say what was done
 * @throws MemberError `DATA_DIR_LOCKED`; the error of any module that has failed
 */
export async function repairDirectory(
  { disk, clock }: Pick<Platform, "disk" | "clock">,
  facts: DirectoryFacts,
  recovery: Recovery,
  options: RepairOptions = {},
): Promise<string[]> {
  const platform = { disk, clock, log: silentLog };
  const { layout } = facts;
  const setAside = options.moveAside ?? moveAside;
  const report: string[] = [];
  await checkAccess(disk, facts, recovery);

  // 1. Make the repairs that take their own locks. The directory is no worse after either of them.
  if (recovery.from === "previous") {
    report.push(await revertToPreviousTransaction(platform, facts, recovery));
  }
  if (recovery.keepsLog && recovery.from !== "without-db") {
    report.push(...(await cutTornEnd(platform, facts, recovery)));
  }

  const lockedFiles = await lockFiles(disk, layout);
  try {
    // 2. Fetch the `db` of another member. If the log stays, replacing `db` is all that is left.
    if (recovery.source !== undefined) await copyMemberDatabase(disk, recovery.source.path, layout);
    if (recovery.keepsLog) {
      report.push(...(await replaceDatabase(disk, facts, recovery, setAside)));
      return report;
    }

    // 3. Write the new log beside the old log.
    const content =
      recovery.from === "received"
        ? await readReceivedDatabase(platform, facts)
        : (recovery.source?.content ?? ownContentOf(facts));
    const source = { facts, recovery, content };
    await prepareNewLog(platform, source, options.segmentBytes);

    // 4. Make the other files fit the new log.
    report.push(...(await replaceSnapshots(platform, source, setAside)));
    await markMissingEntries(disk, layout, recovery);
    report.push(...(await replaceDatabase(disk, facts, recovery, setAside)));

    // 5. Exchange the logs. The record of outcomes goes with the old log. If it cannot be removed,
    //    that is no reason to fail, since a reader believes only what fits the new log.
    await disk.removeTree(layout.outcomesDir).catch(() => undefined);
    if (await exists(disk, layout.walDir)) {
      const lockedSegments = lockedFiles.filter(({ path }) => path !== layout.dbPath);
      const moveOldLog = (): Promise<string> => setAside(disk, layout.walDir);
      report.push(await renameLockedDirectory(moveOldLog, () => closeFiles(lockedSegments)));
    }
    await completeRepair(disk, layout);
    report.push(describeNewLog(recovery));
    return report;
  } finally {
    await closeFiles(lockedFiles);
  }
}

/**
 * Gives a complete new log its final name, if the old log has been moved aside. That is the last
 * step of a repair, and also completes an interrupted one. Returns whether there was such a log.
 */
export async function completeRepair(disk: Disk, { walDir }: Layout): Promise<boolean> {
  const finishedPath = walDir + FINISHED_SUFFIX;
  if (await exists(disk, walDir)) return false;
  if (!(await walExists(disk, finishedPath))) return false;

  await disk.rename(finishedPath, walDir);
  await disk.syncFolder(parentPath(walDir));
  return true;
}

/**
 * Tries again to read the files for which this user had no permission, if the repair or the next
 * start needs them. So a repair fails before its first change, and does not stop halfway.
 *
 * @throws DiskError `DISK_DENIED`
 */
async function checkAccess(disk: Disk, facts: DirectoryFacts, recovery: Recovery): Promise<void> {
  const { layout, markerError, snapshots } = facts;
  if (markerError?.code === "DISK_DENIED") await readDamagedEnd(disk, layout);

  const history = historyOf(facts);
  const baseIndex = newestSnapshotUpTo(facts, recovery.index)?.index ?? 0;
  const store = new SnapshotStore({ disk, log: silentLog }, layout.snapDir, { readOnly: true });
  for (const snapshot of snapshots) {
    if (snapshot.state !== "not readable by this user") continue;
    const isOnlyRenamed = !recovery.keepsLog && snapshot.index > recovery.reach;
    if (isOnlyRenamed) continue;

    const isAheadOfDatabase = snapshot.index > recovery.index;
    const isBetterBase =
      snapshot.index > baseIndex && history !== undefined && isRecorded(history, snapshot);
    if (isAheadOfDatabase || isBetterBase) await store.read(snapshot.name);
  }
}

/** Makes the previous transaction of `db` its newest transaction. */
async function revertToPreviousTransaction(
  platform: RepairPlatform,
  { layout, previous }: DirectoryFacts,
  recovery: Recovery,
): Promise<string> {
  const database = await openBolt(platform, layout.dbPath, { create: false, txid: previous!.txid });
  try {
    // The marker comes first, because only the damaged transaction may show that entries are
    // missing.
    await markMissingEntries(platform.disk, layout, recovery);
    await database.makeDurable();
  } finally {
    await database.close();
  }
  return `Set db back to its previous transaction, which has the entries up to ${recovery.index}.`;
}

/** Truncates the log before its torn end, if it has one. */
async function cutTornEnd(
  platform: RepairPlatform,
  { layout, start }: DirectoryFacts,
  recovery: Recovery,
): Promise<string[]> {
  if (start?.log.damagedTail === undefined) return [];

  await markMissingEntries(platform.disk, layout, recovery);
  const { brokenCopy } = await repairWal(platform, layout.walDir);
  if (brokenCopy === undefined) return [];
  return [
    `Cut off the torn end of the log after entry ${start.log.lastIndex}. The segment as it was is in ${brokenCopy}.`,
  ];
}

/** Writes the file `damaged-end` if the member must not vote until it has caught up. */
async function markMissingEntries(
  disk: Disk,
  layout: Layout,
  { healedAt }: Recovery,
): Promise<void> {
  if (healedAt === undefined) return;
  await writeDamagedEnd(disk, layout, {
    healedAt,
    summary: "walnut doctor repaired the directory",
  });
}

/** Writes the new log, and gives it the name that marks it as complete. */
async function prepareNewLog(
  platform: RepairPlatform,
  source: NewLogSource,
  segmentBytes: number | undefined,
): Promise<void> {
  const { disk } = platform;
  const { walDir } = source.facts.layout;
  const unfinishedPath = walDir + UNFINISHED_SUFFIX;
  const finishedPath = walDir + FINISHED_SUFFIX;

  // An earlier repair may have left either directory.
  await disk.removeTree(unfinishedPath);
  await disk.removeTree(finishedPath);

  await writeNewLog(platform, unfinishedPath, source, segmentBytes);
  await disk.rename(unfinishedPath, finishedPath);
  await disk.syncFolder(parentPath(walDir));
}

function describeNewLog({ index, reach }: Recovery): string {
  const entries = reach === index ? "without entries" : `with entries ${index + 1} to ${reach}`;
  if (index === 0) return `Wrote a new log ${entries}.`;
  return `Wrote a new log that begins at entry ${index}, ${entries}.`;
}

/** Writes the `.snap` file at which the new log begins, and moves aside those that do not fit it. */
async function replaceSnapshots(
  platform: RepairPlatform,
  { facts, recovery, content }: NewLogSource,
  setAside: MoveAside,
): Promise<string[]> {
  const { disk } = platform;
  const { snapDir } = facts.layout;
  const report: string[] = [];

  // A log that begins at entry 1 needs no snapshot.
  const snapshot =
    recovery.index === 0
      ? undefined
      : await makeSnapshot(platform, facts, recovery.index, content!);
  await disk.makeFolder(snapDir);
  if (snapshot !== undefined) {
    const { index, term } = snapshot.metadata;
    const path = joinPath(snapDir, snapshotName(term, index));
    if (await exists(disk, path)) report.push(await setAside(disk, path));
    await new SnapshotStore(platform, snapDir).save(snapshot);
    report.push(`Wrote a snapshot of entry ${index}.`);
  }

  for (const oldSnapshot of facts.snapshots) {
    if (!contradictsNewLog(oldSnapshot, facts, recovery)) continue;
    report.push(await setAside(disk, joinPath(snapDir, oldSnapshot.name)));
  }
  return report;
}

/** Whether an old `.snap` file would make a start reject the new log. */
function contradictsNewLog(
  { index, state, members }: SnapshotReading,
  facts: DirectoryFacts,
  recovery: Recovery,
): boolean {
  // A snapshot from after the end of the log would mean that entries are missing.
  if (index > recovery.reach) return true;
  // The snapshot at this index has just been replaced.
  if (index === recovery.index) return false;

  // A snapshot without this member would mean that the log belongs to another member.
  const lacksThisMember = members.length > 0 && !members.includes(identityOf(facts).member!);
  return state === "of another cluster" || lacksThisMember;
}

/**
 * Returns the path to which a repair copies the `db` of another member. If the source of a repair
 * is at this path already, it must be durable, and is installed without a further copy.
 */
export function copyPathOf({ dbPath }: Pick<Layout, "dbPath">): string {
  return dbPath + COPY_SUFFIX;
}

/** Makes a durable copy of another member's `db`, at `copyPathOf(layout)`. */
async function copyMemberDatabase(disk: Disk, sourcePath: string, layout: Layout): Promise<void> {
  const copyPath = copyPathOf(layout);
  if (sourcePath === copyPath) return;

  await disk.makeFolder(layout.snapDir);
  try {
    const isCopied = await copyDatabaseFile(disk, sourcePath, copyPath);
    if (!isCopied) {
      const detail = `${sourcePath} is locked: stop the server that uses it`;
      throw new MemberError("DATA_DIR_LOCKED", detail);
    }
    const file = await disk.open(copyPath, "write");
    try {
      await file.sync();
    } finally {
      await file.close();
    }
  } catch (error) {
    // The first failure is the one to report.
    await disk.removeFile(copyPath).catch(() => undefined);
    throw error;
  }
}

/** Makes `db` the state with which the recovery begins. For the empty state, no `db` is left. */
async function replaceDatabase(
  disk: Disk,
  facts: DirectoryFacts,
  { from, source }: Recovery,
  setAside: MoveAside,
): Promise<string[]> {
  if (from === "db" || from === "previous") return [];

  const { layout } = facts;
  const report: string[] = [];
  if (facts.db.state !== "missing") report.push(await setAside(disk, layout.dbPath));
  if (from !== "received" && from !== "member") return report;

  const newPath = source === undefined ? receivedPathOf(facts) : copyPathOf(layout);
  await disk.rename(newPath, layout.dbPath);
  await disk.syncFolder(layout.snapDir);
  const installed =
    source === undefined ? "the database that the leader had sent" : `a copy of ${source.path}`;
  report.push(`Installed ${installed}.`);
  return report;
}

/** Returns the path of the database that a leader has sent with the newest snapshot. */
function receivedPathOf({ start, layout }: DirectoryFacts): string {
  const snapshotIndex = start?.received?.snapshotIndex ?? 0;
  return joinPath(layout.snapDir, `${snapshotIndex.toString(16).padStart(16, "0")}.snap.db`);
}

/** @throws MemberError `SNAPSHOT_DAMAGED` unless the database that a leader has sent is intact */
async function readReceivedDatabase(
  platform: RepairPlatform,
  facts: DirectoryFacts,
): Promise<DatabaseContent> {
  const reading = await readDatabase(platform, receivedPathOf(facts));
  if (reading.state === "ok") return reading.content;

  const reason = reading.state === "damaged" ? reading.refusal.detail : `it is ${reading.state}`;
  throw new MemberError(
    "SNAPSHOT_DAMAGED",
    `the database that the leader sent cannot be used: ${reason}`,
  );
}

/**
 * Takes the locks that a server takes, on `db` and on all segments. No server can then start until
 * the returned files are closed.
 *
 * @throws MemberError `DATA_DIR_LOCKED`
 */
async function lockFiles(disk: Disk, { dbPath, walDir, dataDir }: Layout): Promise<DiskFile[]> {
  const openFiles: DiskFile[] = [];
  const lock = async (path: string, kind: "database" | "segment"): Promise<void> => {
    const file = await disk.open(path, "write");
    openFiles.push(file);
    if (file.tryLock(kind)) return;
    throw new MemberError(
      "DATA_DIR_LOCKED",
      `${path} is locked: stop the server that uses ${dataDir}`,
    );
  };

  try {
    if (await exists(disk, dbPath)) await lock(dbPath, "database");
    for (const { name } of await listSegments(disk, walDir)) {
      await lock(joinPath(walDir, name), "segment");
    }
    return openFiles;
  } catch (error) {
    await closeFiles(openFiles);
    throw error;
  }
}

async function closeFiles(files: readonly DiskFile[]): Promise<void> {
  for (const file of files) await file.close();
}

async function exists(disk: Disk, path: string): Promise<boolean> {
  return (await disk.stat(path)) !== undefined;
}

/**
 * Renames a file or a directory durably to `NAME.broken`. If that name is taken, it uses
 * `NAME.2.broken`, and so on. Returns a sentence that says so.
 */
export async function moveAside(disk: Disk, path: string): Promise<string> {
  const asidePath = await findUnusedAsidePath(disk, path);
  await disk.rename(path, asidePath);
  await disk.syncFolder(parentPath(path));
  return `Moved ${path} to ${asidePath}.`;
}

async function findUnusedAsidePath(disk: Disk, path: string): Promise<string> {
  let asidePath = path + ASIDE_SUFFIX;
  for (let number = 2; await exists(disk, asidePath); number++) {
    asidePath = `${path}.${number}${ASIDE_SUFFIX}`;
  }
  return asidePath;
}
