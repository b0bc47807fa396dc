/**
 * Keeps in-memory copies of certificates, keys and revocation lists that are on a network file
 * system, and refreshes them in the background.
 *
 * A local file is checked with a synchronous `stat` before each handshake. That is safe, because
 * the metadata of a local file in use stays in the kernel's memory. On a network file system, even
 * a `stat` blocks while the file server hangs, and would stop the whole member.
 *
 * Invariant: only one file is read at a time, so that a hanging file server occupies only one
 * thread of Node's pool.
 */
import fs from "node:fs";
import { dirname } from "node:path";
import { setTimeout } from "../../base/platform/node/real-time.ts";
import {
  type FileLimit,
  readLimitedFile,
  readLimitedFileInBackground,
} from "../../base/platform/node/limited-file.ts";

/** Linux's `statfs` types of NFS, FUSE, CIFS, SMB2, Ceph, 9P, Lustre and GPFS. */
const NETWORK_TYPES: ReadonlySet<number> = new Set([
  0x6969, 0x65735546, 0xff534d42, 0xfe534d42, 0xc36400, 0x1021997, 0xbd00bd0, 0x47504653,
]);

/** The interval at which the copies are refreshed. */
const INTERVAL_MS = 500;
/**
 * When a read has lasted this many intervals, all copies count as unreadable, because a revocation
 * list among them may be outdated.
 */
const LATE_INTERVALS_MAX = 20;

/**
 * The files to refresh. The references are weak, because the users of these files have no `close`
 * that could remove them.
 */
const files = new Set<WeakRef<NetworkFile>>();
let isScheduled = false;
/** For how many intervals the current read has lasted. It is 0 while nothing is being read. */
let lateIntervals = 0;
let isRefreshing = false;

/** The copy of one file on a network file system. */
export class NetworkFile {
  readonly #path: string;
  readonly #limit: FileLimit;
  /** The content at the last read, or the error of that read. */
  #content: Buffer | Error;
  #isMissing = false;

  /**
   * Returns a copy of the file, which is read at once, or undefined if the file is on a local file
   * system.
   */
  static maybeAt(path: string, limit: FileLimit): NetworkFile | undefined {
    if (![path, dirname(path)].some(isOnNetwork)) return undefined;
    const file = new NetworkFile(path, limit);
    files.add(new WeakRef(file));
    if (!isScheduled) schedule();
    return file;
  }

  private constructor(path: string, limit: FileLimit) {
    this.#path = path;
    this.#limit = limit;
    try {
      this.#content = readLimitedFile(path, limit);
    } catch (error) {
      this.#content = error as Error;
      this.#isMissing = !mayExist(path);
    }
  }

  /**
   * False only if the file was certainly missing at the last read, and the file system still
   * responds.
   */
  get mayExist(): boolean {
    return !this.#isMissing || isHanging();
  }

  /**
   * Returns the content at the last refresh, without any I/O.
   *
   * @throws the error of the last read, or an Error if the file system hangs
   */
  read(): Buffer {
    if (isHanging()) throw new Error("its file system does not respond");
    if (this.#content instanceof Error) throw this.#content;
    return this.#content;
  }

  /** Reads the file again. The promise never rejects: a failure is stored, and `read` throws it. */
  async refresh(): Promise<void> {
    // Check for the file before reading it, so that a file that appears in between does not seem
    // unreadable.
    const isMissing = await fs.promises.lstat(this.#path).then(
      () => false,
      ({ code }: NodeJS.ErrnoException) => code === "ENOENT",
    );
    this.#content = await readLimitedFileInBackground(this.#path, this.#limit).catch(
      (error: Error) => error,
    );
    this.#isMissing = isMissing;
  }
}

/**
 * Returns false only if a path is certainly missing. Unlike `existsSync`, it returns true for a
 * broken link and on a failing disk. A revocation list that is merely unreadable may revoke any
 * certificate, so it must not pass for a missing list.
 */
export function mayExist(path: string): boolean {
  try {
    return fs.lstatSync(path, { throwIfNoEntry: false }) !== undefined;
  } catch {
    return true;
  }
}

function isHanging(): boolean {
  return lateIntervals >= LATE_INTERVALS_MAX;
}

function isOnNetwork(path: string): boolean {
  try {
    const { type } = fs.statfsSync(path, { bigint: true });
    return NETWORK_TYPES.has(Number(BigInt.asUintN(32, type)));
  } catch {
    // The path may be missing. The caller also asks for its directory.
    return false;
  }
}

/** Starts a refresh after each interval, for as long as there are files. */
function schedule(): void {
  isScheduled = files.size > 0;
  if (!isScheduled) return;
  setTimeout(() => {
    if (isRefreshing) lateIntervals++;
    else void refreshAll();
    schedule();
  }, INTERVAL_MS).unref();
}

async function refreshAll(): Promise<void> {
  isRefreshing = true;
  for (const reference of files) {
    lateIntervals = 0;
    const file = reference.deref();
    if (file === undefined) files.delete(reference);
    else await file.refresh();
  }
  lateIntervals = 0;
  isRefreshing = false;
}
