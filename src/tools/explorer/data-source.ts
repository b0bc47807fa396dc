/**
 * The source is what the user has passed to `walnut open`: a data directory, a database file, an
 * archive (a backup with a log), or a running server. This file gives the code behind the web page
 * of `walnut open` access to the source's log and database.
 *
 * A database must not change while it is read for a view (one JSON response to the page), and the
 * page must never keep a server from starting. So the way to reach the database depends on the
 * source:
 *
 * - A database that no server uses is opened for each view and closed again, because its server
 *   cannot start while the file is open here.
 * - A running member has locked its database. The file is copied once.
 * - A running server that is reached through its API sends a snapshot once.
 * - Of a damaged database, the readable part is salvaged once into a new file.
 *
 * The copies are used until `forget` is called, as it is when the user presses Reload.
 */
import { rm, stat } from "node:fs/promises";
import { DiskError } from "../../base/platform/disk-error.ts";
import type { Disk } from "../../base/platform/disk.ts";
import { fileTimes } from "../../base/platform/node/file-times.ts";
import { wallNow } from "../../base/platform/node/real-time.ts";
import { joinPath } from "../../base/platform/paths.ts";
import { copyDatabaseFile, isDatabaseInUse } from "../../storage/data-directory/copy.ts";
import type { DatabaseFile } from "../../readers/database/database-file.ts";
import { oneFileDisk } from "../../readers/database/one-file-disk.ts";
import { openDatabase } from "../../readers/database/open.ts";
import { isDamage, maybeSalvage } from "../../readers/database/salvaged-file.ts";
import { changedTooFastError, cloneFile } from "../../readers/database/stable-file.ts";
import { type LogSource, logSourceOf } from "../../readers/log/log-source.ts";
import {
  databaseOf,
  maybeDatabaseFile,
  maybeDatabaseOf,
  maybeLogOf,
  type FoundLog,
} from "../../readers/source/source-parts.ts";
import { findSource, type Source } from "../../readers/source/source.ts";
import {
  type ExplorerDependencies,
  type ExplorerLocation,
  type FilesLocation,
  isServerLocation,
  type OnProgress,
  type OriginalFile,
  type ServerLocation,
} from "./dependencies.ts";
import type { AsOf, SourceView } from "./views.ts";

/**
 * The paths at which the log and the database can be read; undefined for a part that the source
 * lacks. If the database was copied, both `db` and `log.db` name the copy.
 */
export interface SourceFiles {
  readonly log: LogSource | undefined;
  readonly db: string | undefined;
}

export class DataSource {
  /** The name and the kind of the source, for the page. */
  readonly view: SourceView;
  readonly location: ExplorerLocation;
  /** An existing directory for temporary files, which no other program uses. */
  readonly scratchDirectory: string;

  readonly #dependencies: ExplorerDependencies;
  readonly #openedAt = wallNow();

  #isInUse = false;
  /** The files to read once the database has been copied or salvaged. */
  #filesWithCopy: SourceFiles | undefined;
  /** The open snapshot that a running server has sent. */
  #serverSnapshot: DatabaseFile | undefined;

  /** The time of the first read since `forget`. Every cached result is at least this new. */
  #firstReadAt: number | undefined;
  /** The revision of the database when it was first opened since `forget`. */
  #revision: number | undefined;
  /** The inode, size and change time of a snapshot file at the last call of `isReplaced`. */
  #fileStamp: string | undefined;

  private constructor(
    dependencies: ExplorerDependencies,
    location: ExplorerLocation,
    view: SourceView,
    scratchDirectory: string,
  ) {
    this.#dependencies = dependencies;
    this.location = location;
    this.view = view;
    this.scratchDirectory = scratchDirectory;
  }

  /**
   * Finds out what kind of source is at the location. It copies nothing yet.
   *
   * @throws SourceError if a path has neither a log nor a database
   */
  static async open(
    dependencies: ExplorerDependencies,
    location: ExplorerLocation,
    scratchDirectory: string,
  ): Promise<DataSource> {
    const view: SourceView = isServerLocation(location)
      ? { name: location.name ?? location.endpoint, kind: "server" }
      : await describeFiles(dependencies.disk, location);
    return new DataSource(dependencies, location, view, scratchDirectory);
  }

  /** Whether a server had the database file open when `files` last checked. */
  get isInUse(): boolean {
    return this.#isInUse;
  }

  /** Whether the source is a running server whose snapshot has been downloaded. */
  get hasServerSnapshot(): boolean {
    return this.#serverSnapshot !== undefined;
  }

  /** The path for the temporary database into which a log is replayed. */
  get replayPath(): string {
    return joinPath(this.scratchDirectory, "replayed");
  }

  /**
   * Returns whether the source is a snapshot file that has changed since the last call. Each view
   * opens the file again, so it would otherwise mix cached results of the old file with unchecked
   * values of the new file.
   */
  async isReplaced(): Promise<boolean> {
    if (isServerLocation(this.location) || this.view.kind !== "file" || this.#isInUse) return false;

    const { ino, size, ctimeMs } = await stat(this.location.path);
    const previousStamp = this.#fileStamp;
    this.#fileStamp = `${ino} ${size} ${ctimeMs}`;
    return previousStamp !== undefined && previousStamp !== this.#fileStamp;
  }

  /** Records the time for `asOf`. Call it before each read whose result is cached. */
  noteRead(): void {
    this.#firstReadAt ??= wallNow();
  }

  /** Returns the point in time that the views show, so that the page can state their age. */
  async asOf(): Promise<AsOf> {
    const { location } = this;
    const readAt = this.#firstReadAt ?? wallNow();
    const revision = this.#revision ?? null;

    if (isServerLocation(location)) return { how: "copy", time: readAt, revision };
    const isFetchedBackup = location.name !== undefined;
    if (isFetchedBackup) return { how: "fetched", time: this.#openedAt, revision };
    if (this.#isInUse) return { how: "copy", time: readAt, revision };

    if (this.view.kind === "file") {
      const writtenAt = (await fileTimes(location.path))?.modifiedMs;
      // If the file was written after the first read, cached results are older than that write.
      if (writtenAt !== undefined && writtenAt <= readAt) {
        return { how: "written", time: writtenAt, revision };
      }
    }
    return { how: "read", time: readAt, revision };
  }

  /**
   * Returns the paths at which the log and the database can be read. It first copies the database
   * of a running member. A server that is reached through its API has neither path.
   */
  async files(onProgress: OnProgress): Promise<SourceFiles> {
    if (this.#filesWithCopy !== undefined) return this.#filesWithCopy;
    if (isServerLocation(this.location)) return { log: undefined, db: undefined };
    this.noteRead();

    // Locate the files anew each time, since a server may have run in the meantime.
    const { disk } = this.#dependencies;
    const found = await findSourceAndLog(disk, this.location);
    const log = found.log === undefined ? undefined : await logSourceOf(disk, found.log);
    const db = (await maybeDatabaseOf(disk, found.source))?.path;
    this.#isInUse = db !== undefined && (await isDatabaseInUse(disk, db));
    if (db === undefined) return { log, db };

    const original = { path: db, walDir: this.location.walDir };
    if (!this.#isInUse) {
      await this.#checkForLostWrite(original, db);
      return { log, db };
    }

    await this.#copyDatabase(db, onProgress);
    await this.#checkForLostWrite(original, this.#copyPath);
    this.#filesWithCopy = filesWithDatabase(log, this.#copyPath);
    return this.#filesWithCopy;
  }

  /**
   * Runs `work` with the open database. If the file turns out to be damaged, `work` runs a second
   * time with what can be salvaged.
   *
   * @throws SourceError if the source has no database
   */
  async withDatabase<Value>(
    onProgress: OnProgress,
    work: (database: DatabaseFile) => Promise<Value>,
  ): Promise<Value> {
    if (isServerLocation(this.location)) {
      const snapshot =
        this.#serverSnapshot ?? (await this.#downloadSnapshot(this.location, onProgress));
      return work(snapshot);
    }

    // Without a database, the path of the source is opened, which throws the `SourceError`.
    const { log, db = this.location.path } = await this.files(onProgress);
    try {
      return await this.#withDatabaseFile(db, onProgress, work);
    } catch (error) {
      const salvagedPath = this.#salvagedPath;
      if (!isDamage(error) || db === salvagedPath) throw error;

      const isSalvaged = await this.#salvage(db, onProgress);
      if (!isSalvaged) throw error;
      this.#filesWithCopy = filesWithDatabase(log, salvagedPath);
      return this.#withDatabaseFile(salvagedPath, onProgress, work);
    }
  }

  /** Removes all copies, so that the next view shows the present state of the source. */
  async forget(): Promise<void> {
    this.#filesWithCopy = undefined;
    this.#firstReadAt = undefined;
    this.#revision = undefined;
    await rm(this.#copyPath, { force: true });
    await rm(this.#salvagedPath, { force: true });

    const snapshot = this.#serverSnapshot;
    this.#serverSnapshot = undefined;
    await snapshot?.close();
  }

  get #copyPath(): string {
    return joinPath(this.scratchDirectory, "copy.db");
  }

  get #salvagedPath(): string {
    return joinPath(this.scratchDirectory, "salvaged.db");
  }

  /** The dependencies in the form that the readers of `readers/database` take. */
  get #readerDependencies(): ExplorerDependencies & { readonly temporaryDirectory: string } {
    return { ...this.#dependencies, temporaryDirectory: this.scratchDirectory };
  }

  /** Copies a database that a member is writing to `#copyPath`. */
  async #copyDatabase(db: string, onProgress: OnProgress): Promise<void> {
    const { disk } = this.#dependencies;
    try {
      await cloneFile(db, this.#copyPath);
    } catch {
      // Not every file system can clone a file. An ordinary copy reports its own errors.
      const isCopied = await copyDatabaseFile(disk, db, this.#copyPath, copyProgress(onProgress));
      if (!isCopied) throw changedTooFastError(db);
    }
  }

  async #downloadSnapshot(
    { client, endpoint }: ServerLocation,
    onProgress: OnProgress,
  ): Promise<DatabaseFile> {
    const dependencies = this.#readerDependencies;
    const startedAt = wallNow();
    const snapshot = await openDatabase(
      dependencies,
      { client, endpoint },
      copyProgress(onProgress),
    );
    this.#serverSnapshot = snapshot;
    this.#firstReadAt = startedAt;
    this.#revision = snapshot.revision;

    await dependencies.checkFile?.({ path: endpoint }, snapshot.asDisk);
    return snapshot;
  }

  /** Opens a database file for the duration of `work`. Damage is thrown, not salvaged. */
  async #withDatabaseFile<Value>(
    path: string,
    onProgress: OnProgress,
    work: (database: DatabaseFile) => Promise<Value>,
  ): Promise<Value> {
    // With `onDamage`, `openDatabase` would salvage the file again for each view.
    const { onDamage: _, ...strictDependencies } = this.#readerDependencies;
    const database = await openDatabase(strictDependencies, { path }, copyProgress(onProgress));
    // If damage hides the last compaction, the file's revision is only an upper bound. It is then
    // not shown.
    if (database.isCompactionKnown) this.#revision ??= database.revision;
    try {
      return await work(database);
    } finally {
      await database.close();
    }
  }

  /**
   * Lets `walnut open` check the database for a write that the disk has lost, as other commands do.
   *
   * @param readablePath the path of the original file, or of its copy
   */
  async #checkForLostWrite(original: OriginalFile, readablePath: string): Promise<void> {
    const { disk, checkFile } = this.#dependencies;
    if (checkFile === undefined) return;
    try {
      const file = await disk.open(readablePath, "read");
      try {
        await checkFile(original, oneFileDisk(file));
      } finally {
        await file.close();
      }
    } catch (error) {
      // The log can be shown without the database. A view that needs the database gets this error
      // when it opens the file.
      if (!(error instanceof DiskError)) throw error;
    }
  }

  /**
   * Writes the readable part of a damaged database to `#salvagedPath`. Returns false if that is not
   * possible.
   */
  async #salvage(db: string, onProgress: OnProgress): Promise<boolean> {
    const file = await this.#dependencies.disk.open(db, "read");
    try {
      const salvaged = await maybeSalvage(
        this.#readerDependencies,
        db,
        file,
        (done, total) => onProgress("Reading the damaged database", done, total),
        this.#salvagedPath,
      );
      await salvaged?.close();
      return salvaged !== undefined;
    } finally {
      await file.close();
    }
  }
}

/** @throws SourceError if the path has neither a log nor a database */
async function describeFiles(disk: Disk, location: FilesLocation): Promise<SourceView> {
  const { source, log } = await findSourceAndLog(disk, location);
  // Without a log there must be a database. `databaseOf` throws if there is none.
  if (log === undefined) await databaseOf(disk, source);

  const name = location.name ?? location.path;
  if (maybeDatabaseFile(source) !== undefined) return { name, kind: "file" };
  return { name, kind: source.kind === "archive" ? "archive" : "directory" };
}

/** Finds out what is at the path, and where its log is. A single database file has no log. */
async function findSourceAndLog(
  disk: Disk,
  { path, walDir }: FilesLocation,
): Promise<{ readonly source: Source; readonly log: FoundLog | undefined }> {
  const source = await findSource(disk, path);
  if (maybeDatabaseFile(source) !== undefined) return { source, log: undefined };

  const separateLog = walDir === undefined ? undefined : await findSource(disk, walDir);
  return { source, log: await maybeLogOf(disk, source, separateLog) };
}

/** Returns the files of a source whose database is read from `db`, not from the original. */
function filesWithDatabase(log: LogSource | undefined, db: string): SourceFiles {
  return { log: log === undefined ? undefined : { ...log, db }, db };
}

function copyProgress(onProgress: OnProgress): (done: number, total: number) => void {
  return (done, total) => onProgress("Copying the database", done, total);
}
