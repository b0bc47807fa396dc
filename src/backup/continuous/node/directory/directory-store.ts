/**
 * Stores a backup with a `file://` URL. This `ObjectStore` is a directory, usually on a network
 * share. The key of an object is the path of a file below that root directory.
 *
 * - An object appears complete or not at all. Its file is written and synced in `.unfinished/`,
 *   then gets its name, and then its directory is synced.
 * - A conditional write is a hard link, which fails if the name exists. A file system without hard
 *   links gets a lock file instead.
 * - A share that is not mounted must not look like an empty backup. So the root is never created,
 *   and an object is reported as missing only after a check that the root is still there.
 * - Symbolic links below the root are never followed.
 */
import { createHash, randomUUID } from "node:crypto";
import fs, { type FileHandle } from "node:fs/promises";
import { dirname, join, resolve } from "node:path";
import { wallNow } from "../../../../base/platform/node/real-time.ts";
import { mebibytes } from "../../../../base/units.ts";
import { BackupError } from "../../../service/errors.ts";
import { TIMELINES_PREFIX } from "../../format/keys.ts";
import type { ObjectStore, StoredObject } from "../../object-store.ts";
import { blocksOf, compareKeys, printable, STALL_MS, stoppedError, type Parts } from "../stores.ts";
import { HungCallError } from "./call-queue.ts";
import { codeOf, Files, ignoring, type Owner } from "./files.ts";

/** The directory for files that are being written, and for lock files. Listings leave it out. */
const UNFINISHED = ".unfinished";
/** The name of an unfinished file: the time at which it was begun, and a UUID. */
const UNFINISHED_NAME = /^(\d+)-[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}$/;
/** A part of a path that is empty, is `.` or `..`, or has a NUL. */
const INVALID_NAME = /^\.{0,2}$|\0/;
/** This file marks an archive, the form in which Walnut up to 0.7.0 wrote its backups. */
const OLDER_ARCHIVE_FILE = "archive.json";

const BLOCK_BYTES = mebibytes(1);
/**
 * A large file is synced after so many blocks. One sync of a whole snapshot would look like a hang,
 * and keep the uploads of the log waiting.
 */
const BLOCKS_PER_SYNC = 4;

/** The error codes of `link` on a file system without hard links. */
const NO_LINKS_CODES = ["EPERM", "ENOTSUP", "ENOSYS", "EMLINK"];
const NOT_ALLOWED_CODES = ["EACCES", "EPERM", "EROFS"];
/** The error codes of `rmdir` for a directory that is in use, or that is gone already. */
const NOT_REMOVABLE_CODES = ["ENOTEMPTY", "EEXIST", "ENOENT", "EBUSY"];

/** Gives a complete file its final path. Returns false if it has left an existing file there. */
type MoveIntoPlace = (unfinishedPath: string, finalPath: string) => Promise<boolean>;

export class DirectoryStore implements ObjectStore {
  readonly url: string;
  readonly #root: string;
  readonly #files: Files;
  /** A lock file that is older than this was left by a crash. */
  readonly #lockAgeMsMax: number;
  /** The file system on which the root was last seen. Undefined until it has been seen. */
  #rootDevice: number | undefined;

  constructor({ url, path }: { readonly url: string; readonly path: string }, stallMs = STALL_MS) {
    this.url = url;
    this.#root = path;
    this.#files = new Files(path, stallMs);
    this.#lockAgeMsMax = 3 * stallMs;
  }

  async *list(prefix: string, after = ""): AsyncIterable<StoredObject> {
    try {
      await this.#checkRoot();
      if (await this.#hasDirectories(prefix)) yield* this.#walk(prefix, after);
      // The listing counts as complete only if the share is still there.
      await this.#checkRoot();
    } catch (error) {
      throw this.#toBackupError(error, "list", prefix);
    }
  }

  read(key: string): Promise<AsyncIterable<Uint8Array> | undefined> {
    return this.#withBackupErrors("read", key, async () => {
      const path = this.#pathOf(key);
      if (await this.#hasDirectories(key)) {
        const file = await ignoring(["ENOENT"], this.#files.openToRead(path));
        if (file !== undefined) return this.#readParts(file, key);
      }
      // The object counts as missing only if the share is still there.
      await this.#checkRoot();
      return undefined;
    });
  }

  create(key: string, bytes: Uint8Array): Promise<boolean> {
    return this.#publish(key, [bytes], (from, to) => this.#moveUnlessTaken(from, to, key));
  }

  async write(key: string, parts: Parts): Promise<void> {
    await this.#publish(key, parts, async (from, to) => {
      await this.#files.run(() => fs.rename(from, to));
      return true;
    });
  }

  async remove(keys: readonly string[]): Promise<void> {
    const changedDirectories = new Set<string>();
    for (const key of keys) {
      await this.#withBackupErrors("remove", key, async () => {
        const path = this.#pathOf(key);
        const directory = dirname(path);
        const hasDirectory = changedDirectories.has(directory) || (await this.#hasDirectories(key));
        if (!hasDirectory) return;
        changedDirectories.add(directory);
        await this.#files.remove(path);
      });
    }

    await this.#withBackupErrors("remove from", "", async () => {
      for (const directory of changedDirectories) await this.#pruneAndSync(directory);
      await this.#checkRoot();
    });
  }

  removeUnfinished(before: number): Promise<void> {
    return this.#withBackupErrors("clean", `${UNFINISHED}/`, async () => {
      await this.#checkRoot();
      if (!(await this.#hasDirectories(`${UNFINISHED}/`))) return;

      const directory = join(this.#root, UNFINISHED);
      for (const { name } of (await this.#files.entries(directory)) ?? []) {
        const beganAt = UNFINISHED_NAME.exec(name)?.[1];
        const isAbandoned = beganAt !== undefined && Number(beganAt) < before;
        if (isAbandoned) await this.#files.remove(join(directory, name));
      }
    });
  }

  close(): void {
    this.#files.stop(stoppedError(this.url));
  }

  /** Yields the files below a directory whose keys are greater than `after`, in S3's order. */
  async *#walk(prefix: string, after: string): AsyncIterable<StoredObject> {
    // A subdirectory is also entered if `after` lies within it.
    const mayHaveLaterKeys = (key: string): boolean =>
      compareKeys(key, after) > 0 || (key.endsWith("/") && after.startsWith(key));

    const entries = (await this.#files.entries(join(this.#root, prefix))) ?? [];
    const children = entries
      .map((entry) => ({ entry, key: prefix + entry.name + (entry.isDirectory() ? "/" : "") }))
      .filter(({ key }) => key !== `${UNFINISHED}/` && mayHaveLaterKeys(key))
      .sort((a, b) => compareKeys(a.key, b.key));

    for (const { entry, key } of children) {
      if (entry.isSymbolicLink()) throw this.#linkError(key);
      if (entry.isDirectory()) {
        yield* this.#walk(key, after);
      } else if (entry.isFile()) {
        // The file may have been removed since the directory was read.
        const stats = await this.#files.stat(join(this.#root, key));
        if (stats !== undefined) yield { key, bytes: stats.size };
      }
    }
  }

  /** Yields the content of an open file, and then closes the file. */
  async *#readParts(file: FileHandle, key: string): AsyncIterable<Uint8Array> {
    try {
      const { size } = await this.#files.run(() => file.stat());
      let offset = 0;
      while (offset < size) {
        const part = Buffer.allocUnsafe(Math.min(BLOCK_BYTES, size - offset));
        const { bytesRead } = await this.#files.run(() => file.read(part, 0, part.length, offset));
        if (bytesRead === 0) return;
        offset += bytesRead;
        yield part.subarray(0, bytesRead);
      }
    } catch (error) {
      throw this.#toBackupError(error, "read", key);
    } finally {
      await this.#files.close(file);
    }
  }

  /** Writes an object durably, so that it appears complete. Returns the result of `moveIntoPlace`. */
  async #publish(key: string, parts: Parts, moveIntoPlace: MoveIntoPlace): Promise<boolean> {
    const finalPath = this.#pathOf(key);
    const unfinishedPath = join(this.#root, UNFINISHED, `${wallNow()}-${randomUUID()}`);

    // 1. Create the file under a temporary name.
    const owner = await this.#withBackupErrors("write", key, async () => {
      const rootOwner = await this.#checkRoot();
      return this.#ownerOfNewFiles(rootOwner);
    });
    const file = await this.#withBackupErrors("write", key, async () => {
      await this.#makeDirectories(`${UNFINISHED}/`, owner);
      return this.#files.create(unfinishedPath);
    });

    try {
      // 2. Write and sync the content.
      await this.#writeAndClose(file, key, parts, owner);

      return await this.#withBackupErrors("write", key, async () => {
        // 3. Give the file its name. This is tried twice, because a concurrent removal of the last
        //    file in the directory removes the directory, too.
        const tryToMove = async (): Promise<boolean> => {
          await this.#makeDirectories(key, owner);
          return moveIntoPlace(unfinishedPath, finalPath);
        };
        let isMoved = await ignoring(["ENOENT"], tryToMove());
        if (isMoved === undefined) isMoved = await tryToMove();

        // 4. Make the name durable. That is needed even if the file existed, because its writer may
        //    have failed before this step.
        await this.#files.syncDirectory(dirname(finalPath));
        return isMoved;
      });
    } finally {
      await this.#files.discard(unfinishedPath);
    }
  }

  /**
   * Returns the user to whom new files are given, or undefined if they stay with this process.
   *
   * The members could not read what a command writes as the superuser. So such files go to the
   * owner of the backup, or to the owner of the root directory if that has no backup yet.
   */
  async #ownerOfNewFiles(rootOwner: Owner): Promise<Owner | undefined> {
    if (process.geteuid?.() !== 0) return undefined;
    const owner =
      (await this.#files.stat(resolve(this.#root, TIMELINES_PREFIX))) ??
      (await this.#files.stat(join(this.#root, UNFINISHED))) ??
      rootOwner;
    return owner.uid === 0 ? undefined : owner;
  }

  /**
   * Writes the parts to a new file, syncs it and closes it. An error of `parts` is passed on as it
   * is.
   */
  async #writeAndClose(
    file: FileHandle,
    key: string,
    parts: Parts,
    owner: Owner | undefined,
  ): Promise<void> {
    const runCall = (call: () => Promise<void>): Promise<void> =>
      this.#withBackupErrors("write", key, () => this.#files.run(call));
    try {
      if (owner !== undefined) {
        await this.#withBackupErrors("write", key, () => this.#files.setOwner(file, owner));
      }

      let blockCount = 0;
      for await (const block of blocksOf(parts, BLOCK_BYTES)) {
        await runCall(() => file.writeFile(block));
        blockCount++;
        if (blockCount % BLOCKS_PER_SYNC === 0) await runCall(() => file.datasync());
      }
      await runCall(() => file.sync());
    } finally {
      await this.#files.close(file);
    }
  }

  /** Gives a file the path `to`, unless that exists. Of several writers, only one gets true. */
  async #moveUnlessTaken(from: string, to: string, key: string): Promise<boolean> {
    try {
      await this.#files.run(() => fs.link(from, to));
      return true;
    } catch (error) {
      if (codeOf(error) === "EEXIST") return false;
      if (!NO_LINKS_CODES.includes(codeOf(error))) throw error;
    }

    // Without hard links, a lock file keeps other writers out between the check and the rename.
    const lockPath = await this.#lock(key);
    try {
      if ((await this.#files.stat(to)) !== undefined) return false;
      await this.#files.run(() => fs.rename(from, to));
      return true;
    } finally {
      await this.#files.discard(lockPath);
    }
  }

  /**
   * Creates the lock file for a key, and returns its path.
   *
   * @throws BackupError `BACKUP_UNREACHABLE` if another process holds the lock
   */
  async #lock(key: string): Promise<string> {
    const keyHash = createHash("sha256").update(key).digest("hex");
    const path = join(this.#root, UNFINISHED, `lock-${keyHash}`);
    const existing = await this.#files.stat(path);
    const isStale = existing !== undefined && wallNow() - existing.mtimeMs > this.#lockAgeMsMax;
    if (isStale) await this.#files.remove(path);

    const file = await ignoring(["EEXIST"], this.#files.create(path));
    if (file === undefined) {
      throw new BackupError(
        "BACKUP_UNREACHABLE",
        `another process is writing ${this.#urlOf(key)}: try again`,
      );
    }
    await this.#files.close(file);
    return path;
  }

  /** Whether all directories before the last `/` of a key exist. It throws for a symbolic link. */
  async #hasDirectories(key: string): Promise<boolean> {
    for (const directory of this.#directoriesOf(key)) {
      if (!(await this.#isDirectory(directory))) return false;
    }
    return true;
  }

  /**
   * Creates the directories before the last `/` of a key. It never creates the root, because a
   * local directory would then take the place of a share that is not mounted.
   */
  async #makeDirectories(key: string, owner: Owner | undefined): Promise<void> {
    for (const directory of this.#directoriesOf(key)) {
      if (await this.#isDirectory(directory)) continue;
      await this.#checkNoOlderArchive();
      const path = join(this.#root, directory);
      await this.#files.makeDirectory(path, owner);
      await this.#files.syncDirectory(dirname(path));
    }
  }

  /**
   * Rejects a new backup in a directory that has an archive in the older format. The tools read
   * such a path as that archive, and would miss the backup. A backup that is already there may go
   * on.
   */
  async #checkNoOlderArchive(): Promise<void> {
    if ((await this.#files.stat(join(this.#root, OLDER_ARCHIVE_FILE))) === undefined) return;
    if ((await this.#files.stat(resolve(this.#root, TIMELINES_PREFIX))) !== undefined) return;
    throw new BackupError(
      "BACKUP_SETTING_INVALID",
      `${this.url} has an archive in the older format: give the URL of a new, empty directory, and keep this one for recoveries`,
    );
  }

  async #isDirectory(relativePath: string): Promise<boolean> {
    const stats = await this.#files.stat(join(this.#root, relativePath));
    if (stats?.isSymbolicLink() === true) throw this.#linkError(relativePath);
    return stats?.isDirectory() === true;
  }

  /** Removes a directory and its parents as far as they are empty, and makes the removals durable. */
  async #pruneAndSync(directory: string): Promise<void> {
    let path = directory;
    while (path !== this.#root && (await this.#removeIfEmpty(path))) path = dirname(path);
    await ignoring(["ENOENT"], this.#files.syncDirectory(path));
  }

  /** Returns whether the directory was removed. */
  async #removeIfEmpty(directory: string): Promise<boolean> {
    try {
      await this.#files.run(() => fs.rmdir(directory));
      return true;
    } catch (error) {
      if (NOT_REMOVABLE_CODES.includes(codeOf(error))) return false;
      throw error;
    }
  }

  /** Checks that the root exists and that its share is still mounted. Returns the root's owner. */
  async #checkRoot(): Promise<Owner> {
    const reading = this.#files.run(() => fs.stat(this.#root));
    const stats = await ignoring(["ENOENT", "ENOTDIR"], reading);
    if (stats?.isDirectory() !== true) {
      const advice =
        this.#rootDevice === undefined
          ? "check the URL, and mount its share. Create the directory only if this is a new backup"
          : "mount its share again";
      throw new BackupError("BACKUP_DENIED", `there is no directory at ${this.url}: ${advice}`);
    }

    // When a share is unmounted, its mount point is left: an empty directory on another device.
    const isOnOtherDevice = this.#rootDevice !== undefined && this.#rootDevice !== stats.dev;
    if (isOnOtherDevice) {
      const entries = (await this.#files.entries(this.#root)) ?? [];
      if (entries.length === 0) {
        throw new BackupError(
          "BACKUP_UNREACHABLE",
          `${this.url} is now an empty directory on another file system: mount its share again`,
        );
      }
    }
    this.#rootDevice = stats.dev;
    return stats;
  }

  /** Returns the directories of a key, outermost first: `a` and `a/b` for the key `a/b/c`. */
  #directoriesOf(key: string): string[] {
    const names = key.split("/").slice(0, -1);
    if (names.length > 0) this.#checkKey(names.join("/"));
    return names.map((_name, position) => names.slice(0, position + 1).join("/"));
  }

  #pathOf(key: string): string {
    this.#checkKey(key);
    return join(this.#root, key);
  }

  /**
   * Rejects a key that could lead out of the root. A key may come from an object's untrusted
   * content.
   */
  #checkKey(key: string): void {
    if (!key.split("/").some((name) => INVALID_NAME.test(name))) return;
    throw new BackupError(
      "BACKUP_DENIED",
      `"${printable(key)}" is no name of a file in ${this.url}`,
    );
  }

  #urlOf(key: string): string {
    return key === "" ? this.url : `${this.url}/${printable(key)}`;
  }

  #linkError(key: string): BackupError {
    return new BackupError(
      "BACKUP_DENIED",
      `${this.#urlOf(key)} is a symbolic link, which is not followed: replace it with what it points to`,
    );
  }

  /** Runs `work`, and turns its system errors into errors that say "cannot VERB URL". */
  async #withBackupErrors<Result>(
    verb: string,
    key: string,
    work: () => Promise<Result>,
  ): Promise<Result> {
    try {
      return await work();
    } catch (error) {
      throw this.#toBackupError(error, verb, key);
    }
  }

  /** Returns the `BackupError` for a system error or a hang. Other errors are returned as they are. */
  #toBackupError(error: unknown, verb: string, key: string): unknown {
    if (error instanceof BackupError || !(error instanceof Error)) return error;
    const code = codeOf(error);
    if (code === "ELOOP") return this.#linkError(key);
    const isFromFileSystem = error instanceof HungCallError || "errno" in error;
    if (!isFromFileSystem) return error;

    // Node's message ends with the system call and the path, for which the URL stands.
    const cause = printable(error.message.replace(/, \w+( '.*')?$/s, ""));
    const finding = `cannot ${verb} ${this.#urlOf(key)} (${cause})`;
    if (NOT_ALLOWED_CODES.includes(code)) {
      return new BackupError(
        "BACKUP_DENIED",
        `${finding}: check the directory's owner and mode, and how it is mounted; all files of the backup must belong to the user of the members`,
      );
    }
    if (code === "ENOSPC" || code === "EDQUOT") {
      return new BackupError("BACKUP_FULL", `${finding}: free some space there`);
    }
    return new BackupError("BACKUP_UNREACHABLE", `${finding}: check the disk or share`);
  }
}
