/**
 * Provides the current contents of TLS files (certificates, keys and revocation lists), which may
 * be replaced at any time.
 *
 * Before each use, the files' metadata are compared with those at the last read, and the files are
 * read again only if they differ. There are three exceptions:
 *
 * - Files that changed shortly before the last read are read again. A file system's clock has a
 *   limited resolution, so a second write within one tick may change neither time nor size.
 * - A failed read is always repeated. Its cause, such as a lack of file descriptors, may end
 *   without a change of the file.
 * - A file on a network file system is never touched here. Its content comes from a copy that
 *   `network-files.ts` refreshes.
 */
import { type Stats, statSync } from "node:fs";
import { describeError } from "../../base/errors.ts";
import {
  type FileLimit,
  PEM_FILE,
  readLimitedFile,
} from "../../base/platform/node/limited-file.ts";
import { wallNow } from "../../base/platform/node/real-time.ts";
import { invalidTls, type TlsError } from "./errors.ts";
import { mayExist, NetworkFile } from "./network-files.ts";
import type { PemSource } from "./settings.ts";

/** This is longer than a tick of the clock of any file system. */
const CLOCK_STEP_MS_MAX = 2_000;

/** The result of reading all files. */
type Outcome = { readonly contents: readonly Buffer[] } | { readonly error: TlsError };

/** The metadata of all files at one time. */
interface Metadata {
  /** A text that changes whenever the times, the size or the inode of a file change. */
  readonly stamp: string;
  /** The last change of any file according to the file system, in milliseconds since 1970. */
  readonly changedAt: number;
}

/** A group of files that are reloaded together. */
export class ReloadingFiles {
  readonly #sources: readonly PemSource[];
  readonly #limit: FileLimit;
  /** For each source, its copy if it is on a network file system, and otherwise undefined. */
  readonly #copies: readonly (NetworkFile | undefined)[];

  /** The stamp of the metadata at the last read, the time of that read, and its result. */
  #stamp: string | undefined;
  #readAt = 0;
  #outcome: Outcome = { contents: [] };

  constructor(sources: readonly PemSource[], limit = PEM_FILE) {
    this.#limit = limit;
    this.#sources = sources;
    this.#copies = sources.map((source) =>
      "pem" in source ? undefined : NetworkFile.maybeAt(source.path, limit),
    );
  }

  /** False only if one of the files is certainly missing. */
  get mayExist(): boolean {
    return this.#sources.every((source, index) => {
      if ("pem" in source) return true;
      return this.#copies[index]?.mayExist ?? mayExist(source.path);
    });
  }

  /**
   * Returns the contents, in the order of the sources. The result is the same array as long as the
   * contents do not change, so callers can compare it to detect a change.
   *
   * @throws TlsError `TLS_INVALID` if a file cannot be read
   */
  current(): readonly Buffer[] {
    const metadata = this.#readMetadata();
    if (this.#mayBeOutdated(metadata)) {
      this.#stamp = metadata.stamp;
      this.#readAt = wallNow();
      const outcome = this.#read();
      if (!isSameOutcome(this.#outcome, outcome)) this.#outcome = outcome;
    }
    if ("error" in this.#outcome) throw this.#outcome.error;
    return this.#outcome.contents;
  }

  #mayBeOutdated({ stamp, changedAt }: Metadata): boolean {
    const hasChanged = stamp !== this.#stamp;
    const mayHaveChangedUnseen = Math.abs(this.#readAt - changedAt) <= CLOCK_STEP_MS_MAX;
    const hasFailed = "error" in this.#outcome;
    const hasNetworkFiles = this.#copies.some((copy) => copy !== undefined);
    return hasChanged || mayHaveChangedUnseen || hasFailed || hasNetworkFiles;
  }

  #readMetadata(): Metadata {
    const stamps: string[] = [];
    let changedAt = 0;
    for (const [index, source] of this.#sources.entries()) {
      const isLocalFile = !("pem" in source) && this.#copies[index] === undefined;
      const stats = isLocalFile ? maybeStat(source.path) : undefined;
      if (stats === undefined) {
        stamps.push("none");
        continue;
      }
      stamps.push(`${stats.mtimeMs}/${stats.ctimeMs}/${stats.size}/${stats.ino}`);
      changedAt = Math.max(changedAt, stats.ctimeMs);
    }
    return { stamp: stamps.join(" "), changedAt };
  }

  #read(): Outcome {
    try {
      return {
        contents: this.#sources.map((source, index) =>
          contentOf(source, this.#copies[index], this.#limit),
        ),
      };
    } catch (error) {
      return { error: error as TlsError };
    }
  }
}

/** Returns undefined after an error, which the following read reports. */
function maybeStat(path: string): Stats | undefined {
  try {
    return statSync(path);
  } catch {
    return undefined;
  }
}

function contentOf(source: PemSource, copy: NetworkFile | undefined, limit: FileLimit): Buffer {
  if ("pem" in source) return Buffer.from(source.pem);
  try {
    return copy?.read() ?? readLimitedFile(source.path, limit);
  } catch (cause) {
    throw invalidTls(`${source.path} cannot be read: ${describeError(cause)}`, cause);
  }
}

/** Returns whether two reads have found the same contents, or have failed with the same message. */
function isSameOutcome(before: Outcome, after: Outcome): boolean {
  if ("error" in before) return "error" in after && before.error.message === after.error.message;
  if ("error" in after) return false;
  return (
    before.contents.length === after.contents.length &&
    before.contents.every((content, index) => content.equals(after.contents[index]!))
  );
}

/** Names a source in a message. */
export function describeSource(source: PemSource): string {
  return "pem" in source ? "the given PEM text" : source.path;
}
