/**
 * Lists and reads the files that the service Log serves.
 *
 * No path is ever made from a request. A read looks its name up in the latest listing, which has
 * only regular files with the names that the member itself gives them.
 *
 * A file is open only during one read, so a reader keeps no purged segment on the disk. All
 * operations run one after the other. So they occupy at most one of the threads that also sync the
 * log, however many readers there are and however slow the disk is.
 */
import { EMPTY_BYTES } from "../../../base/binary/bytes.ts";
import type { Disk, DiskFile } from "../../../base/platform/disk.ts";
import { DiskError } from "../../../base/platform/disk-error.ts";
import { Lane } from "../../../base/platform/lane.ts";
import { fileTimes } from "../../../base/platform/node/file-times.ts";
import { baseName, joinPath } from "../../../base/platform/paths.ts";
import type { ListedFile } from "../../../base/proto/generated/walnutpb/log.ts";
import { kibibytes } from "../../../base/units.ts";
import { type Layout, PART_NAMES } from "../../../storage/data-directory/layout.ts";
import { parseRecordName } from "../../../storage/outcomes/files.ts";
import { parseSnapshotName } from "../../../storage/snap/format.ts";
import { parseSegmentName } from "../../../storage/wal/segment-names.ts";

/** The member rewrites the last block of its outcomes as it grows. A block is about half as long. */
const TAIL_BYTES = kibibytes(8);

/** Where the written records of the log end. */
export interface WrittenEnd {
  readonly sequence: number;
  readonly offset: number;
}

interface ServedFile extends ListedFile {
  readonly path: string;
  /** Whether a newer file exists. This one then no longer changes, and is not examined again. */
  readonly isComplete: boolean;
}

export class ServedFiles {
  readonly #disk: Disk;
  readonly #layout: Layout;
  readonly #lane = new Lane();
  // The latest listings, by the names that clients use.
  #segments = new Map<string, ServedFile>();
  #outcomes = new Map<string, ServedFile>();
  #snapshots = new Map<string, ServedFile>();

  constructor(disk: Disk, layout: Layout) {
    this.#disk = disk;
    this.#layout = layout;
  }

  /** Lists the segments up to `end`. */
  listSegments(end: WrittenEnd): Promise<ListedFile[]> {
    return this.#lane.run(async () => {
      const { walDir } = this.#layout;
      this.#segments = await this.#list(PART_NAMES.wal, walDir, parseSegmentName, this.#segments);
      return [...this.#segments.values()].flatMap((file) => {
        const { sequence } = parseSegmentName(baseName(file.name))!;
        if (sequence > end.sequence) return [];
        return sequence === end.sequence ? { ...file, size: end.offset } : file;
      });
    });
  }

  /** Lists the files of outcomes. A log can be read without them, so a disk error leaves them out. */
  listOutcomes(): Promise<ListedFile[]> {
    return this.#lane.run(async () => {
      const { outcomesDir } = this.#layout;
      try {
        const part = baseName(outcomesDir);
        this.#outcomes = await this.#list(part, outcomesDir, parseRecordName, this.#outcomes);
        const files = [...this.#outcomes.values()];
        const newest = files.pop();
        return newest === undefined ? [] : [...files, await this.#withTail(newest)];
      } catch (error) {
        if (error instanceof DiskError) return [];
        throw error;
      }
    });
  }

  /** Lists the `.snap` files, whose dates bound the times of etcd's entries. They cannot be read. */
  listSnapshots(): Promise<ListedFile[]> {
    return this.#lane.run(async () => {
      const { snapDir } = this.#layout;
      const part = PART_NAMES.snap;
      this.#snapshots = await this.#list(part, snapDir, parseSnapshotName, this.#snapshots);
      return [...this.#snapshots.values()].map((file) => ({ ...file, size: 0 }));
    });
  }

  /** Returns the number of bytes read, or undefined if the file is not served or has been purged. */
  read(name: string, into: Uint8Array, offset: number): Promise<number | undefined> {
    return this.#lane.run(async () => {
      const served = this.#segments.get(name) ?? this.#outcomes.get(name);
      if (served === undefined) return undefined;
      return unlessMissing(this.#withFile(served, (file) => file.read(into, offset)));
    });
  }

  /** Leaves out links, which could lead anywhere, and pipes, which would block a thread for ever. */
  async #list(
    part: string,
    directory: string,
    parseName: (name: string) => unknown,
    known: ReadonlyMap<string, ServedFile>,
  ): Promise<Map<string, ServedFile>> {
    const entries = (await this.#disk.list(directory)).filter(
      ({ name, kind }) => kind === "file" && parseName(name) !== undefined,
    );
    const files = new Map<string, ServedFile>();
    for (const entry of entries) {
      const name = joinPath(part, entry.name);
      const path = joinPath(directory, entry.name);
      let file = known.get(name);
      if (file?.isComplete !== true) {
        file = await this.#maybeExamine(name, path, entry !== entries.at(-1));
      }
      if (file !== undefined) files.set(name, file);
    }
    return files;
  }

  /** Returns undefined if the file has just been purged. */
  async #maybeExamine(
    name: string,
    path: string,
    isComplete: boolean,
  ): Promise<ServedFile | undefined> {
    const status = await this.#disk.stat(path);
    if (status === undefined) return undefined;
    const times = await fileTimes(path);
    return {
      name,
      path,
      isComplete,
      size: status.size,
      modifiedUs: microsecondsOf(times?.modifiedMs),
      createdUs: microsecondsOf(times?.createdMs),
      tail: EMPTY_BYTES,
    };
  }

  /** Reads on to the file's present end, since its last block may have grown since it was listed. */
  #withTail(served: ServedFile): Promise<ListedFile> {
    return this.#withFile(served, async (file) => {
      const start = Math.max(0, served.size - TAIL_BYTES);
      const buffer = new Uint8Array(4 * TAIL_BYTES);
      const tail = buffer.subarray(0, await file.read(buffer, start));
      return { ...served, size: start + tail.length, tail };
    });
  }

  async #withFile<Result>(
    { path }: ServedFile,
    use: (file: DiskFile) => Promise<Result>,
  ): Promise<Result> {
    const file = await this.#disk.open(path, "read");
    try {
      return await use(file);
    } finally {
      await file.close();
    }
  }
}

function microsecondsOf(ms = 0): number {
  return Math.max(0, Math.round(ms * 1000));
}

async function unlessMissing<Value>(operation: Promise<Value>): Promise<Value | undefined> {
  try {
    return await operation;
  } catch (error) {
    if (error instanceof DiskError && error.code === "DISK_NOT_FOUND") return undefined;
    throw error;
  }
}
