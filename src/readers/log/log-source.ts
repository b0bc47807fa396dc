/**
 * Describes the input of `walnut log` and `walnut history`: where a log is, and where the database
 * and the `.snap` files are, which say more about its entries. These files usually lie beside the
 * log. But a log may have a directory of its own, or be part of an archive, which is a directory
 * with a copy of the log and with snapshots.
 */
import { lastArrival, readArrivals } from "../../backup/archive/arrival-times.ts";
import { listSnapshots, listTimes, SNAPSHOTS_DIRECTORY } from "../../backup/archive/layout.ts";
import { layoutOfMember } from "../../storage/data-directory/layout.ts";
import type { FoundLog } from "../source/source-parts.ts";
import type { Disk } from "../../base/platform/disk.ts";
import { joinPath, parentPath } from "../../base/platform/paths.ts";
import type { SegmentName } from "../../storage/wal/segment-names.ts";
import type { Arrival } from "./arrivals.ts";

export interface HistoryOptions {
  /**
   * The path of a scratch file for a replay. The caller removes the file. Without a path, versions
   * and requests are only matched.
   */
  readonly scratch?: string;
  readonly onProgress: (phase: "database" | "log" | "replay", done: number, total: number) => void;
}

/** A database that does not change while it is read. */
export interface DbView {
  /** A disk on which the database has its original path. */
  readonly disk: Disk;
  /**
   * Returns a view of what is left of the database, after a read has failed with `error`. Returns
   * undefined if that would not help.
   */
  salvage?(error: unknown): Promise<DbView | undefined>;
  close(): Promise<void>;
}

/** Where a database is, and how to open it. */
export interface DbSource {
  /** The path of the database. */
  readonly db: string;
  /** Opens a stable view. Without it, the `db` of a running member cannot be read, as it is locked. */
  readonly viewOf?: (path: string) => Promise<DbView>;
}

/** The paths of a log and of the files that belong to it. */
export interface LogSource extends DbSource {
  readonly walDir: string;
  /** The directory of the `.snap` files. */
  readonly snapDir: string;
  /** The directory of the member's record of outcomes, which need not exist. */
  readonly outcomesDir?: string;
  /** A database from which a replay starts if the log does not have everything since entry 1. */
  readonly base?: string | undefined;
  /** A database that has the names of the members, for a source without a `.snap` file. */
  readonly membersDb?: string;
  /** The members whose names the running cluster has reported. */
  readonly knownMembers?: readonly { readonly id: bigint; readonly name: string }[];
  /**
   * For an archive, reads when the entries of a segment were copied, in the order in which those
   * times were recorded.
   */
  readonly arrivalsOf?: (segment: SegmentName) => Promise<readonly Arrival[]>;
  /** For a member that serves its log, returns the last entry that it had applied by the last poll. */
  readonly committedTo?: () => number;
  /** For such a member, resolves when its files may have grown. Other sources are polled. */
  readonly waitForMore?: () => Promise<void>;
}

/**
 * Makes a `LogSource` from the path of a log's directory. The other files are then expected where
 * etcd keeps them, in `../snap`. A source is returned as it is.
 */
export function sourceOf(log: string | LogSource): LogSource {
  if (typeof log !== "string") return log;
  const { snapDir, dbPath, outcomesDir } = layoutOfMember(parentPath(log));
  return { walDir: log, snapDir, db: dbPath, outcomesDir };
}

/**
 * Returns the source for a log that a command has found. An archive has no `db`, so its newest
 * usable snapshot stands in for it. Its oldest snapshot becomes the base for replays.
 */
export async function logSourceOf(disk: Disk, { layout, archive }: FoundLog): Promise<LogSource> {
  const source = { walDir: layout.walDir, snapDir: layout.snapDir, db: layout.dbPath };
  if (archive === undefined) return { ...source, outcomesDir: layout.outcomesDir };

  // An archive may have files of times, which record when its entries were copied. The last of
  // those records, `lastArrival`, also shows where the archive's log ends.
  const hasTimes = (await listTimes(disk, archive)).length > 0;
  const snapshots = await listSnapshots(disk, archive);

  // Versions are matched with requests from the newest version backwards. So a snapshot can stand
  // in for `db` only if the log has all entries up to it.
  const lastIndex = (await lastArrival(disk, archive))?.last ?? Infinity;
  const newest = snapshots.findLast(({ index }) => index <= lastIndex);
  const [oldest] = snapshots;
  return {
    ...source,
    ...(hasTimes ? { arrivalsOf: (segment) => readArrivals(disk, archive, segment) } : {}),
    ...(newest === undefined ? {} : { db: joinPath(archive, SNAPSHOTS_DIRECTORY, newest.name) }),
    ...(oldest === undefined ? {} : { base: joinPath(archive, SNAPSHOTS_DIRECTORY, oldest.name) }),
  };
}
