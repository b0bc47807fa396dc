/** What `openBolt` passes to a database, which shares it with the classes that write commits. */
import type { Clock } from "../../base/platform/clock.ts";
import type { Disk, DiskFile } from "../../base/platform/disk.ts";
import type { Log } from "../../base/platform/log.ts";
import type { FreeList } from "./commit/free-list.ts";
import type { BoltError } from "./errors.ts";
import type { State } from "./transaction.ts";

/** The interfaces that a database uses. */
export interface BoltDependencies {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly log: Log;
}

/** What `openBolt` read from the file. */
export interface OpenedFile {
  readonly file: DiskFile;
  readonly path: string;
  /** The committed version of the database that the chosen meta page describes. */
  readonly state: State;
  readonly freeList: FreeList;
  readonly fileBytes: number;
  /** The error of an unreadable meta page, which a crash during a commit or corruption has left. */
  readonly damagedMeta: BoltError | undefined;
  /** Whether the other meta page has a newer transaction than `state`. */
  readonly hasNewerMeta: boolean;
  /**
   * The error `BOLT_PAGE_SUM`, if the page checksums did not add up to the sum in the meta page,
   * and the option `pageSum: "replace"` has let the file open anyway (`load-state.ts`).
   */
  readonly replacedSum: BoltError | undefined;
}

/** The options of an open database, with their defaults filled in. */
export interface DatabaseSettings {
  readonly readOnly: boolean;
  readonly cacheBytes: number;
  /**
   * bbolt's `InitialMmapSize`. Here it affects only how the file grows: if it is over 16 MiB, even
   * a small file grows by 16 MiB at a time. etcd sets 10 GiB with its default quota, and otherwise
   * the quota plus a tenth.
   */
  readonly initialMapBytes: number;
  /**
   * Whether commits are synced. If false, only `close` syncs, which suits a file that is built
   * under a temporary name.
   */
  readonly sync: boolean;
  /**
   * Whether each commit writes the free list, which costs 8 bytes for each free page, even for a
   * small change. False is bbolt's `NoFreelistSync`. Opening the file must then search the whole
   * tree for the pages in use, unless the last commit wrote the list anyway.
   */
  readonly syncFreeList: boolean;
}
