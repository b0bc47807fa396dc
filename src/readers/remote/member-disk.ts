/**
 * Shows the files that a running member serves as a read-only data directory, so that a tool reads
 * them with its usual code. The directory is named after the member's address, as in
 * `10.0.0.1:2379/member/wal`. Any other path belongs to the local disk, which has the scratch
 * files.
 *
 * `db` is a snapshot, which is fetched when it is first opened. All copies are temporary files
 * without a name, so none outlasts the process.
 */
import { BorrowedFile } from "../../base/platform/borrowed-file.ts";
import type { Disk, DiskEntry, DiskFile, OpenMode } from "../../base/platform/disk.ts";
import { diskErrorOf } from "../../base/platform/disk-error.ts";
import { Lane } from "../../base/platform/lane.ts";
import { baseName, joinPath, parentPath } from "../../base/platform/paths.ts";
import type { ListedFile } from "../../base/proto/generated/walnutpb/log.ts";
import { kibibytes, mebibytes } from "../../base/units.ts";
import { type Layout, layoutOf } from "../../storage/data-directory/layout.ts";
import { fetchSnapshot } from "../database/server-snapshot.ts";
import { createTemporaryFile } from "../database/temporary-file.ts";
import type { FileTimes } from "../log/times/file-dates.ts";
import type { MemberConnection } from "./member-connection.ts";
import { MemberFile } from "./member-file.ts";

/** A last segment without any zeros after its records would count as damaged. */
const ZERO_BYTES = kibibytes(4);
const FETCH_BYTES = mebibytes(4);

export interface MemberDiskOptions {
  readonly localDisk: Disk;
  readonly temporaryDirectory: string;
  /** Whether fetched bytes are kept in temporary files, for a tool that reads the log many times. */
  readonly keepsCopies: boolean;
}

export class MemberDisk implements Disk {
  readonly layout: Layout;
  readonly #connection: MemberConnection;
  readonly #options: MemberDiskOptions;
  /** The copies by the names of their files. */
  readonly #copies = new Map<string, FileCopy>();
  #database: Promise<DiskFile> | undefined;

  constructor(connection: MemberConnection, options: MemberDiskOptions) {
    this.layout = layoutOf(joinPath(connection.endpoint.url.replace(/^\w+:\/\//, "")));
    this.#connection = connection;
    this.#options = options;
  }

  async open(path: string, mode: OpenMode): Promise<DiskFile> {
    if (!this.#isRemote(path)) return this.#options.localDisk.open(path, mode);
    if (mode !== "read") throw diskErrorOf("EROFS", "open", path);
    if (path === this.layout.dbPath) {
      this.#database ??= this.#fetchDatabase();
      return new BorrowedFile(await this.#database);
    }

    const opened = this.#maybeFileAt(path);
    if (opened === undefined) throw diskErrorOf("ENOENT", "open", path);
    if (parentPath(path) === this.layout.snapDir) throw diskErrorOf("EACCES", "open", path);
    return new MemberFile(path, {
      // A purged file seems endless, so that its reader fails and does not take it for complete.
      sizes: () => this.#maybeSizesAt(path) ?? { dataBytes: 2 ** 40, zeroBytes: 0 },
      read: (into, offset) => this.#read(path, into, offset),
    });
  }

  async list(path: string): Promise<DiskEntry[]> {
    if (!this.#isRemote(path)) return this.#options.localDisk.list(path);
    const paths = this.#paths().filter((candidate) => candidate.startsWith(`${path}/`));
    if (paths.length === 0) throw diskErrorOf("ENOENT", "listing", path);
    const names = new Set(paths.map((inside) => inside.slice(path.length + 1).split("/")[0]!));
    return [...names]
      .sort()
      .map((name) => ({ name, kind: paths.includes(joinPath(path, name)) ? "file" : "folder" }));
  }

  async stat(path: string): ReturnType<Disk["stat"]> {
    if (!this.#isRemote(path)) return this.#options.localDisk.stat(path);
    if (path === this.layout.dbPath) return { kind: "file", size: await this.#databaseBytes() };
    const sizes = this.#maybeSizesAt(path);
    if (sizes !== undefined) return { kind: "file", size: sizes.dataBytes + sizes.zeroBytes };
    const isDirectory = this.#paths().some((candidate) => candidate.startsWith(`${path}/`));
    return isDirectory ? { kind: "folder", size: 0 } : undefined;
  }

  // The member's directory is no path of this machine, so the local disk rejects changes to it.
  readonly makeFolder: Disk["makeFolder"] = (path) => this.#options.localDisk.makeFolder(path);
  readonly rename: Disk["rename"] = (from, to) => this.#options.localDisk.rename(from, to);
  readonly removeFile: Disk["removeFile"] = (path) => this.#options.localDisk.removeFile(path);
  readonly removeTree: Disk["removeTree"] = (path) => this.#options.localDisk.removeTree(path);
  readonly syncFolder: Disk["syncFolder"] = (path) => this.#options.localDisk.syncFolder(path);

  /** Returns the dates of a member's file, or undefined if they are not known. */
  maybeTimesOf(path: string): FileTimes | undefined {
    const file = this.#maybeFileAt(path);
    if (file === undefined || file.modifiedUs === 0) return undefined;
    return { modifiedMs: file.modifiedUs / 1000, createdMs: file.createdUs / 1000 };
  }

  /**
   * Fetches `db` and all files, so that neither a purge nor a failure of the member can change what
   * is read from then on. It needs the option `keepsCopies`.
   */
  async fetchAll(onProgress: (done: number, total: number) => void): Promise<void> {
    this.#database ??= this.#fetchDatabase(onProgress);
    await this.#database;
    while (!(await this.#readFiles(onProgress))) await this.dropPurgedCopies();
  }

  /** Frees the copies of the files that the member has purged. */
  async dropPurgedCopies(): Promise<void> {
    for (const [name, copy] of this.#copies) {
      if (this.#connection.files.some((file) => file.name === name)) continue;
      this.#copies.delete(name);
      await copy.close();
    }
  }

  /** Frees all temporary files. */
  async close(): Promise<void> {
    for (const copy of this.#copies.values()) await copy.close();
    // The caller of `open` has got the error of a failed download.
    const database = await this.#database?.catch(() => undefined);
    await database?.close();
  }

  #isRemote(path: string): boolean {
    return `${path}/`.startsWith(`${this.layout.dataDir}/`);
  }

  #paths(): string[] {
    const { memberDir, dbPath } = this.layout;
    return [dbPath, ...this.#connection.files.map(({ name }) => joinPath(memberDir, name))];
  }

  #maybeFileAt(path: string): ListedFile | undefined {
    const name = path.slice(this.layout.memberDir.length + 1);
    return this.#connection.files.find((file) => file.name === name);
  }

  #maybeSizesAt(path: string): { dataBytes: number; zeroBytes: number } | undefined {
    const file = this.#maybeFileAt(path);
    if (file === undefined) return undefined;
    const walPrefix = `${baseName(this.layout.walDir)}/`;
    const lastSegment = this.#connection.files.findLast(({ name }) => name.startsWith(walPrefix));
    return { dataBytes: file.size, zeroBytes: file === lastSegment ? ZERO_BYTES : 0 };
  }

  async #read(path: string, into: Uint8Array, offset: number): Promise<boolean> {
    const file = this.#maybeFileAt(path);
    if (file === undefined) return false;

    // The listing has brought the bytes that the member may still rewrite.
    const { name, size, tail } = file;
    const tailOffset = size - tail.length;
    const head = into.subarray(0, Math.max(0, tailOffset - offset));
    const tailStart = Math.max(0, offset - tailOffset);
    into.set(tail.subarray(tailStart, tailStart + into.length - head.length), head.length);

    if (!this.#options.keepsCopies) return this.#connection.read(name, head, offset);
    const newCopy = (): FileCopy => new FileCopy(this.#connection, name, this.#options);
    return this.#copies.getOrInsertComputed(name, newCopy).read(head, offset);
  }

  /** Reads each listed file to its end. Returns false if one of them has been purged meanwhile. */
  async #readFiles(onProgress: (done: number, total: number) => void): Promise<boolean> {
    const { files } = this.#connection;
    const totalBytes = files.reduce((total, { size }) => total + size, 0);
    const buffer = new Uint8Array(FETCH_BYTES);
    let doneBytes = 0;
    for (const { name, size } of files) {
      const path = joinPath(this.layout.memberDir, name);
      for (let offset = 0; offset < size; offset += FETCH_BYTES) {
        const piece = buffer.subarray(0, size - offset);
        if (!(await this.#read(path, piece, offset))) return false;
        doneBytes += piece.length;
        onProgress(doneBytes, totalBytes);
      }
    }
    return true;
  }

  /** Returns the size of `db`, which is an estimate until it has been fetched. */
  async #databaseBytes(): Promise<number> {
    if (this.#database !== undefined) return (await this.#database).size();
    const { client, url } = this.#connection.endpoint;
    const { dbSize } = await this.#connection.guard(() => client.status(url));
    return dbSize;
  }

  async #fetchDatabase(onProgress?: (done: number, total: number) => void): Promise<DiskFile> {
    const connection = this.#connection;
    const { client, url } = connection.endpoint;
    const { localDisk: disk, temporaryDirectory } = this.#options;
    const file = await connection.guard(() =>
      fetchSnapshot(client, url, { disk, temporaryDirectory }, onProgress),
    );
    try {
      // As in a data directory, the log must have every entry that `db` has applied.
      await connection.refresh();
      return file;
    } catch (error) {
      await file.close();
      throw error;
    }
  }
}

/** Keeps the beginning of a member's file, as far as it has been read without a gap. */
class FileCopy {
  readonly #connection: MemberConnection;
  readonly #name: string;
  readonly #options: MemberDiskOptions;
  readonly #lane = new Lane();
  #file: DiskFile | undefined;
  #copiedBytes = 0;

  constructor(connection: MemberConnection, name: string, options: MemberDiskOptions) {
    this.#connection = connection;
    this.#name = name;
    this.#options = options;
  }

  /** Returns false if the bytes are not in the copy, and the file has been purged. */
  read(into: Uint8Array, offset: number): Promise<boolean> {
    return this.#lane.run(async () => {
      if (offset > this.#copiedBytes) return this.#connection.read(this.#name, into, offset);

      const { localDisk, temporaryDirectory } = this.#options;
      this.#file ??= await createTemporaryFile(localDisk, temporaryDirectory);
      const known = into.subarray(0, this.#copiedBytes - offset);
      if (known.length > 0) await this.#file.read(known, offset);

      const missing = into.subarray(known.length);
      if (missing.length === 0) return true;
      if (!(await this.#connection.read(this.#name, missing, this.#copiedBytes))) return false;
      await this.#file.write([missing], this.#copiedBytes);
      this.#copiedBytes += missing.length;
      return true;
    });
  }

  close(): Promise<void> {
    return this.#lane.run(async () => this.#file?.close());
  }
}
