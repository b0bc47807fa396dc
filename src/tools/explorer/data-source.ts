/**
 * The files of what was opened, in a form that does not change while a view is made, and that never
 * keeps a server from starting.
 *
 * The database of a stopped member is opened for each view and closed again, because its server
 * could not start meanwhile. That of a running member is locked: it is copied once.
 */
import { rm, stat } from "node:fs/promises";
import { copyDatabaseFile, isDatabaseInUse } from "../../storage/data-directory/copy.ts";
import type { DatabaseFile } from "../database-view/database-file.ts";
import { openDatabase } from "../database-view/open.ts";
import { isDamage, maybeSalvage } from "../database-view/salvaged-file.ts";
import { oneFileDisk } from "../database-view/one-file-disk.ts";
import { changedTooFastError, cloneFile } from "../database-view/stable-file.ts";
import { type LogSource, logSourceOf } from "../history/log-source.ts";
import {
  databaseOf,
  maybeDatabaseFile,
  maybeDatabaseOf,
  maybeLogOf,
  type FoundLog,
} from "../inspect/source-parts.ts";
import { findSource, type Source } from "../inspect/source.ts";
import { DiskError } from "../../base/platform/disk-error.ts";
import type { Disk } from "../../base/platform/disk.ts";
import { joinPath } from "../../base/platform/paths.ts";
import { fileTimes } from "../../base/platform/node/file-times.ts";
import { wallNow } from "../../base/platform/node/real-time.ts";
import type { ExplorerDependencies, ExplorerLocation, OnProgress } from "./dependencies.ts";
import type { AsOf, SourceView } from "./views.ts";

/** Paths that can be read now. For a running member, `db` is a copy, also in `log`. */
export interface SourceFiles {
  readonly log: LogSource | undefined;
  readonly db: string | undefined;
}

export class DataSource {
  readonly view: SourceView;
  readonly place: ExplorerLocation;
  readonly #d: ExplorerDependencies;
  /** An existing folder of our own, for temporary files. */
  readonly folder: string;
  #isInUse = false;
  /** The files with the copy of a running member's database. */
  #copied: SourceFiles | undefined;
  /** The copy of a running server's database. */
  #snapshot: DatabaseFile | undefined;
  readonly #openedAt = wallNow();
  /** Of the first read since `forget`: everything that is kept is at least as new. */
  #readAt: number | undefined;
  #revision: number | undefined;
  /** Tells the version of a snapshot file that was read from a later one under its name. */
  #fileStamp: string | undefined;

  private constructor(
    d: ExplorerDependencies,
    place: ExplorerLocation,
    view: SourceView,
    scratch: string,
  ) {
    this.#d = d;
    this.place = place;
    this.view = view;
    this.folder = scratch;
  }

  /** @throws SourceError if a path has neither a log nor a database */
  static async open(
    d: ExplorerDependencies,
    place: ExplorerLocation,
    scratch: string,
  ): Promise<DataSource> {
    if ("client" in place) {
      return new DataSource(
        d,
        place,
        { name: place.name ?? place.endpoint, kind: "server" },
        scratch,
      );
    }
    const { source, log } = await find(d.disk, place);
    if (log === undefined) await databaseOf(d.disk, source);
    let kind: "file" | "archive" | "directory" = "directory";
    if (maybeDatabaseFile(source) !== undefined) kind = "file";
    else if (source.kind === "archive") kind = "archive";
    return new DataSource(d, place, { name: place.name ?? place.path, kind }, scratch);
  }

  /** Whether a server had the database open when it was last read. */
  get isInUse(): boolean {
    return this.#isInUse;
  }

  /** Whether the database of a running server is copied already. */
  get hasSnapshot(): boolean {
    return this.#snapshot !== undefined;
  }

  /**
   * Whether a snapshot file has changed since the last call. Each view opens the file again, so it
   * would mix what is kept of the old file with the unchecked values of the new one.
   */
  async isReplaced(): Promise<boolean> {
    if ("client" in this.place || this.view.kind !== "file" || this.#isInUse) return false;
    const { ino, size, ctimeMs } = await stat(this.place.path);
    const previous = this.#fileStamp;
    this.#fileStamp = `${ino} ${size} ${ctimeMs}`;
    return previous !== undefined && previous !== this.#fileStamp;
  }

  /** Call it before a read whose result is kept. */
  noteRead(): void {
    this.#readAt ??= wallNow();
  }

  /** The moment that the views show. */
  async asOf(): Promise<AsOf> {
    const { place } = this;
    const [time, revision] = [this.#readAt ?? wallNow(), this.#revision ?? null];
    if ("client" in place) return { how: "copy", time, revision };
    if (place.name !== undefined) return { how: "fetched", time: this.#openedAt, revision };
    if (this.#isInUse) return { how: "copy", time, revision };
    const written =
      this.view.kind === "file" ? (await fileTimes(place.path))?.modifiedMs : undefined;
    return written === undefined || written > time
      ? { how: "read", time, revision }
      : { how: "written", time: written, revision };
  }

  /** A path for a temporary file. */
  get scratchFile(): string {
    return joinPath(this.folder, "replayed");
  }

  get #copyPath(): string {
    return joinPath(this.folder, "copy.db");
  }

  get #salvagedPath(): string {
    return joinPath(this.folder, "salvaged.db");
  }

  /** Where the log and the database can be read. Copies the database of a running member. */
  async files(onProgress: OnProgress): Promise<SourceFiles> {
    if (this.#copied !== undefined) return this.#copied;
    if ("client" in this.place) return { log: undefined, db: undefined };
    this.noteRead();
    const { disk } = this.#d;
    const found = await find(disk, this.place);
    const log = found.log && (await logSourceOf(disk, found.log));
    const db = (await maybeDatabaseOf(disk, found.source))?.path;
    this.#isInUse = db !== undefined && (await isDatabaseInUse(disk, db));
    if (db === undefined) return { log, db };
    const original = { path: db, walDir: this.place.walDir };
    if (!this.#isInUse) {
      await this.#check(original, db);
      return { log, db };
    }
    const copy = this.#copyPath;
    await cloneFile(db, copy).catch(async () => {
      const onCopy = (done: number, total: number): void =>
        onProgress("Copying the database", done, total);
      if (!(await copyDatabaseFile(disk, db, copy, onCopy))) throw changedTooFastError(db);
    });
    await this.#check(original, copy);
    this.#copied = { log: log && { ...log, db: copy }, db: copy };
    return this.#copied;
  }

  /** Runs `work` with the database. @throws SourceError if there is none */
  async withDatabase<Value>(
    onProgress: OnProgress,
    work: (database: DatabaseFile) => Promise<Value>,
  ): Promise<Value> {
    const onCopy = (done: number, total: number): void =>
      onProgress("Copying the database", done, total);
    const d = { ...this.#d, temporaryDirectory: this.folder };
    if ("client" in this.place) {
      if (this.#snapshot === undefined) {
        const { client, endpoint } = this.place;
        const time = wallNow();
        this.#snapshot = await openDatabase(d, { client, endpoint }, onCopy);
        [this.#readAt, this.#revision] = [time, this.#snapshot.revision];
        await d.checkFile?.({ path: endpoint }, this.#snapshot.asDisk);
      }
      return work(this.#snapshot);
    }
    const { log, db = this.place.path } = await this.files(onProgress);
    const { onDamage: _, ...strict } = d; // otherwise each view would salvage the file again
    const workOn = async (path: string): Promise<Value> => {
      const database = await openDatabase(strict, { path }, onCopy);
      if (database.isCompactionKnown) this.#revision ??= database.revision;
      try {
        return await work(database);
      } finally {
        await database.close();
      }
    };
    try {
      return await workOn(db);
    } catch (error) {
      const path = this.#salvagedPath;
      if (!isDamage(error) || db === path || !(await this.#salvage(db, onProgress))) throw error;
      this.#copied = { log: log && { ...log, db: path }, db: path };
      return workOn(path);
    }
  }

  /** Looks for a lost write, as the other commands do. @param path of the original, or of its copy */
  async #check(
    original: { readonly path: string; readonly walDir: string | undefined },
    path: string,
  ): Promise<void> {
    const { disk, checkFile } = this.#d;
    if (checkFile === undefined) return;
    try {
      const file = await disk.open(path, "read");
      try {
        await checkFile(original, oneFileDisk(file));
      } finally {
        await file.close();
      }
    } catch (error) {
      // The log can be shown without db. A view that needs db gets this error itself.
      if (!(error instanceof DiskError)) throw error;
    }
  }

  /**
   * Writes what is left of a damaged database to `#salvagedPath`; returns false if that is not
   * possible.
   */
  async #salvage(db: string, onProgress: OnProgress): Promise<boolean> {
    const file = await this.#d.disk.open(db, "read");
    const show = (done: number, total: number): void =>
      onProgress("Reading the damaged database", done, total);
    const d = { ...this.#d, temporaryDirectory: this.folder };
    try {
      const copy = await maybeSalvage(d, db, file, show, this.#salvagedPath);
      await copy?.close();
      return copy !== undefined;
    } finally {
      await file.close();
    }
  }

  /** Removes copies, so that the next view shows the present state. */
  async forget(): Promise<void> {
    this.#copied = undefined;
    this.#readAt = undefined;
    this.#revision = undefined;
    for (const path of [this.#copyPath, this.#salvagedPath]) await rm(path, { force: true });
    const snapshot = this.#snapshot;
    this.#snapshot = undefined;
    await snapshot?.close();
  }
}

async function find(
  disk: Disk,
  { path, walDir }: Extract<ExplorerLocation, { path: string }>,
): Promise<{ readonly source: Source; readonly log: FoundLog | undefined }> {
  const source = await findSource(disk, path);
  if (maybeDatabaseFile(source) !== undefined) return { source, log: undefined };
  const separate = walDir === undefined ? undefined : await findSource(disk, walDir);
  return { source, log: await maybeLogOf(disk, source, separate) };
}
