/**
 * Lists every record of a log with its position, for tools that inspect a log, or recover what is
 * left of a damaged log. etcd's nearest counterpart is `etcd-dump-logs --raw`.
 *
 * Unlike `readLog`, the strict reader with which a member starts, the scan does not fail at damage,
 * and does not check that the records make sense as a raft log (`format/log-rules.ts`). An
 * unreadable part becomes a record of the kind `damage`, and the scan continues after it.
 */
import type { Disk } from "../../base/platform/disk.ts";
import { joinPath } from "../../base/platform/paths.ts";
import { checkLogArguments } from "./arguments.ts";
import { WalError } from "./errors.ts";
import { listSegments } from "./segment-files.ts";
import { maybeOpenSegment } from "./reading/purged-segments.ts";
import type { ReadDependencies } from "./reading/reader.ts";
import {
  maybeBrokenSegment,
  segmentsHolding,
  segmentsWithoutGap,
  type SegmentName,
} from "./segment-names.ts";
import { SegmentScanner, type ScannedRecord } from "./reading/segment-scanner.ts";
import { SegmentStream } from "./reading/segment-stream.ts";
import { SpareBuffers } from "./reading/spare-buffers.ts";
import { findDamagedTail } from "./verify.ts";

export type { ScannedRecord } from "./reading/segment-scanner.ts";

/** Options of `scanWal`. */
export interface ScanOptions {
  /** Segments that end before this index are skipped. */
  readonly fromIndex?: number | undefined;
  /**
   * The name of the only file to read: a segment, or the `.broken` copy that a repair has made of a
   * segment.
   */
  readonly file?: string | undefined;
  readonly onProgress?:
    | ((progress: { readonly bytesRead: number; readonly bytesTotal: number }) => void)
    | undefined;
  /**
   * Called for a segment that a running server has purged after the scan had read earlier segments.
   * Without this callback, such a gap is an error. Segments that are purged before the scan has
   * read anything are skipped silently.
   */
  readonly onPurged?: ((segment: SegmentName) => void) | undefined;
}

interface ChosenFiles {
  /** The files to scan, oldest first. */
  readonly files: readonly SegmentName[];
  /** The segments of the log. Only damage at the end of the last of them can be a torn write. */
  readonly logSegments: readonly SegmentName[];
}

/** The scan lets other work run after this many chunks. */
const CHUNKS_BETWEEN_YIELDS = 2;

/**
 * Returns all records, oldest first. Memory use does not grow with the log, because the bytes in a
 * record are a borrowed view: they are valid only until the next record is requested.
 */
export async function* scanWal(
  dependencies: ReadDependencies,
  directory: string,
  options: ScanOptions = {},
): AsyncGenerator<ScannedRecord> {
  checkLogArguments("scanWal", dependencies, directory);
  const { disk, clock } = dependencies;
  const { files, logSegments } = await chooseFiles(disk, directory, options);
  let bytesTotal = 0;
  for (const { name } of files) {
    const status = await disk.stat(joinPath(directory, name));
    bytesTotal += status?.size ?? 0;
  }

  const spares = new SpareBuffers();
  let earlierFilesBytes = 0;
  /** The running checksum after the previous segment, if it is known. */
  let crc: number | undefined;
  /** The result of `findTornOffset`, which is called at the first damage in the last segment. */
  let tornOffset: number | undefined;

  for (const segment of files) {
    // While `earlierFilesBytes` is 0, nothing has been read, so a purged segment leaves no gap.
    const mayBePurged = earlierFilesBytes === 0 || options.onPurged !== undefined;
    const file = mayBePurged
      ? await maybeOpenSegment(disk, directory, segment)
      : await disk.open(joinPath(directory, segment.name), "read");
    if (file === undefined) {
      if (earlierFilesBytes > 0) options.onPurged?.(segment);
      crc = undefined;
      continue;
    }

    const size = await file.size();
    const stream = new SegmentStream(file, segment.name, size, spares);
    const isLastSegment = segment === logSegments.at(-1);
    const scanner = new SegmentScanner(segment, size, crc);
    try {
      let chunkCount = 0;
      let hasMore: boolean;
      do {
        options.onProgress?.({ bytesRead: earlierFilesBytes + stream.offset, bytesTotal });
        hasMore = await stream.more();
        chunkCount++;
        if (chunkCount % CHUNKS_BETWEEN_YIELDS === 0) await clock.yield();

        for (const record of scanner.records(stream, !hasMore)) {
          if (record.kind === "damage" && isLastSegment) {
            // The scanner calls all damage corrupt. The strict reader knows which is a torn write.
            tornOffset ??= await findTornOffset(dependencies, directory, logSegments);
            yield { ...record, verdict: record.offset >= tornOffset ? "torn" : "corrupt" };
          } else {
            yield record;
          }
        }
      } while (hasMore);
    } finally {
      await stream.finish();
      await file.close();
    }
    crc = scanner.crc;
    earlierFilesBytes += size;
  }
  options.onProgress?.({ bytesRead: bytesTotal, bytesTotal });
}

async function chooseFiles(
  disk: Disk,
  directory: string,
  { file, fromIndex = 0 }: ScanOptions,
): Promise<ChosenFiles> {
  // A `.broken` copy was the last segment when it was made, so it is judged as a log of its own.
  const copiedSegment = file === undefined ? undefined : maybeBrokenSegment(file);
  if (copiedSegment !== undefined) {
    const files = [{ ...copiedSegment, name: file! }];
    return { files, logSegments: files };
  }

  const all = await listSegments(disk, directory);
  const files =
    file === undefined ? segmentsHolding(all, fromIndex) : all.filter(({ name }) => name === file);
  if (files.length === 0) {
    throw new WalError("WAL_NOT_FOUND", `there is no ${file ?? "log"} in ${directory}`);
  }
  return { files, logSegments: segmentsWithoutGap(all) };
}

/**
 * Returns the offset in the last segment from which a start would truncate the log. It is infinite
 * if a start would truncate nothing, or would reject the log.
 */
async function findTornOffset(
  dependencies: ReadDependencies,
  directory: string,
  logSegments: readonly SegmentName[],
): Promise<number> {
  try {
    const damagedTail = await findDamagedTail(dependencies, directory, logSegments);
    return damagedTail?.offset ?? Number.POSITIVE_INFINITY;
  } catch (error) {
    if (error instanceof WalError) return Number.POSITIVE_INFINITY;
    throw error;
  }
}
