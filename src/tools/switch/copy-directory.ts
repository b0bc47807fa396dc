/**
 * Copies the files of a running etcd member, so that `walnut check switch` can try Walnut on the
 * copy (`dry-run.ts`). If the `.snap` files are copied first, then `db`, and the log last, the copy
 * is a state that a crash could have left.
 */
import { join } from "node:path";
import { DiskError } from "../../base/platform/disk-error.ts";
import type { Disk, DiskFile } from "../../base/platform/disk.ts";
import { kibibytes } from "../../base/units.ts";
import { segmentsAmong } from "../../storage/wal/segment-names.ts";

const CHUNK_BYTES = kibibytes(256);
const ZERO_CHUNK = Buffer.alloc(CHUNK_BYTES);

/** Copies the `.snap` files of a directory, except those that the member purges meanwhile. */
export async function copySnapshots(disk: Disk, from: string, to: string): Promise<void> {
  for (const { name } of await disk.list(from)) {
    if (!name.endsWith(".snap")) continue;
    try {
      await copyAndClose(disk, await disk.open(join(from, name), "read"), join(to, name));
    } catch (error) {
      const isPurged = error instanceof DiskError && error.code === "DISK_NOT_FOUND";
      if (!isPurged) throw error;
    }
  }
}

/**
 * Copies the WAL segments of a directory, oldest first.
 *
 * @param disk a disk from `withHeldLog`, on which the member's purge removes no segment
 */
export async function copyLog(
  disk: Disk,
  from: string,
  to: string,
  onProgress: (done: number, total: number) => void,
): Promise<void> {
  const entries = await disk.list(from);
  const segments = segmentsAmong(entries.map(({ name }) => name));
  for (const [doneCount, { name }] of segments.entries()) {
    onProgress(doneCount, segments.length);
    await copyAndClose(disk, await disk.open(join(from, name), "read"), join(to, name));
  }
}

/**
 * Copies an open file to a path, and closes it. The member may be filling the file meanwhile, as it
 * does with a preallocated segment.
 *
 * The copy goes from the end to the beginning. The member writes in the opposite direction, so once
 * the copy has reached a record, all bytes before that record are already written. A copy from the
 * beginning could have zeros before a record, which looks like corruption.
 */
export async function copyAndClose(disk: Disk, source: DiskFile, to: string): Promise<void> {
  let target: DiskFile | undefined;
  try {
    target = await disk.open(to, "replace");
    const size = await source.size();
    await target.truncate(size);

    const buffers = [Buffer.allocUnsafe(CHUNK_BYTES), Buffer.allocUnsafe(CHUNK_BYTES)];
    const lastChunkOffset = size - (size % CHUNK_BYTES);
    for (let offset = lastChunkOffset; offset >= 0; offset -= CHUNK_BYTES) {
      const chunk = await readStableChunk(source, offset, buffers);
      // `truncate` has filled the target with zeros already.
      if (!chunk.equals(ZERO_CHUNK)) await target.write([chunk], offset);
    }
  } finally {
    await target?.close();
    await source.close();
  }
}

/**
 * Reads a chunk until two reads in a row agree. That ends, because a member writes each byte only
 * once. A chunk of zeros is accepted after the first read.
 *
 * @param buffers two scratch buffers, which are used alternately
 */
async function readStableChunk(
  file: DiskFile,
  offset: number,
  buffers: readonly Buffer[],
): Promise<Buffer> {
  let previous: Buffer = ZERO_CHUNK;
  for (let readCount = 0; ; readCount++) {
    const buffer = buffers[readCount % 2]!;
    const chunk = buffer.subarray(0, await file.read(buffer, offset));
    if (chunk.equals(previous)) return chunk;
    previous = chunk;
  }
}
