/**
 * The system calls for a backup at a `file://` URL. Each call goes through the directory's
 * `CallQueue`, which makes one call at a time, and notices when a call hangs.
 */
import { constants, type Dirent, type Stats } from "node:fs";
import fs, { type FileHandle } from "node:fs/promises";
import { CallQueue } from "./call-queue.ts";

const { O_CREAT, O_DIRECTORY, O_EXCL, O_NOFOLLOW, O_NONBLOCK, O_RDONLY, O_WRONLY } = constants;

const FILE_MODE = 0o600;
const DIRECTORY_MODE = 0o700;

/** The error codes with which a file system says that it lacks an operation. */
const UNSUPPORTED_CODES = ["EINVAL", "ENOTSUP", "ENOSYS"];

/** The user and the group to whom a file belongs. */
export type Owner = Pick<Stats, "uid" | "gid">;

/** Returns the code of a system error, such as `ENOENT`, or an empty string if it has none. */
export function codeOf(error: unknown): string {
  return (error as NodeJS.ErrnoException | undefined)?.code ?? "";
}

/** Returns the result of a call, or undefined if the call fails with one of these codes. */
export async function ignoring<Result>(
  codes: readonly string[],
  call: Promise<Result>,
): Promise<Result | undefined> {
  try {
    return await call;
  } catch (error) {
    if (codes.includes(codeOf(error))) return undefined;
    throw error;
  }
}

export class Files {
  readonly #queue: CallQueue;
  /** Cancels the calls of this store. Other stores may share the queue. */
  readonly #stopController = new AbortController();

  constructor(root: string, stallMs: number) {
    this.#queue = CallQueue.of(root, stallMs);
  }

  /** Makes any system call through the queue. */
  run<Result>(call: () => Promise<Result>): Promise<Result> {
    return this.#queue.run(call, this.#stopController.signal);
  }

  /** Returns a path's status, or undefined if it does not exist. A symbolic link is not followed. */
  stat(path: string): Promise<Stats | undefined> {
    return this.#runIgnoring(["ENOENT"], () => fs.lstat(path));
  }

  /** Lists a directory. Returns undefined if it does not exist. */
  entries(path: string): Promise<Dirent[] | undefined> {
    return this.#runIgnoring(["ENOENT"], () => fs.readdir(path, { withFileTypes: true }));
  }

  /** Opens a file. It follows no symbolic link, and does not wait for the writer of a pipe. */
  openToRead(path: string): Promise<FileHandle> {
    return this.#open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK);
  }

  /** Creates a file that must not exist yet. */
  create(path: string): Promise<FileHandle> {
    return this.#open(path, O_WRONLY | O_CREAT | O_EXCL);
  }

  /** Creates a directory unless it exists, and gives it to `owner` if there is one. */
  async makeDirectory(path: string, owner: Owner | undefined): Promise<void> {
    await this.#runIgnoring(["EEXIST"], () => fs.mkdir(path, DIRECTORY_MODE));
    if (owner === undefined) return;

    const directory = await this.#open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW);
    try {
      await this.setOwner(directory, owner);
    } finally {
      await this.close(directory);
    }
  }

  /**
   * Changes the owner of a file, if the file system allows it. A share that maps root to another
   * user, or that has no owners, decides by itself who owns a file.
   */
  async setOwner(file: FileHandle, { uid, gid }: Owner): Promise<void> {
    await this.#runIgnoring(["EPERM", ...UNSUPPORTED_CODES], () => file.chown(uid, gid));
  }

  /**
   * Makes the names in a directory durable. Some network file systems cannot sync a directory,
   * which is no error: their server commits each change of it.
   */
  async syncDirectory(path: string): Promise<void> {
    const directory = await this.#open(path, O_RDONLY | O_DIRECTORY);
    try {
      await this.#runIgnoring(UNSUPPORTED_CODES, () => directory.sync());
    } finally {
      await this.close(directory);
    }
  }

  /** Removes a file, if it exists. */
  async remove(path: string): Promise<void> {
    await this.#runIgnoring(["ENOENT"], () => fs.unlink(path));
  }

  /** Closes a file. It never fails, and also works after `stop`. */
  close(file: FileHandle): Promise<void> {
    return this.#cleanUp(() => file.close());
  }

  /** Removes a temporary file. It never fails, and also works after `stop`. */
  discard(path: string): Promise<void> {
    return this.#cleanUp(() => fs.unlink(path));
  }

  /** Rejects all present and later calls with `reason`, except for `close` and `discard`. */
  stop(reason: Error): void {
    this.#stopController.abort(reason);
    this.#queue.cancel(this.#stopController.signal);
  }

  #runIgnoring<Result>(
    codes: readonly string[],
    call: () => Promise<Result>,
  ): Promise<Result | undefined> {
    return ignoring(codes, this.run(call));
  }

  /** Queues a cleanup, and waits for it unless the store has been stopped. */
  async #cleanUp(call: () => Promise<void>): Promise<void> {
    const done = this.#queue.runCleanup(call);
    if (!this.#stopController.signal.aborted) await done;
  }

  /** Opens a path. If the call returns after its caller has given up, the file is closed again. */
  #open(path: string, flags: number): Promise<FileHandle> {
    return this.#queue.run(
      () => fs.open(path, flags, FILE_MODE),
      this.#stopController.signal,
      (lateFile) => void this.close(lateFile),
    );
  }
}
