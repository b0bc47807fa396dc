/**
 * Keeps the log of a running server readable, for a tool that reads it slowly or several times.
 *
 * The server may purge old segments at any time. But a deleted file stays readable for a process
 * that has it open. So this file opens the segments in advance, which it calls holding them. The
 * tool gets a `Disk` on which the held segments still exist.
 */
import { BorrowedFile } from "../../base/platform/borrowed-file.ts";
import { DiskError } from "../../base/platform/disk-error.ts";
import type { Disk, DiskEntry, DiskFile } from "../../base/platform/disk.ts";
import { joinPath } from "../../base/platform/paths.ts";
import { segmentsAmong } from "../../storage/wal/segment-names.ts";

/**
 * The limit for open files. A server keeps 5 segments, but an archive may have thousands. The
 * oldest segments are held, because they are purged first.
 */
const HELD_SEGMENTS_MAX = 256;

/**
 * Calls `work` with a disk on which no segment disappears while it runs. That holds for the
 * segments that exist now, and for later segments once a listing has shown them, up to
 * `HELD_SEGMENTS_MAX` segments in all.
 *
 * @param walDir the directory of the log, or undefined if there is no log to hold
 */
export async function withHeldLog<Dependencies extends { readonly disk: Disk }, Result>(
  dependencies: Dependencies,
  walDir: string | undefined,
  work: (dependencies: Dependencies) => Promise<Result>,
): Promise<Result> {
  if (walDir === undefined) return work(dependencies);

  const { disk } = dependencies;
  const log = new HeldLog(disk, walDir);
  try {
    await log.holdAndList().catch(ignoreDiskError);
    return await work({ ...dependencies, disk: diskWithHeldLog(disk, walDir, log) });
  } finally {
    await log.close();
  }
}

/** The open segments of one log. */
class HeldLog {
  readonly filesByPath = new Map<string, DiskFile>();
  readonly #disk: Disk;
  readonly #walDir: string;
  readonly #heldNames = new Set<string>();
  /** The highest sequence number of a segment that this object has tried to hold. */
  #lastSequence = -1;

  constructor(disk: Disk, walDir: string) {
    this.#disk = disk;
    this.#walDir = walDir;
  }

  /** Holds any new segments. Returns the content of the directory, with all held segments. */
  async holdAndList(): Promise<DiskEntry[]> {
    const entries = await this.#disk.list(this.#walDir);
    const segments = segmentsAmong(entries.map(({ name }) => name));
    const freeSlots = HELD_SEGMENTS_MAX - this.filesByPath.size;

    // If a segment was created and purged since the last listing, the later segments would follow a
    // gap. The log then stays as it was.
    const oldestSequence = segments[0]?.sequence ?? 0;
    const hasMissedSegment =
      this.filesByPath.size > 0 && freeSlots > 0 && oldestSequence > this.#lastSequence + 1;
    if (hasMissedSegment) return this.#heldEntries();

    // Open the newest segment first. A purge begins with the oldest segment, so it cannot leave a
    // gap between the held segments even if it runs right now.
    const newSegments = segments.filter(({ name }) => !this.#heldNames.has(name));
    for (const { name, sequence } of newSegments.slice(0, freeSlots).reverse()) {
      await this.#hold(name, sequence).catch(ignoreDiskError);
    }

    const otherEntries = entries.filter(({ name }) => !this.#heldNames.has(name));
    return [...this.#heldEntries(), ...otherEntries].sort((a, b) => (a.name < b.name ? -1 : 1));
  }

  async close(): Promise<void> {
    for (const file of this.filesByPath.values()) await file.close();
  }

  #heldEntries(): DiskEntry[] {
    return [...this.#heldNames].sort().map((name) => ({ name, kind: "file" }));
  }

  async #hold(name: string, sequence: number): Promise<void> {
    const path = joinPath(this.#walDir, name);
    this.#lastSequence = Math.max(this.#lastSequence, sequence);
    if ((await this.#disk.stat(path))?.kind !== "file") return;

    const file = await this.#disk.open(path, "read");
    this.filesByPath.set(path, file);
    this.#heldNames.add(name);
  }
}

/** Returns a disk that serves the held segments from their open files, and passes on the rest. */
function diskWithHeldLog(disk: Disk, walDir: string, log: HeldLog): Disk {
  return {
    list: (path) => (path === walDir ? log.holdAndList() : disk.list(path)),
    open: (path, mode) => {
      const heldFile = mode === "read" ? log.filesByPath.get(path) : undefined;
      if (heldFile === undefined) return disk.open(path, mode);
      return Promise.resolve(new BorrowedFile(heldFile));
    },
    stat: async (path) => {
      const heldFile = log.filesByPath.get(path);
      if (heldFile === undefined) return disk.stat(path);
      return { kind: "file", size: await heldFile.size() };
    },
    makeFolder: (path) => disk.makeFolder(path),
    rename: (from, to) => disk.rename(from, to),
    removeFile: (path) => disk.removeFile(path),
    removeTree: (path) => disk.removeTree(path),
    syncFolder: (path) => disk.syncFolder(path),
  };
}

/** A segment that cannot be held is left to the reader, which reports the error if it needs it. */
function ignoreDiskError(error: unknown): void {
  if (!(error instanceof DiskError)) throw error;
}
