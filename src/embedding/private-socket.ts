/**
 * The Unix socket on which an embedded member serves clients if the program gives no URL.
 *
 * Any user of the machine could connect to a TCP port. This socket lies in a temporary directory
 * that only the program's user can enter. It does not lie in the data directory, whose path may be
 * too long for a socket, and whose file system may not support sockets.
 */
import { createHash } from "node:crypto";
import { lstat, mkdtemp, readdir, rm, rmdir } from "node:fs/promises";
import { tmpdir } from "node:os";
import { basename, dirname, join, resolve } from "node:path";
import { describeError } from "../base/errors.ts";
import { removeStaleSocket } from "../base/platform/node/stale-socket.ts";
import { rejectOptions } from "./options/read-values.ts";

/** Tried after `tmpdir()`. In a container with a read-only root, usually only /dev/shm is writable. */
const FALLBACK_PARENTS = ["/tmp", "/dev/shm"];
/**
 * Matches a parent directory that is usable for the socket. It has only characters that all clients
 * parse alike in a URL. With the 30 characters that this file appends, the socket's path stays
 * within macOS's limit of 103.
 */
const USABLE_PARENT = /^[\w./-]{1,73}$/;
const SOCKET_NAME = "client";

export class PrivateSocket {
  readonly url: string;
  readonly #directory: string;
  /** All socket directories of one data directory have names that begin with this prefix. */
  readonly #namePrefix: string;

  private constructor(directory: string, namePrefix: string) {
    this.url = `unix://${join(directory, SOCKET_NAME)}`;
    this.#directory = directory;
    this.#namePrefix = namePrefix;
  }

  /**
   * Creates the socket's directory in the first of `parents` that allows it. The directory has mode
   * 0700, and a random name that nobody can take beforehand. The member creates the socket itself.
   *
   * @throws MemberError `OPTIONS_INVALID`
   */
  static async reserve(
    dataDir: string,
    parents = [resolve(tmpdir()), ...FALLBACK_PARENTS],
  ): Promise<PrivateSocket> {
    const dataDirHash = createHash("sha256").update(resolve(dataDir)).digest("hex");
    const namePrefix = `walnut-${dataDirHash.slice(0, 8)}-`;
    const usableParents = new Set(parents.filter((path) => USABLE_PARENT.test(path)));

    const failures: string[] = [];
    for (const parent of usableParents) {
      try {
        const directory = await mkdtemp(join(parent, namePrefix));
        return new PrivateSocket(directory, namePrefix);
      } catch (error) {
        failures.push(describeError(error));
      }
    }
    return rejectOptions(
      `cannot create a directory for the member's socket (${failures.join("; ")}): ` +
        'set TMPDIR to a writable directory with a short path, or give the option "listenClientUrls"',
    );
  }

  /**
   * Removes the socket directories of earlier processes with this data directory, which have ended
   * without a stop. A leftover harms nobody, so errors are ignored.
   */
  async removeLeftovers(): Promise<void> {
    const parent = dirname(this.#directory);
    const ownName = basename(this.#directory);
    const names = await readdir(parent).catch(() => []);
    for (const name of names) {
      if (name === ownName || !name.startsWith(this.#namePrefix)) continue;
      await removeIfAbandoned(join(parent, name)).catch(() => undefined);
    }
  }

  /**
   * Removes this socket's directory. Errors are ignored, because a leftover must neither fail a
   * stop nor hide the error of a start.
   */
  async remove(): Promise<void> {
    await rm(this.#directory, { recursive: true, force: true }).catch(() => undefined);
  }
}

/** Removes a socket directory of this user if no process listens on its socket. */
async function removeIfAbandoned(directory: string): Promise<void> {
  // `lstat` does not follow a link, which another user may have put there.
  const stats = await lstat(directory);
  const isOwnDirectory = stats.isDirectory() && stats.uid === process.geteuid?.();
  if (!isOwnDirectory) return;

  const wasSocketStale = await removeStaleSocket(join(directory, SOCKET_NAME));
  if (wasSocketStale) await rmdir(directory);
}
