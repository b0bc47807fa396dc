/**
 * Reads a directory as the input of `walnut import` or `walnut diff`. Each file's path is a key,
 * and the file's bytes are the value.
 *
 * A name that begins with a dot is hidden, and is left out: `.git` and `.env` often hold
 * credentials that nobody meant to publish. Symbolic links are followed, but must not lead to a
 * hidden name or out of the directory.
 *
 * A file name need not be UTF-8. So paths are Latin-1 strings here, with one character per byte.
 */
import { readdirSync, readFileSync, realpathSync, statSync } from "node:fs";
import { hasPrefix } from "../../base/key-ranges.ts";
import { mebibytes } from "../../base/units.ts";
import { invalidFileError } from "./errors.ts";
import { maybePlaceholder, maybeSopsFile } from "./foreign-formats.ts";
import type { FileKeyValue } from "./key-value.ts";

/** No server accepts a value of this size. Without a limit, a stray file could fill the memory. */
const VALUE_BYTES_MAX = mebibytes(64);

/** Links to directories multiply: 30 levels with two links each would stand for a billion keys. */
const DIRECTORY_LINKS_MAX = 10_000;

/**
 * Matches a hidden name in the target of a link. A name with two leading dots does not count,
 * because Kubernetes links each file of a volume into `..data`.
 */
const HIDDEN_NAME = /(?:^|\/)(\.[^./][^/]*)/;

export interface DirectoryOptions {
  /** Only the keys that begin with this prefix are returned. */
  readonly prefix?: Uint8Array | undefined;
  /**
   * Decides whether a directory holds the private keys of a cluster or a client. The files of such
   * a directory are rejected. `has` says whether the directory has an entry of that name.
   */
  readonly hasPrivateKeys?: (has: (name: string) => boolean) => boolean;
  /** Called for each hidden file or directory, with the path that would have been its key. */
  readonly onHidden?: (path: Uint8Array) => void;
}

/**
 * Yields a key-value for each file below the directory.
 *
 * @throws KeyFileError, and the errors of the file system
 */
export function readKeyDirectory(
  directory: string,
  options: DirectoryOptions,
): Generator<FileKeyValue> {
  return new DirectoryReader(directory, options).read();
}

class DirectoryReader {
  /** The directory as the user has named it, for errors. */
  readonly #directory: string;
  readonly #options: DirectoryOptions;
  /** The real path of the directory. */
  readonly #root: string;
  #directoryLinkCount = 0;

  constructor(directory: string, options: DirectoryOptions) {
    this.#directory = directory;
    this.#options = options;
    this.#root = realPathOf(Buffer.from(directory));
  }

  read(): Generator<FileKeyValue> {
    return this.#walk([this.#root], "");
  }

  /**
   * Yields the files below one directory.
   *
   * @param ancestors the real paths from the root down to that directory, which is the last
   * @param keyStart the beginning of the keys in that directory
   */
  *#walk(ancestors: readonly string[], keyStart: string): Generator<FileKeyValue> {
    const { prefix, hasPrivateKeys, onHidden } = this.#options;
    const current = withFinalSlash(ancestors.at(-1)!);
    const names = readdirSync(bytesOf(current), "latin1").sort();
    const isPrivate = hasPrivateKeys?.((name) => names.includes(name)) === true;

    for (const name of names) {
      const key = bytesOf(keyStart + name);
      if (name.startsWith(".")) {
        onHidden?.(key);
        continue;
      }

      const location = withFinalSlash(this.#directory) + key.toString();
      const path = realPathOf(bytesOf(current + name));
      const isLink = path !== current + name;
      if (isLink) this.#checkLink(path, ancestors, location);

      const stats = statSync(bytesOf(path));
      if (stats.isDirectory()) {
        if (isLink) this.#countDirectoryLink(location);
        yield* this.#walk([...ancestors, path], `${keyStart}${name}/`);
        continue;
      }

      if (!stats.isFile()) {
        throw invalidFileError(location, "this is neither a file nor a directory; remove it");
      }
      if (!hasPrefix(key, prefix)) continue;
      if (isPrivate) {
        throw invalidFileError(
          location,
          "its directory has the private keys of a cluster or a client; move that directory out of the source",
        );
      }
      if (stats.size > VALUE_BYTES_MAX) {
        throw invalidFileError(location, "this file is larger than any server accepts");
      }
      // A file has no lease, and the line 0 says that the key stands for a whole file.
      yield { key, value: readValue(path, location), lease: 0n, line: 0 };
    }
  }

  /** Rejects a link that forms a loop, leaves the root, or leads to a hidden name. */
  #checkLink(target: string, ancestors: readonly string[], location: string): void {
    if (ancestors.includes(target)) {
      throw invalidFileError(location, "the link leads to a directory that contains it; remove it");
    }

    const inside = withFinalSlash(this.#root);
    if (!target.startsWith(inside)) {
      throw invalidFileError(
        location,
        `the link leads outside ${this.#directory}; replace it by a copy`,
      );
    }

    const hiddenName = HIDDEN_NAME.exec(target.slice(inside.length))?.[1];
    if (hiddenName === undefined) return;
    const shownName = bytesOf(hiddenName).toString();
    throw invalidFileError(
      location,
      `the link leads to ${shownName}, which is left out; remove it, or replace it by a copy`,
    );
  }

  #countDirectoryLink(location: string): void {
    this.#directoryLinkCount++;
    if (this.#directoryLinkCount > DIRECTORY_LINKS_MAX) {
      throw invalidFileError(
        location,
        `more than ${DIRECTORY_LINKS_MAX} paths lead through links to directories; remove such links`,
      );
    }
  }
}

/** Reads a file, and rejects it if it is encrypted, or is a pointer of Git LFS. */
function readValue(path: string, location: string): Uint8Array {
  const content = readFileSync(bytesOf(path));
  const foreignFormat = maybePlaceholder(content) ?? maybeSopsFile(content);
  if (foreignFormat !== undefined) throw invalidFileError(location, foreignFormat);
  return content;
}

function withFinalSlash(path: string): string {
  return path.endsWith("/") ? path : `${path}/`;
}

function bytesOf(path: string): Buffer {
  return Buffer.from(path, "latin1");
}

function realPathOf(path: Buffer): string {
  return realpathSync.native(path, "latin1");
}
