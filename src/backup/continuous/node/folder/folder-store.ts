/**
 * A backup in a folder, usually on a network share. A key is the path of a file.
 *
 * A file is written and synced in `.unfinished/`, then gets its name, and its folder is synced.
 * Nothing is reported as missing before the folder itself has been seen again. Links below the
 * folder are never followed.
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
import { codeOf, Files, unless, type Owner } from "./files.ts";

const UNFINISHED = ".unfinished";
/** The name of an unfinished file: the time at which it was begun, and a UUID. */
const UNFINISHED_NAME = /^(\d+)-[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}$/;
/** Marks a folder in the older archive format. */
const OLDER_ARCHIVE_FILE = "archive.json";
const BLOCK_BYTES = mebibytes(1);
/** One sync of a whole snapshot would look like a hang, and keep the uploads of the log waiting. */
const BLOCKS_PER_SYNC = 4;
/** The error codes of `link` on a file system without hard links. */
const NO_LINKS = ["EPERM", "ENOTSUP", "ENOSYS", "EMLINK"];
const NOT_ALLOWED = ["EACCES", "EPERM", "EROFS"];

export class FolderStore implements ObjectStore {
  readonly url: string;
  readonly #root: string;
  readonly #files: Files;
  /** A lock of this age was left by a crash. */
  readonly #lockMsMax: number;
  /** The file system on which the folder was last seen. */
  #device: number | undefined;

  constructor({ url, path }: { readonly url: string; readonly path: string }, stallMs = STALL_MS) {
    this.url = url;
    this.#root = path;
    this.#files = new Files(path, stallMs);
    this.#lockMsMax = 3 * stallMs;
  }

  async *list(folder: string, after = ""): AsyncIterable<StoredObject> {
    try {
      await this.#checkRoot();
      if (await this.#hasFolders(folder)) yield* this.#walk(folder, after);
      await this.#checkRoot();
    } catch (error) {
      throw this.#failure(error, "list", folder);
    }
  }

  read(key: string): Promise<AsyncIterable<Uint8Array> | undefined> {
    return this.#attempt("read", key, async () => {
      const path = this.#pathOf(key);
      const file = (await this.#hasFolders(key))
        ? await unless(["ENOENT"], this.#files.openToRead(path))
        : undefined;
      if (file !== undefined) return this.#partsOf(file, key);
      await this.#checkRoot();
      return undefined;
    });
  }

  create(key: string, bytes: Uint8Array): Promise<boolean> {
    return this.#publish(key, [bytes], (from, to) => this.#nameIfFree(from, to, key));
  }

  async write(key: string, parts: Parts): Promise<void> {
    await this.#publish(key, parts, async (from, to) => {
      await this.#files.run(() => fs.rename(from, to));
      return true;
    });
  }

  async remove(keys: readonly string[]): Promise<void> {
    const folders = new Set<string>();
    for (const key of keys) {
      await this.#attempt("remove", key, async () => {
        const path = this.#pathOf(key);
        if (!folders.has(dirname(path)) && !(await this.#hasFolders(key))) return;
        folders.add(dirname(path));
        await this.#files.remove(path);
      });
    }
    await this.#attempt("remove from", "", async () => {
      for (const folder of folders) await this.#tidy(folder);
      await this.#checkRoot();
    });
  }

  removeUnfinished(before: number): Promise<void> {
    return this.#attempt("clean", `${UNFINISHED}/`, async () => {
      await this.#checkRoot();
      if (!(await this.#hasFolders(`${UNFINISHED}/`))) return;
      for (const { name } of (await this.#files.entries(join(this.#root, UNFINISHED))) ?? []) {
        const began = Number(UNFINISHED_NAME.exec(name)?.[1]);
        if (began < before) await this.#files.remove(join(this.#root, UNFINISHED, name));
      }
    });
  }

  close(): void {
    this.#files.stop(stoppedError(this.url));
  }

  async *#walk(folder: string, after: string): AsyncIterable<StoredObject> {
    const entries = ((await this.#files.entries(join(this.#root, folder))) ?? [])
      .map((entry) => ({ entry, key: folder + entry.name + (entry.isDirectory() ? "/" : "") }))
      .filter(({ key }) => key !== `${UNFINISHED}/`)
      .filter(
        ({ key }) => compareKeys(key, after) > 0 || (key.endsWith("/") && after.startsWith(key)),
      )
      .sort((a, b) => compareKeys(a.key, b.key));
    for (const { entry, key } of entries) {
      if (entry.isSymbolicLink()) throw this.#linkError(key);
      if (entry.isDirectory()) yield* this.#walk(key, after);
      const stats = entry.isFile() ? await this.#files.stat(join(this.#root, key)) : undefined;
      if (stats !== undefined) yield { key, bytes: stats.size };
    }
  }

  async *#partsOf(file: FileHandle, key: string): AsyncIterable<Uint8Array> {
    try {
      const { size } = await this.#files.run(() => file.stat());
      for (let at = 0; at < size;) {
        const part = Buffer.allocUnsafe(Math.min(BLOCK_BYTES, size - at));
        const { bytesRead } = await this.#files.run(() => file.read(part, 0, part.length, at));
        if (bytesRead === 0) return;
        at += bytesRead;
        yield part.subarray(0, bytesRead);
      }
    } catch (error) {
      throw this.#failure(error, "read", key);
    } finally {
      await this.#files.close(file);
    }
  }

  async #publish(
    key: string,
    parts: Parts,
    name: (from: string, to: string) => Promise<boolean>,
  ): Promise<boolean> {
    const path = this.#pathOf(key);
    const unfinished = join(this.#root, UNFINISHED, `${wallNow()}-${randomUUID()}`);
    const owner = await this.#attempt("write", key, async () =>
      this.#otherOwner(await this.#checkRoot()),
    );
    const file = await this.#attempt("write", key, async () => {
      await this.#makeFolders(`${UNFINISHED}/`, owner);
      return this.#files.create(unfinished);
    });
    try {
      await this.#fill(file, key, parts, owner);
      return await this.#attempt("write", key, async () => {
        const place = async (): Promise<boolean> => {
          await this.#makeFolders(key, owner);
          return name(unfinished, path);
        };
        // A removal of the last file in a folder removes the folder, too.
        const isNew = (await unless(["ENOENT"], place())) ?? (await place());
        // Sync even if the file existed: its writer may have failed before this step.
        await this.#files.syncFolder(dirname(path));
        return isNew;
      });
    } finally {
      await this.#files.discard(unfinished);
    }
  }

  /**
   * The user who gets what root writes, since the members could not read it otherwise: the owner of
   * the backup, or of the folder if it has no backup yet. Undefined if files stay with this
   * process.
   */
  async #otherOwner(ofFolder: Owner): Promise<Owner | undefined> {
    if (process.geteuid?.() !== 0) return undefined;
    const owner =
      (await this.#files.stat(resolve(this.#root, TIMELINES_PREFIX))) ??
      (await this.#files.stat(join(this.#root, UNFINISHED))) ??
      ofFolder;
    return owner.uid === 0 ? undefined : owner;
  }

  /** An error of `parts` is passed on as it is. */
  async #fill(
    file: FileHandle,
    key: string,
    parts: Parts,
    owner: Owner | undefined,
  ): Promise<void> {
    const call = (run: () => Promise<void>): Promise<void> =>
      this.#attempt("write", key, () => this.#files.run(run));
    try {
      if (owner !== undefined) {
        await this.#attempt("write", key, () => this.#files.give(file, owner));
      }
      let count = 0;
      for await (const block of blocksOf(parts, BLOCK_BYTES)) {
        await call(() => file.writeFile(block));
        if (++count % BLOCKS_PER_SYNC === 0) await call(() => file.datasync());
      }
      await call(() => file.sync());
    } finally {
      await this.#files.close(file);
    }
  }

  async #nameIfFree(from: string, to: string, key: string): Promise<boolean> {
    try {
      await this.#files.run(() => fs.link(from, to));
      return true;
    } catch (error) {
      if (codeOf(error) === "EEXIST") return false;
      if (!NO_LINKS.includes(codeOf(error))) throw error;
    }
    const lock = await this.#lock(key);
    try {
      if ((await this.#files.stat(to)) !== undefined) return false;
      await this.#files.run(() => fs.rename(from, to));
      return true;
    } finally {
      await this.#files.discard(lock);
    }
  }

  /**
   * Without hard links, a lock file keeps other writers out between the check and the rename.
   * Returns its path.
   */
  async #lock(key: string): Promise<string> {
    const path = join(
      this.#root,
      UNFINISHED,
      `lock-${createHash("sha256").update(key).digest("hex")}`,
    );
    const found = await this.#files.stat(path);
    if (found !== undefined && wallNow() - found.mtimeMs > this.#lockMsMax) {
      await this.#files.remove(path);
    }
    const file = await unless(["EEXIST"], this.#files.create(path));
    if (file === undefined) {
      throw new BackupError(
        "BACKUP_UNREACHABLE",
        `another process is writing ${this.#urlOf(key)}: try again`,
      );
    }
    await this.#files.close(file);
    return path;
  }

  /** Whether all folders before the last `/` of a key exist. */
  async #hasFolders(key: string): Promise<boolean> {
    for (const folder of this.#foldersOf(key)) if (!(await this.#isFolder(folder))) return false;
    return true;
  }

  /** Never creates the root folder: a share that is not mounted would be replaced by a local folder. */
  async #makeFolders(key: string, owner: Owner | undefined): Promise<void> {
    for (const folder of this.#foldersOf(key)) {
      if (await this.#isFolder(folder)) continue;
      await this.#checkNoOlderArchive();
      await this.#files.makeFolder(join(this.#root, folder), owner);
      await this.#files.syncFolder(dirname(join(this.#root, folder)));
    }
  }

  /**
   * Tools read the path of such a folder as the archive, and so would miss a backup in it. One that
   * is already there continues.
   */
  async #checkNoOlderArchive(): Promise<void> {
    if ((await this.#files.stat(join(this.#root, OLDER_ARCHIVE_FILE))) === undefined) return;
    if ((await this.#files.stat(resolve(this.#root, TIMELINES_PREFIX))) !== undefined) return;
    throw new BackupError(
      "BACKUP_SETTING_INVALID",
      `${this.url} has an archive in the older format: give the URL of a new, empty folder, and keep this one for recoveries`,
    );
  }

  async #isFolder(folder: string): Promise<boolean> {
    const stats = await this.#files.stat(join(this.#root, folder));
    if (stats?.isSymbolicLink() === true) throw this.#linkError(folder);
    return stats?.isDirectory() === true;
  }

  /** Removes the folders that have become empty, and makes the removals durable. */
  async #tidy(folder: string): Promise<void> {
    const removeIfEmpty = (path: string): Promise<boolean | undefined> =>
      unless(
        ["ENOTEMPTY", "EEXIST", "ENOENT", "EBUSY"],
        this.#files.run(() => fs.rmdir(path).then(() => true)),
      );
    let path = folder;
    while (path !== this.#root && (await removeIfEmpty(path)) === true) path = dirname(path);
    await unless(["ENOENT"], this.#files.syncFolder(path));
  }

  /** Returns the folder's owner. */
  async #checkRoot(): Promise<Owner> {
    const stats = await unless(
      ["ENOENT", "ENOTDIR"],
      this.#files.run(() => fs.stat(this.#root)),
    );
    if (stats?.isDirectory() !== true) {
      const advice =
        this.#device === undefined
          ? "check the URL, and mount its share. Create the folder only if this is a new backup"
          : "mount its share again";
      throw new BackupError("BACKUP_DENIED", `there is no folder at ${this.url}: ${advice}`);
    }
    const hasMoved = this.#device !== undefined && this.#device !== stats.dev;
    if (hasMoved && ((await this.#files.entries(this.#root)) ?? []).length === 0) {
      throw new BackupError(
        "BACKUP_UNREACHABLE",
        `${this.url} is now an empty folder on another file system: mount its share again`,
      );
    }
    this.#device = stats.dev;
    return stats;
  }

  #foldersOf(key: string): string[] {
    const names = key.split("/").slice(0, -1);
    if (names.length > 0) this.#pathOf(names.join("/"));
    return names.map((_, index) => names.slice(0, index + 1).join("/"));
  }

  /** A key may come from the content of an object, which is untrusted. */
  #pathOf(key: string): string {
    if (key.split("/").some((name) => /^\.{0,2}$|\0/.test(name))) {
      throw new BackupError(
        "BACKUP_DENIED",
        `"${printable(key)}" is no name of a file in ${this.url}`,
      );
    }
    return join(this.#root, key);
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

  async #attempt<Result>(verb: string, key: string, work: () => Promise<Result>): Promise<Result> {
    try {
      return await work();
    } catch (error) {
      throw this.#failure(error, verb, key);
    }
  }

  #failure(error: unknown, verb: string, key: string): unknown {
    const code = codeOf(error);
    if (error instanceof BackupError || !(error instanceof Error)) return error;
    if (code === "ELOOP") return this.#linkError(key);
    if (!(error instanceof HungCallError) && !("errno" in error)) return error;
    const what = `cannot ${verb} ${this.#urlOf(key)} (${printable(error.message.replace(/, \w+( '.*')?$/s, ""))})`;
    if (NOT_ALLOWED.includes(code)) {
      return new BackupError(
        "BACKUP_DENIED",
        `${what}: check the folder's owner and mode, and how it is mounted; all files of the backup must belong to the user of the members`,
      );
    }
    if (code === "ENOSPC" || code === "EDQUOT") {
      return new BackupError("BACKUP_FULL", `${what}: make room there`);
    }
    return new BackupError("BACKUP_UNREACHABLE", `${what}: check the disk or share`);
  }
}
