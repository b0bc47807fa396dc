/** What the explorer needs from the program that starts it. */
import type { Client } from "../../client/client.ts";
import type { Connection } from "../doctor/cluster/command-lines.ts";
import type { OnDamage } from "../database-view/salvaged-file.ts";
import type { TimeText } from "../history/time-text.ts";
import type { Clock } from "../../base/platform/clock.ts";
import type { Disk } from "../../base/platform/disk.ts";
import type { Log } from "../../base/platform/log.ts";
import type { Verdict } from "../../recovery/verdict/verdict.ts";
import type { DirectoryFacts } from "../../recovery/verdict/read-directory.ts";
import type { VerdictView, WarningsView } from "./views.ts";

/** The texts of the commands, so that the page says the same. */
export interface Wording {
  readonly time: TimeText;
  /** A key as text without invisible characters. */
  readonly key: (key: Uint8Array) => string;
  readonly verdict: (
    facts: DirectoryFacts,
    verdict: Verdict,
  ) => Pick<VerdictView, "owner" | "facts" | "summary">;
}

export interface ExplorerDependencies {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly log: Log;
  readonly wording: Wording;
  /** With it, the views show what is left of a damaged database. */
  readonly onDamage?: OnDamage;
  /**
   * Reports a lost write, which reading alone does not notice. @param view a disk that has the file
   * under its name
   */
  readonly checkFile?: (
    file: { readonly path: string; readonly walDir?: string | undefined },
    view: Disk,
  ) => Promise<void>;
  /** What the terminal has printed. The caller adds to it, also during a read. */
  readonly warnings?: { readonly view: WarningsView };
  /**
   * Called before the source is read anew. The caller withdraws its warnings about the files, and
   * lets them be checked again.
   */
  readonly onReload?: () => Promise<void>;
  /**
   * How long the timeline waits for a server's newest revisions before it copies the database
   * without them. Default: 800.
   */
  readonly previewMs?: number;
}

/** A source that is no running server. */
export interface FilesLocation {
  readonly path: string;
  readonly walDir?: string | undefined;
  /** The URL of a backup, which is shown instead of the path of its temporary folder. */
  readonly name?: string;
  /** How printed commands reach the cluster. */
  readonly connection?: Connection;
  /** What `walnut undo` needs to read the same backup, by the names of the flags. */
  readonly backupFlags?: Readonly<Record<string, string>>;
}

/**
 * What to open: the absolute path of any source (`tools/inspect/source.ts`), or a running server.
 * The client stays open: it belongs to the caller.
 */
export type ExplorerLocation =
  | FilesLocation
  /** `name` is shown instead of the endpoint. `connection` has the flags for printed commands. */
  | {
      readonly client: Client;
      readonly endpoint: string;
      readonly name?: string;
      readonly connection?: Connection;
      readonly fetchBackup?: FetchBackup | undefined;
    };

/**
 * Writes the backup of a running server into an empty folder, as an archive. @throws CodedError if
 * there is none, or it cannot be used
 */
export type FetchBackup = (folder: string, onProgress: OnProgress) => Promise<FetchedBackup>;

/** What the Timeline says of a backup. */
export interface FetchedBackup {
  readonly url: string;
  /** What it lacks, as the commands say it. */
  readonly warnings: readonly string[];
  /** The flags with which `walnut undo` reads the same, beside those of the connection. */
  readonly undoFlags: Readonly<Record<string, string>>;
}

/** Reports the progress of a read. It throws to end a read that nobody waits for any more. */
export type OnProgress = (step: string, done: number, total: number) => void;
