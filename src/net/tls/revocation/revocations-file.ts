/**
 * Stores the revocations that a member has ever seen in its data directory, so that they survive a
 * restart. The file has one serial number, or one fingerprint of a removed CA, on each line.
 *
 * The file is in `fixtures`, the directory for TLS. etcd ignores it there, and a repair or a
 * restore, which replace the directory `member`, leave it in place.
 *
 * Invariant: a revocation takes effect as soon as it is known in memory. The file follows in the
 * background, because the disk may be stalled.
 */
import { textFromUtf8, utf8FromText } from "../../../base/binary/text.ts";
import { describeError } from "../../../base/errors.ts";
import type { Disk } from "../../../base/platform/disk.ts";
import type { Log } from "../../../base/platform/log.ts";
import { joinPath, parentPath } from "../../../base/platform/paths.ts";
import { publishFile } from "../../../base/platform/publish.ts";
import type { KnownRevocations } from "../settings.ts";

/** Matches an undamaged line: whole bytes in hexadecimal. */
const SERIAL = /^(?:[0-9a-f]{2})+$/;

/** The names of the files in `fixtures`. */
type RecordName = "revoked-serials" | `removed-${"client" | "peer"}-authorities`;

export interface RevocationsFileDependencies {
  readonly disk: Disk;
  readonly log: Pick<Log, "warn">;
  /**
   * Creates a directory with its parents, durably. A new member reads its revocation lists before
   * it has a data directory.
   */
  readonly makeDirectories: (path: string) => Promise<void>;
}

export class RevocationsFile implements KnownRevocations {
  readonly serials: Set<string>;
  readonly #path: string;
  readonly #dependencies: RevocationsFileDependencies;
  /**
   * How many serial numbers the file has. The set only grows, so the file is current if this equals
   * the set's size.
   */
  #savedCount: number;
  #isSaving = false;
  /** Whether a failure was logged since the last successful save. */
  #hasWarned = false;

  /**
   * Reads the file if it exists.
   *
   * @throws DiskError if the file exists and cannot be read
   */
  static async open(
    dataDir: string,
    name: RecordName,
    dependencies: RevocationsFileDependencies,
  ): Promise<RevocationsFile> {
    const path = joinPath(dataDir, "fixtures", name);
    const lines = await readLines(dependencies.disk, path);
    const serials = lines.filter((line) => SERIAL.test(line));
    if (serials.length < lines.length) {
      dependencies.log.warn(
        "the record of revoked certificates has damaged lines, which are ignored",
        {
          path,
        },
      );
    }
    return new RevocationsFile(path, serials, dependencies);
  }

  private constructor(
    path: string,
    serials: readonly string[],
    dependencies: RevocationsFileDependencies,
  ) {
    this.serials = new Set(serials);
    this.#savedCount = this.serials.size;
    this.#path = path;
    this.#dependencies = dependencies;
  }

  /**
   * Adds serial numbers at once, and saves them in the background. Any call also repeats a save
   * that has failed.
   */
  remember(serials: readonly string[]): void {
    for (const serial of serials) this.serials.add(serial);
    if (!this.#isSaving && this.#savedCount < this.serials.size) void this.#saveAll();
  }

  /** Saves until the file is current, since more numbers may arrive during a save. It never rejects. */
  async #saveAll(): Promise<void> {
    this.#isSaving = true;
    try {
      while (this.#savedCount < this.serials.size) await this.#save([...this.serials]);
      this.#hasWarned = false;
    } catch (error) {
      const fields = { path: this.#path, error: describeError(error) };
      if (!this.#hasWarned) {
        this.#dependencies.log.warn("failed to record revoked certificates; retrying", fields);
      }
      this.#hasWarned = true;
    } finally {
      this.#isSaving = false;
    }
  }

  async #save(serials: readonly string[]): Promise<void> {
    const bytes = utf8FromText(`${serials.join("\n")}\n`);
    await this.#dependencies.makeDirectories(parentPath(this.#path));
    await publishFile(this.#dependencies.disk, `${this.#path}.tmp`, this.#path, (file) =>
      file.write([bytes], 0),
    );
    this.#savedCount = serials.length;
  }
}

/** Returns the non-empty lines of a file, or none if the file does not exist. */
async function readLines(disk: Disk, path: string): Promise<string[]> {
  if ((await disk.stat(path)) === undefined) return [];
  const file = await disk.open(path, "read");
  try {
    const bytes = new Uint8Array(await file.size());
    const bytesRead = await file.read(bytes, 0);
    const text = textFromUtf8(bytes.subarray(0, bytesRead));
    return text.split(/\s+/).filter((line) => line !== "");
  } finally {
    await file.close();
  }
}
