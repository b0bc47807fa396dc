/**
 * Checks the write-ahead log of a running member. A member reads its whole log only when it starts,
 * so damage on the disk could otherwise stay unnoticed until the log is needed.
 */
import { equalBytes } from "../../base/binary/bytes.ts";
import { joinPath } from "../../base/platform/paths.ts";
import { WalError } from "./errors.ts";
import { closeSegments, listSegments, openSegments } from "./segment-files.ts";
import {
  ACCEPT_ALL_GAPS,
  readLog,
  type OnProgress,
  type ReadDependencies,
  type RecordSink,
} from "./reading/reader.ts";
import { segmentsWithoutGap } from "./segment-names.ts";
import type { WrittenLog } from "./writer.ts";

const ignore = (): undefined => undefined;
/** The sink does nothing, because this check needs only the reader's own tests. */
const IGNORING_SINK: RecordSink = {
  entry: ignore,
  state: ignore,
  snapshot: ignore,
  dropAfter: ignore,
};

/**
 * Reads a log as strictly as a start does, and compares it with what its writer has written. The
 * writer may go on meanwhile.
 *
 * @throws WalError for damage, and `WAL_READ_IO` also for a segment that is purged just then
 * @throws DiskError
 */
export async function checkWrittenLog(
  { disk, clock }: ReadDependencies,
  { directory, needed, offset, metadata }: WrittenLog,
  onProgress?: OnProgress,
): Promise<void> {
  // 1. Every segment that the writer holds must still be in the directory.
  const lastSegment = needed.at(-1)!;
  const listed = await listSegments(disk, directory);
  const names = segmentsWithoutGap(
    listed.filter(({ sequence }) => sequence <= lastSegment.sequence),
  );
  const missingSegment = needed.findLast(({ name }) => !names.some((each) => each.name === name));
  if (missingSegment !== undefined) {
    throw new WalError("WAL_GAP", `${joinPath(directory, missingSegment.name)} is missing`);
  }

  const opened = await openSegments(names, ({ name }) =>
    disk.open(joinPath(directory, name), "read"),
  );
  try {
    // 2. Read only up to the writer's offset, because later saves (calls of `WalWriter.save`) would
    //    look like the remains of a write that a crash has interrupted. With `segmentBytes: 0`, the
    //    reader expects no zeros after the last record.
    const segments = opened.map((each) =>
      each.name === lastSegment.name ? { ...each, size: Math.min(each.size, offset) } : each,
    );
    const options = { openAt: ACCEPT_ALL_GAPS, segmentBytes: 0, onProgress };
    const { end } = await readLog(clock, segments, () => IGNORING_SINK, options);

    // 3. The log must be this member's, and must reach the writer's offset. That offset can lie
    //    within a large save, which is written in parts. The reader may then find entries without
    //    their hard state, which it reports as an `incomplete-save`, and which is no damage here.
    if (!equalBytes(end.metadata, metadata)) {
      const detail = `the log in ${directory} is that of another member`;
      throw new WalError("WAL_METADATA_CONFLICT", detail);
    }
    if (end.offset === offset || end.damagedTail?.kind === "incomplete-save") return;
    const detail = `${lastSegment.name}: the log ends at byte ${end.offset}, but ${offset} bytes were written`;
    throw new WalError("WAL_MIDLOG_CORRUPT", detail, {
      segment: lastSegment.name,
      offset: end.offset,
    });
  } finally {
    await closeSegments(opened);
  }
}
