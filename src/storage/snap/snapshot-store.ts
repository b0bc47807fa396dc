/**
 * The snapshot files in the directory `member/snap`. This is the counterpart of etcd's
 * `snap.Snapshotter`. Beside `db`, which this module does not touch, there are two kinds of files:
 *
 * - A `.snap` file has a raft snapshot: an index of the log, its term, raft's configuration and the
 *   v2 store. It does not have the keys of the v3 API, which are in `db`.
 * - A `.snap.db` file is a whole database that a leader has sent with a snapshot. The member later
 *   renames it to `db`.
 *
 * Invariants:
 *
 * - A file gets its name only when it is complete and synced (`publishFile`).
 * - `loadNewest` loads only a snapshot that is recorded in the log. The file is written before its
 *   record, so a crash can leave a file that the log knows nothing about.
 * - A damaged `.snap` file is renamed to `.snap.broken`, and the next older file is tried. Loading
 *   never removes a file.
 * - A read error of the disk is thrown. It does not count as damage to the file.
 */
import { checkBytes } from "../../base/binary/bytes.ts";
import { hexText } from "../../base/binary/text.ts";
import { describeError } from "../../base/errors.ts";
import { requireFields } from "../../base/input/required-fields.ts";
import type { Disk } from "../../base/platform/disk.ts";
import type { Log } from "../../base/platform/log.ts";
import { joinPath } from "../../base/platform/paths.ts";
import { publishFile } from "../../base/platform/publish.ts";
import type { Snapshot } from "../../base/proto/raft.ts";
import { DatabaseTransfers, type DatabaseTransfer } from "./database-transfers.ts";
import { SnapshotError } from "./errors.ts";
import {
  databaseName,
  decodeSnapshotFile,
  encodeSnapshotFileParts,
  parseDatabaseName,
  parseSnapshotName,
  snapshotName,
  type SnapshotName,
} from "./format.ts";

/** The term and the index of a snapshot, as its record in the log has them. */
export interface SnapshotMark {
  readonly index: number;
  readonly term: number;
}

/** Receives the durations of the store's writes, in milliseconds. */
export interface SnapshotTimings {
  /** Reads the clock with which the durations are measured. */
  readonly now: () => number;
  /** Called when a `.snap` file is saved. `writeMs` includes the syncs. */
  readonly onSnapshot: (encodeMs: number, writeMs: number) => void;
  /** Called when a database is saved. `syncMs` is the time after its last chunk was written. */
  readonly onDatabase: (receiveMs: number, syncMs: number) => void;
}

/** Options of a `SnapshotStore`. */
export interface SnapshotStoreOptions {
  /** Keeps the store from renaming and removing files. It is meant for tools that only inspect. */
  readonly readOnly?: boolean | undefined;
  readonly timings?: SnapshotTimings | undefined;
}

/** The prefix of temporary files. etcd also removes such files when it starts. */
const TEMPORARY_PREFIX = "tmp";
/** The prefix of the files that an interrupted defragmentation leaves behind. */
const DEFRAGMENT_PREFIX = "db.tmp";
const BROKEN_SUFFIX = ".broken";

/**
 * The size limit of a `.snap` file. The file holds one JSON text, normally of a few KB, and Node
 * cannot create a string much above this size.
 */
const SNAPSHOT_FILE_BYTES_MAX = 512_000_000;

/** Saves, loads and removes the `.snap` and `.snap.db` files of one directory. */
export class SnapshotStore {
  /** The path of the directory. */
  readonly folder: string;
  readonly #disk: Disk;
  readonly #log: Log;
  readonly #isReadOnly: boolean;
  readonly #timings: SnapshotTimings | undefined;
  readonly #transfers = new DatabaseTransfers();
  /** Counts the temporary files, so that concurrent saves of one index get different names. */
  #temporaryFileCount = 0;

  constructor(
    dependencies: { disk: Disk; log: Log },
    folder: string,
    options: SnapshotStoreOptions = {},
  ) {
    requireFields("SnapshotStore: the platform", dependencies, ["disk", "log"]);
    this.#disk = dependencies.disk;
    this.#log = dependencies.log.with({ caller: "snap/snapshot-store.ts" });
    this.folder = folder;
    this.#isReadOnly = options.readOnly ?? false;
    this.#timings = options.timings;
  }

  /**
   * Writes a `.snap` file. Once the promise resolves, the file survives any crash. An empty
   * snapshot, with index 0, is not written.
   *
   * etcd's `SaveSnap` writes the file in place, so a crash can leave a short file. This method
   * writes a temporary file, renames it, and syncs the directory.
   */
  async save(snapshot: Snapshot): Promise<void> {
    const { term, index } = snapshot.metadata;
    if (index === 0) return;

    const startedAt = this.#now();
    const parts = encodeSnapshotFileParts(snapshot);
    const encodedAt = this.#now();

    const temporaryPath = this.#nextTemporaryPath(`${hexText(term, 16)}-${hexText(index, 16)}`);
    const path = this.#pathOf(snapshotName(term, index));
    await publishFile(this.#disk, temporaryPath, path, (file) => file.write(parts, 0));
    this.#timings?.onSnapshot(encodedAt - startedAt, this.#now() - encodedAt);
  }

  /**
   * Loads the newest readable snapshot that is recorded in the log, like etcd's
   * `LoadNewestAvailable`. Damaged files that it finds on the way are renamed (`setAside`).
   *
   * @param known the snapshot records of the log
   */
  loadNewest(known: readonly SnapshotMark[]): Promise<Snapshot | undefined> {
    const textOf = ({ term, index }: SnapshotMark): string => `${term}/${index}`;
    const recordedMarks = new Set(known.map(textOf));
    return this.#loadNewestMatching((snapshot) => recordedMarks.has(textOf(snapshot.metadata)));
  }

  /** Like `loadNewest`, but also accepts a snapshot that the log lacks, as etcd's `Load` does. */
  loadNewestAny(): Promise<Snapshot | undefined> {
    return this.#loadNewestMatching(() => true);
  }

  /** Lists the `.snap` files, newest first. It warns about names that do not belong here. */
  async names(): Promise<SnapshotName[]> {
    const snapshots: SnapshotName[] = [];
    for (const { name } of await this.#disk.list(this.folder)) {
      const snapshot = parseSnapshotName(name);
      if (snapshot !== undefined) {
        snapshots.push(snapshot);
      } else if (!isOtherExpectedName(name)) {
        this.#log.warn("found unexpected non-snap file; skipping", { path: name });
      }
    }
    // The disk lists the files by name, and the names sort from the oldest snapshot to the newest.
    return snapshots.reverse();
  }

  /**
   * Reads one `.snap` file. It changes nothing, even if the file is damaged.
   *
   * @throws SnapshotError if the file is missing or damaged
   */
  async read(name: string): Promise<Snapshot> {
    const path = this.#pathOf(name);
    return decodeSnapshotFile(await this.#readSnapshotBytes(path), path);
  }

  /** Renames a damaged `.snap` file, so that no later start tries it. A failure is only logged. */
  async setAside(name: string): Promise<void> {
    if (this.#isReadOnly) return;

    const path = this.#pathOf(name);
    const brokenPath = this.#pathOf(name + BROKEN_SUFFIX);
    const logFields = { path, "broken-path": brokenPath };
    try {
      await this.#disk.rename(path, brokenPath);
      await this.#disk.syncFolder(this.folder);
      this.#log.warn("renamed to a broken snap file", logFields);
    } catch (error) {
      // The failure does no harm: the next start only rejects the file again.
      this.#log.warn("failed to rename a broken snap file", {
        ...logFields,
        error: describeError(error),
      });
    }
  }

  /** Returns the path of the `.snap.db` file for this index, whether or not the file exists. */
  databasePath(index: number): string {
    return this.#pathOf(databaseName(index));
  }

  /** Returns the path of the `.snap.db` file for this index if it exists, like etcd's `DBFilePath`. */
  async findDatabase(index: number): Promise<string | undefined> {
    const path = this.databasePath(index);
    const stat = await this.#disk.stat(path);
    return stat === undefined ? undefined : path;
  }

  /**
   * Saves a database that a leader sends, like etcd's `SaveDBFrom`, and returns its size in bytes.
   * Once the promise resolves, the file survives any crash. A failure leaves no partial file.
   *
   * If the file already exists, it is kept, and the bytes of the stream are only counted. If the
   * same database is received twice concurrently, the first complete transfer gets the name.
   *
   * @throws SnapshotError `SNAP_SUPERSEDED` if another transfer was complete first
   */
  async saveDatabase(index: number, stream: AsyncIterable<Uint8Array>): Promise<number> {
    const transfer = this.#transfers.begin(index);
    try {
      const size = await this.#receiveDatabase(transfer, stream);
      this.#transfers.onSaved(transfer);
      return size;
    } finally {
      this.#transfers.end(transfer);
    }
  }

  /** Removes the `.snap.db` file for this index. */
  async removeDatabase(index: number): Promise<void> {
    await this.#removeFiles([databaseName(index)]);
  }

  /**
   * Removes the `.snap.db` files below an index, like etcd's `ReleaseSnapDBs`, and returns their
   * names. The caller's current database must already contain their entries.
   */
  async releaseDatabases(below: number): Promise<string[]> {
    const names = await this.#listDatabases();
    return this.#removeFiles(names.filter((name) => parseDatabaseName(name)! < below));
  }

  /**
   * Removes all but the newest `keep` `.snap` files and the newest `keep` `.snap.db` files, and
   * returns the removed names. It always keeps the newest snapshot, and the database of every
   * snapshot that it keeps.
   */
  async purge(keep: number): Promise<string[]> {
    const snapshots = await this.names();
    const keptSnapshots = snapshots.slice(0, Math.max(1, keep));
    const keptIndexes = new Set(keptSnapshots.map(({ index }) => index));
    const oldSnapshots = snapshots.slice(keptSnapshots.length).map(({ name }) => name);

    const databases = await this.#listDatabases();
    const oldDatabases = databases
      .toReversed()
      .slice(keep)
      .filter((name) => !keptIndexes.has(parseDatabaseName(name)!));

    // Both lists begin with their newest file. Remove the oldest file of each kind first.
    return this.#removeFiles([...oldSnapshots, ...oldDatabases].reverse());
  }

  /** Removes the temporary files of interrupted saves and defragmentations. Returns their names. */
  async clean(): Promise<string[]> {
    const entries = await this.#disk.list(this.folder);
    const names = entries
      .filter(({ kind, name }) => kind === "file" && isTemporaryName(name))
      .map(({ name }) => name);
    for (const name of names) {
      this.#log.info("found orphaned file in the snapshot directory; removing", { path: name });
    }
    return this.#removeFiles(names);
  }

  async #loadNewestMatching(
    matches: (snapshot: Snapshot) => boolean,
  ): Promise<Snapshot | undefined> {
    for (const { name } of await this.names()) {
      try {
        const snapshot = await this.read(name);
        if (matches(snapshot)) return snapshot;
      } catch (error) {
        if (!(error instanceof SnapshotError)) throw error;
        this.#log.warn("failed to read a snap file", { path: this.#pathOf(name), error });
        await this.setAside(name);
      }
    }
    return undefined;
  }

  async #readSnapshotBytes(path: string): Promise<Uint8Array> {
    const stat = await this.#disk.stat(path);
    if (stat?.kind !== "file") {
      throw new SnapshotError("SNAP_NOT_FOUND", `${path}: there is no such file`);
    }
    if (stat.size > SNAPSHOT_FILE_BYTES_MAX) {
      throw new SnapshotError(
        "SNAP_MALFORMED",
        `${path}: the file has ${stat.size} bytes, ` +
          `and a .snap file may have at most ${SNAPSHOT_FILE_BYTES_MAX}`,
      );
    }

    const file = await this.#disk.open(path, "read");
    try {
      const bytes = new Uint8Array(stat.size);
      const bytesRead = await file.read(bytes, 0);
      return bytes.subarray(0, bytesRead);
    } finally {
      await file.close();
    }
  }

  /** Reads the stream to its end, saves it unless the file exists, and returns its size in bytes. */
  async #receiveDatabase(
    transfer: DatabaseTransfer,
    stream: AsyncIterable<Uint8Array>,
  ): Promise<number> {
    const { index } = transfer;
    const path = this.databasePath(index);
    let size = 0;

    const isAlreadySaved = (await this.findDatabase(index)) !== undefined;
    if (isAlreadySaved) {
      for await (const chunk of stream) size += chunk.length;
      return size;
    }

    const startedAt = this.#now();
    let receivedAt = startedAt;
    const temporaryPath = this.#nextTemporaryPath(`${hexText(index, 16)}-db`);
    await publishFile(this.#disk, temporaryPath, path, async (file) => {
      for await (const chunk of stream) {
        checkBytes(chunk, "a part of a database");
        await file.write([chunk], size);
        size += chunk.length;
      }
      receivedAt = this.#now();

      // An error here makes `publishFile` remove the temporary file instead of renaming it.
      if (!this.#transfers.tryClaimName(transfer)) {
        throw new SnapshotError(
          "SNAP_SUPERSEDED",
          `${path} was received twice at a time, and the other copy is used`,
        );
      }
    });

    this.#timings?.onDatabase(receivedAt - startedAt, this.#now() - receivedAt);
    this.#log.info("saved database snapshot to disk", { path, bytes: size });
    return size;
  }

  /** Returns the names of the `.snap.db` files, oldest first. */
  async #listDatabases(): Promise<string[]> {
    const entries = await this.#disk.list(this.folder);
    return entries.map(({ name }) => name).filter((name) => parseDatabaseName(name) !== undefined);
  }

  /** Removes files durably, and returns their names. A read-only store removes nothing. */
  async #removeFiles(names: readonly string[]): Promise<string[]> {
    if (this.#isReadOnly || names.length === 0) return [];
    for (const name of names) await this.#disk.removeFile(this.#pathOf(name));
    await this.#disk.syncFolder(this.folder);
    return [...names];
  }

  #nextTemporaryPath(label: string): string {
    this.#temporaryFileCount++;
    return this.#pathOf(`${TEMPORARY_PREFIX}-${label}-${this.#temporaryFileCount}`);
  }

  #pathOf(name: string): string {
    return joinPath(this.folder, name);
  }

  /** Reads the clock of the timings. Returns 0 if no timings are collected. */
  #now(): number {
    return this.#timings?.now() ?? 0;
  }
}

function isTemporaryName(name: string): boolean {
  return name.startsWith(TEMPORARY_PREFIX) || name.startsWith(DEFRAGMENT_PREFIX);
}

/** Whether a file that is not a `.snap` file belongs in the directory. */
function isOtherExpectedName(name: string): boolean {
  const isDatabase = name === "db" || parseDatabaseName(name) !== undefined;
  return isDatabase || name.endsWith(BROKEN_SUFFIX) || isTemporaryName(name);
}
