/** A log, and the files with more information about its entries. They are beside it, unless it has a directory of its own or is in an archive. */
import { joinPath, parentPath, type Disk } from "../platform/index.js";
import type { SegmentName } from "../wal/index.js";
import type { Arrival } from "./arrivals.js";

/** A database that does not change while it is read. */
export interface DbView {
  /** Has the database under its original path. */
  readonly disk: Disk;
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
  readonly walFolder: string;
  /** The folder of the `.snap` files. */
  readonly snapFolder: string;
  /** A database from which a replay starts if the log does not have everything since entry 1. */
  readonly base?: string | undefined;
  /** In an archive: when the entries of a segment arrived, in the order in which that was noted. */
  readonly arrivalsOf?: (segment: SegmentName) => Promise<readonly Arrival[]>;
}

/** A path is that of a log's folder; the other files are then expected where etcd keeps them, in `../snap`. */
export function sourceOf(log: string | LogSource): LogSource {
  if (typeof log !== "string") return log;
  const snapFolder = joinPath(parentPath(log), "snap");
  return { walFolder: log, snapFolder, db: joinPath(snapFolder, "db") };
}
