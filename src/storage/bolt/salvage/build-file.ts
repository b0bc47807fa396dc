/**
 * Writes the new bolt file into which a salvage puts the keys of a damaged database. The keys must
 * come in ascending order. Memory use does not grow with the file.
 */
import { compareBytes } from "../../../base/binary/bytes.ts";
import { invariant } from "../../../base/errors.ts";
import { bytesFromLatin1 } from "../../../base/binary/text.ts";
import { mebibytes } from "../../../base/units.ts";
import type { DiskFile } from "../../../base/platform/disk.ts";
import { finishFile } from "../compact/finish-file.ts";
import { SEQUENCE_ZERO } from "../format/format.ts";
import { PageAppender } from "../compact/page-appender.ts";
import { TreeBuilder } from "../compact/tree-builder.ts";

/**
 * Keys with their values, in ascending order. Each is copied before the next is requested, so the
 * iterator may yield borrowed views.
 */
export type SortedKeyValues = Iterable<readonly [key: Uint8Array, value: Uint8Array]>;

/** After this many bytes of new pages, the builder waits for their writes. */
const PENDING_BYTES_MAX = mebibytes(1);

/**
 * Writes a database with these top-level buckets into an empty file, and syncs it.
 *
 * @param buckets the contents of each bucket, by its name in latin1
 * @throws DiskError
 */
export async function buildFile(
  file: DiskFile,
  pageSize: number,
  buckets: ReadonlyMap<string, SortedKeyValues>,
): Promise<void> {
  const pages = new PageAppender(file, pageSize, false);
  try {
    const root = new TreeBuilder(pages);
    for (const name of [...buckets.keys()].sort()) {
      const tree = new TreeBuilder(pages);
      let previousKey: Uint8Array | undefined;
      for (const [key, value] of buckets.get(name)!) {
        invariant(
          previousKey === undefined || compareBytes(previousKey, key) < 0,
          "the keys of a bucket ascend",
        );
        previousKey = key.slice();
        tree.add(key, 0, key.length, value, 0, value.length);
        if (pages.pendingBytes >= PENDING_BYTES_MAX) await pages.waitForWrites();
      }
      root.addBucket(bytesFromLatin1(name), tree.finishNested(SEQUENCE_ZERO));
    }

    const rootId = root.finish();
    // The keys come from a damaged file, so mark the sum of the page checksums as adopted: it says
    // nothing about writes that were lost earlier.
    await finishFile(file, pages, { root: rootId, isAdopted: true });
  } finally {
    await pages.idle();
  }
}
