/**
 * Sorts the keys of a file that `walnut import` or `walnut diff` reads. It needs bounded memory,
 * and also reveals repeated keys. Only the keys go through the sorter. The values wait in a
 * `Spool`, a buffer that moves to a temporary file when it grows, and each key carries the offset
 * of its value.
 */
import { mebibytes } from "../../base/units.ts";
import { BufferCollector } from "../database-view/buffer-collector.ts";
import { KeySorter } from "../database-view/key-sorter.ts";
import { locationOf, repeatedKeyError } from "../key-files/errors.ts";
import type { FileKeyValue } from "../key-files/key-value.ts";
import type { SourceKeyValue } from "./key-source.ts";
import { Spool, type TemporaryDirectory } from "./spool.ts";

const SORTER_LIMITS = { collectedBytes: mebibytes(4), runBytes: mebibytes(4) };
/** A batch ends when its values have this size. */
const BATCH_BYTES_MAX = mebibytes(1);

/**
 * Yields the key-values of a file in ascending order of the keys. It reads the whole file before it
 * yields the first batch.
 *
 * @param name the name of the file in errors
 * @throws KeyFileError for a repeated key
 */
export async function* sortKeyValues(
  temporary: TemporaryDirectory,
  name: string,
  batches: AsyncIterable<readonly FileKeyValue[]>,
): AsyncGenerator<readonly SourceKeyValue[]> {
  const values = new Spool(temporary);
  const sorter = new KeySorter(temporary.disk, temporary.directory, SORTER_LIMITS);
  // This runs the garbage collector now and then, so that the buffers of old values are freed.
  const collector = new BufferCollector();
  try {
    // 1. Collect the whole file.
    for await (const keyValues of batches) {
      const sizeBefore = values.size;
      for (const { key, value, lease, line } of keyValues) {
        // The sorter is made for the versions of a database's keys. Here, the line takes the role
        // of the revision, and the deletion flag marks a key with a lease.
        sorter.add(key, 0, key.length, line, 0, lease !== 0n, 0, value.length, values.size);
        values.append(value);
      }
      await values.spillIfNeeded();
      await sorter.spillIfNeeded();
      collector.countBytesRead(values.size - sizeBefore);
    }
    await values.seal();

    // 2. Read the keys in order, and fetch the value of each.
    for await (const histories of sorter.sorted()) {
      let batch: SourceKeyValue[] = [];
      let bytes = 0;
      for (const { key, main: line, isDeletion, versions, offset = 0, valueBytes } of histories) {
        if (versions > 1) throw repeatedKeyError(locationOf(name, line), key);
        batch.push({
          key,
          value: values.read(offset, valueBytes),
          // The lease's ID was not kept. Any number other than 0 says that there is a lease.
          lease: isDeletion ? 1n : 0n,
          line,
        });
        collector.countBytesRead(valueBytes);
        bytes += valueBytes;
        if (bytes < BATCH_BYTES_MAX) continue;
        yield batch;
        batch = [];
        bytes = 0;
      }
      if (batch.length > 0) yield batch;
    }
  } finally {
    await sorter.close();
    await values.close();
  }
}
