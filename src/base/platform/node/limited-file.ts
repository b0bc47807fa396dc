/**
 * Reads the files that settings name, each up to the limit for its kind. A wrong path may lead to a
 * database or to /dev/zero, which must not take the machine's memory. A regular file is rejected by
 * its size. A pipe or a device has none, so it is read until it exceeds the limit.
 */
import fs from "node:fs";
import { kibibytes, mebibytes } from "../../units.ts";

export interface FileLimit {
  readonly bytesMax: number;
  /** The kind of file, as it completes "the limit for …" in the error message. */
  readonly kind: string;
}

/** For comparison, etcd's sample configuration with all its comments has 5 KiB. */
export const CONFIG_FILE: FileLimit = { bytesMax: mebibytes(1), kind: "a configuration file" };

/** This is enough for 8,000 certificates. A system's bundle of authorities has some 150. */
export const PEM_FILE: FileLimit = {
  bytesMax: mebibytes(16),
  kind: "a file of certificates or keys",
};

/** This is enough for five million revoked certificates. */
export const REVOCATION_FILE: FileLimit = { bytesMax: mebibytes(256), kind: "a revocation list" };

/**
 * The limit for any device, whatever the setting. A member reads an unreadable revocation list
 * again and again, so /dev/zero must not cost it 256 MiB each time.
 */
const DEVICE: FileLimit = { bytesMax: mebibytes(1), kind: "a device" };

const CHUNK_BYTES = kibibytes(64);

/**
 * Reads a whole file synchronously.
 *
 * @throws the system's error, or an Error if the file exceeds the limit. That error's message is
 *   worded to follow "PATH cannot be read: ".
 */
export function readLimitedFile(path: string, limit: FileLimit): Buffer {
  const descriptor = fs.openSync(path, "r");
  try {
    const content = new LimitedContent(fs.fstatSync(descriptor), limit);
    while (!content.isComplete) {
      const bytesRead = fs.readSync(descriptor, content.freeSpace);
      content.add(bytesRead);
    }
    return content.bytes();
  } finally {
    fs.closeSync(descriptor);
  }
}

/** Like `readLimitedFile`, but reads in the thread pool. */
export async function readLimitedFileInBackground(path: string, limit: FileLimit): Promise<Buffer> {
  await using file = await fs.promises.open(path, "r");
  const content = new LimitedContent(await file.stat(), limit);
  while (!content.isComplete) {
    const { bytesRead } = await file.read(content.freeSpace, 0, content.freeSpace.length, null);
    content.add(bytesRead);
  }
  return content.bytes();
}

/** Collects the bytes that are read from a file, and enforces the limit. */
class LimitedContent {
  /**
   * The buffer for the next read. It is never empty, so a read of 0 bytes means the end of the
   * file.
   */
  freeSpace: Buffer;
  isComplete = false;
  readonly #limit: FileLimit;
  readonly #parts: Buffer[] = [];
  #size = 0;

  constructor(stats: fs.Stats, limit: FileLimit) {
    const isDevice = stats.isCharacterDevice() || stats.isBlockDevice();
    this.#limit = isDevice ? DEVICE : limit;
    this.#mustBeWithinLimit(stats.size);
    // With one more byte, the read that finds the end needs no new buffer.
    this.freeSpace = Buffer.allocUnsafe(stats.size + 1);
  }

  /** Records that a read has put `count` bytes into `freeSpace`. */
  add(count: number): void {
    this.isComplete = count === 0;
    if (this.isComplete) return;
    this.#size += count;
    this.#mustBeWithinLimit(this.#size);

    this.#parts.push(this.freeSpace.subarray(0, count));
    const hasSpaceLeft = count < this.freeSpace.length;
    this.freeSpace = hasSpaceLeft
      ? this.freeSpace.subarray(count)
      : Buffer.allocUnsafe(CHUNK_BYTES);
  }

  bytes(): Buffer {
    return this.#parts.length === 1 ? this.#parts[0]! : Buffer.concat(this.#parts);
  }

  #mustBeWithinLimit(size: number): void {
    const { bytesMax, kind } = this.#limit;
    if (size > bytesMax) {
      throw new Error(
        `it has more than ${bytesMax / mebibytes(1)} MiB, the limit for ${kind}; check the path`,
      );
    }
  }
}
