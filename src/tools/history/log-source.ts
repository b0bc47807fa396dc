/**
 * A log, and the files with more information about its entries. They are beside it, unless it has a
 * directory of its own or is in an archive.
 */
import { lastArrival, readArrivals } from "../../backup/archive/arrival-times.ts";
import { listSnapshots, listTimes, SNAPSHOTS_DIRECTORY } from "../../backup/archive/layout.ts";
import { layoutOfMember } from "../../storage/data-directory/layout.ts";
import type { FoundLog } from "../inspect/source-parts.ts";
import type { Disk } from "../../base/platform/disk.ts";
import { joinPath, parentPath } from "../../base/platform/paths.ts";
import type { SegmentName } from "../../storage/wal/segment-names.ts";
import type { Arrival } from "./arrivals.ts";

/** A database that does not change while it is read. */
export interface DbView {
  /** Has the database under its original path. */
  readonly disk: Disk;
  /**
   * What is left of the database, after reading it has failed with `error`; undefined if that does
   * not help.
   */
  salvage?(error: unknown): Promise<DbView | undefined>;
  close(): Promise<void>;
}

/** Where a database is, and how to open it. */
export interface DbSource {
  readonly db: string;
  /** Without it, the `db` of a running member is not read: it is locked. */
  readonly viewOf?: (path: string) => Promise<DbView>;
}

/** Where the files are. */
export interface LogSource extends DbSource {
  readonly walDir: string;
  /** The folder of the `.snap` files. */
  readonly snapDir: string;
  /** A database from which a replay starts if the log does not have everything since entry 1. */
  readonly base?: string | undefined;
  /** A database with the names of the members, where there is no `.snap` file. */
  readonly membersDb?: string;
  /** Members that the running cluster has named. */
  readonly knownMembers?: readonly { readonly id: bigint; readonly name: string }[];
  /** In an archive: when the entries of a segment arrived, in the order in which that was noted. */
  readonly arrivalsOf?: (segment: SegmentName) => Promise<readonly Arrival[]>;
}

/**
 * A path is that of a log's folder; the other files are then expected where etcd keeps them, in
 * `../snap`.
 */
export function sourceOf(log: string | LogSource): LogSource {
  if (typeof log !== "string") return log;
  const { snapDir, dbPath } = layoutOfMember(parentPath(log));
  return { walDir: log, snapDir, db: dbPath };
}

/** The files of a log that a command has found. In an archive, snapshots stand in for `db`. */
export async function logSourceOf(disk: Disk, { layout, archive }: FoundLog): Promise<LogSource> {
  const source = { walDir: layout.walDir, snapDir: layout.snapDir, db: layout.dbPath };
  if (archive === undefined) return source;
  const hasTimes = (await listTimes(disk, archive)).length > 0;
  const snapshots = await listSnapshots(disk, archive);
  // Versions are matched to requests from the newest one back, so the log must have all entries up
  // to the snapshot.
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
