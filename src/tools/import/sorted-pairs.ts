/** Brings the keys of a file into their order, which also shows those that are repeated. */
import { mebibytes } from "../../base/units.ts";
import { BufferCollector } from "../database-view/buffer-collector.ts";
import { KeySorter } from "../database-view/key-sorter.ts";
import { type FilePair, placeOf, repeatedKey } from "../key-files/file-pair.ts";
import type { SourcePair } from "./matches.ts";
import { Spool, type Temporary } from "./spool.ts";

const SORTER_LIMITS = { collectedBytes: mebibytes(4), runBytes: mebibytes(4) };
const BATCH_BYTES = mebibytes(1);

/** The whole file is read before the first batch. @param name of the file @throws KeyFileError */
export async function* sortedPairs(
  temporary: Temporary,
  name: string,
  batches: AsyncIterable<readonly FilePair[]>,
): AsyncGenerator<readonly SourcePair[]> {
  const values = new Spool(temporary);
  const sorter = new KeySorter(temporary.disk, temporary.folder, SORTER_LIMITS);
  const collector = new BufferCollector();
  try {
    for await (const pairs of batches) {
      const before = values.size;
      for (const { key, value, lease, line } of pairs) {
        // The sorter is made for versions: the line stands for the revision, and a key with a lease
        // for a deletion.
        sorter.add(key, 0, key.length, line, 0, lease !== 0n, 0, value.length, values.size);
        values.append(value);
      }
      await values.relieve();
      await sorter.spillIfNeeded();
      collector.countBytesRead(values.size - before);
    }
    await values.seal();
    for await (const histories of sorter.sorted()) {
      let batch: SourcePair[] = [];
      let bytes = 0;
      for (const { key, main: line, isDeletion, versions, offset = 0, valueBytes } of histories) {
        if (versions > 1) throw repeatedKey(placeOf(name, line), key);
        batch.push({
          key,
          value: values.read(offset, valueBytes),
          lease: isDeletion ? 1n : 0n,
          line,
        });
        collector.countBytesRead(valueBytes);
        bytes += valueBytes;
        if (bytes < BATCH_BYTES) continue;
        yield batch;
        [batch, bytes] = [[], 0];
      }
      if (batch.length > 0) yield batch;
    }
  } finally {
    await sorter.close();
    await values.close();
  }
}
