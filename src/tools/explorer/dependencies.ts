/**
 * What the explorer, the back end of `walnut open` (`explorer.ts`), needs from that command: the
 * disk, the clock, the formatters, and the location to open.
 */
import type { Clock } from "../../base/platform/clock.ts";
import type { Disk } from "../../base/platform/disk.ts";
import type { Log } from "../../base/platform/log.ts";
import type { Client } from "../../client/client.ts";
import type { DirectoryFacts } from "../../recovery/verdict/read-directory.ts";
import type { Verdict } from "../../recovery/verdict/verdict.ts";
import type { OnDamage } from "../../readers/database/salvaged-file.ts";
import type { Connection } from "../../readers/cluster/command-lines.ts";
import type { TimeText } from "../../readers/log/time-text.ts";
import type { RemoteLog } from "../../readers/remote/remote-log.ts";
import type { VerdictView, WarningsView } from "./views.ts";

/** The formatters of the command line. With them, the page uses the same words as the commands. */
export interface Wording {
  readonly time: TimeText;
  /** Formats a key as text that has no invisible characters. */
  readonly key: (key: Uint8Array) => string;
  /** Formats the report of `walnut doctor` on a data directory. */
  readonly verdict: (
    facts: DirectoryFacts,
    verdict: Verdict,
  ) => Pick<VerdictView, "owner" | "facts" | "summary">;
}

/** The part of `Wording` that code needs if it formats nothing but keys. */
export type KeyWording = Pick<Wording, "key">;

/** Where a database came from, even if only its copy is read. For a server, `path` is its endpoint. */
export interface OriginalFile {
  readonly path: string;
  readonly walDir?: string | undefined;
}

export interface ExplorerDependencies {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly log: Log;
  readonly wording: Wording;
  /** Reports a damaged database. If it is given, the views show what can be salvaged. */
  readonly onDamage?: OnDamage;
  /**
   * Checks a database for a write that the disk has lost, and reports it to the user. Reading alone
   * does not notice such a loss.
   *
   * @param view a disk on which the database can be opened
   */
  readonly checkFile?: (file: OriginalFile, view: Disk) => Promise<void>;
  /** The warnings that the command has printed. It may add more at any time, also during a read. */
  readonly warnings?: { readonly view: WarningsView };
  /**
   * Is called before the source is read anew. The command then withdraws its warnings about the
   * files, and lets the files be checked again.
   */
  readonly onReload?: () => Promise<void>;
  /**
   * How long the Timeline (`timeline/timeline.ts`) waits for a server's newest revisions before it
   * copies the database without showing them first. The default is 800.
   */
  readonly previewMs?: number;
}

/** A source on the local disk: any that `readers/source/source.ts` accepts. */
export interface FilesLocation {
  /** The absolute path of the source. */
  readonly path: string;
  /** The directory of the log, if the log is not in the data directory. */
  readonly walDir?: string | undefined;
  /** The URL of a backup that was fetched into `path`. The page shows it instead of the path. */
  readonly name?: string;
  /** The flags with which the commands on the page reach the cluster. */
  readonly connection?: Connection;
  /** The flags that `walnut undo` needs to read the same backup, by their names without dashes. */
  readonly backupFlags?: Readonly<Record<string, string>>;
}

/**
 * A running server. `client` and `endpoint` may be getters that follow the members that respond, so
 * read them anew for each use.
 */
export interface ServerLocation {
  /** The client belongs to the caller. The explorer never closes it. */
  readonly client: Client;
  readonly endpoint: string;
  /** The page shows this name instead of the endpoint. */
  readonly name?: string;
  /** The flags with which the commands on the page reach the cluster. */
  readonly connection?: Connection;
  /**
   * Opens the log that a member serves. The caller closes it.
   *
   * @throws RemoteLogError, RpcError
   */
  readonly openLog?: (() => Promise<RemoteLog>) | undefined;
  /** Undefined if no backup of the cluster is known. */
  readonly fetchBackup?: FetchBackup | undefined;
}

/** What the user has opened. */
export type ExplorerLocation = FilesLocation | ServerLocation;

export function isServerLocation(location: ExplorerLocation): location is ServerLocation {
  return "client" in location;
}

/**
 * Downloads the backup of a running server into an empty directory, in the layout that `walnut
 * archive` writes.
 *
 * @throws CodedError if there is no backup, or if it cannot be used
 */
export type FetchBackup = (directory: string, onProgress: OnProgress) => Promise<FetchedBackup>;

/** What the Timeline needs to know about a backup, besides its files. */
export interface FetchedBackup {
  readonly url: string;
  /** What the backup lacks, in the words that the commands print. */
  readonly warnings: readonly string[];
  /** The flags with which `walnut undo` reads this backup, besides the flags of the connection. */
  readonly undoFlags: Readonly<Record<string, string>>;
}

/**
 * Reports the progress of a read. It may throw, to end a read that nobody waits for any more.
 *
 * @param step a phrase that the page shows, such as `Reading the log`
 * @param total 0 if it is not known
 */
export type OnProgress = (step: string, done: number, total: number) => void;

/** Reads one view, and resolves with the object that the page gets as JSON. */
export type ViewRead = (onProgress: OnProgress) => Promise<unknown>;
