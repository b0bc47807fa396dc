/**
 * Sorts the keys of the files that `walnut import` or `walnut diff` reads, and reveals repeated
 * keys. The files are read one after the other into one sorter, so the memory is bounded for any
 * number of keys and files. Only the keys go through the sorter. The values wait in a `Spool`, a
 * buffer that moves to a temporary file when it grows, and each key carries the offset of its
 * value.
 */
import { equalBytes } from "../../base/binary/bytes.ts";
import { kibibytes, mebibytes } from "../../base/units.ts";
import { BufferCollector } from "../../readers/database/buffer-collector.ts";
import { KeySorter } from "../../readers/database/key-sorter.ts";
import { locationOf, repeatedKeyError } from "../../readers/key-files/errors.ts";
import { chooseKeyValue, combinedSource } from "./combine-sources.ts";
import type { KeySource, SourceKeyValue } from "./key-source.ts";
import { Spool, type TemporaryDirectory } from "./spool.ts";

const SORTER_LIMITS = { collectedBytes: mebibytes(4), runBytes: mebibytes(4) };
/** A batch ends at either of these limits. */
const BATCH_KEYS_MAX = 128;
const BATCH_BYTES_MAX = mebibytes(1);
/** Reading a file of any size leaves buffers of about this size behind. */
const FILE_BUFFER_BYTES = kibibytes(128);
/** The length of the end of a sort key: two zero bytes, and the index of the file. */
const SORT_SUFFIX_BYTES = 6;

/**
 * Returns one sorted source with the keys of all files. It reads all files before it yields the
 * first batch, and throws a `KeyFileError` or an `ImportError` for a repeated key.
 *
 * @param files sources whose keys are not sorted yet
 */
export function sortedSource(
  temporary: TemporaryDirectory,
  files: readonly KeySource[],
): KeySource {
  return combinedSource(files, sortKeyValues(temporary, files));
}

async function* sortKeyValues(
  temporary: TemporaryDirectory,
  files: readonly KeySource[],
): AsyncGenerator<readonly SourceKeyValue[]> {
  const values = new Spool(temporary);
  const sorter = new KeySorter(temporary.disk, temporary.directory, SORTER_LIMITS);
  // This runs the garbage collector now and then, so that the buffers of old values are freed.
  const collector = new BufferCollector();
  try {
    // 1. Collect all files.
    for (const [fileIndex, { batches }] of files.entries()) {
      for await (const keyValues of batches) {
        const sizeBefore = values.size;
        for (const { key, value, lease, line = 0 } of keyValues) {
          // The sorter is made for the versions of a database's keys. Here, the line and the file
          // take the role of the revision, and the deletion flag marks a key with a lease.
          const sortKey = sortKeyOf(key, fileIndex);
          const hasLease = lease !== 0n;
          sorter.add(
            sortKey,
            0,
            sortKey.length,
            line,
            fileIndex,
            hasLease,
            0,
            value.length,
            values.size,
          );
          values.append(value);
        }
        await values.spillIfNeeded();
        await sorter.spillIfNeeded();
        collector.countBytesRead(values.size - sizeBefore);
      }
      collector.countBytesRead(FILE_BUFFER_BYTES);
    }
    await values.seal();

    // 2. Read the keys in order, and fetch the value of each. A batch ends only before a new key,
    //    because the next file may have the same key.
    let batch: SourceKeyValue[] = [];
    let bytes = 0;
    for await (const histories of sorter.sorted()) {
      for (const history of histories) {
        const { main: line, sub: fileIndex, isDeletion, offset = 0, valueBytes } = history;
        const key = keyOfSortKey(history.key);
        const sourceName = files[fileIndex]!.name;
        if (history.versions > 1) throw repeatedKeyError(locationOf(sourceName, line), key);

        // The lease's ID was not kept. Any number other than 0 says that there is a lease.
        const lease = isDeletion ? 1n : 0n;
        const keyValue = { key, value: values.read(offset, valueBytes), lease, line, sourceName };
        collector.countBytesRead(valueBytes);

        const previous = batch.at(-1);
        if (previous !== undefined && equalBytes(previous.key, key)) {
          batch[batch.length - 1] = chooseKeyValue({ key, a: previous, b: keyValue });
          continue;
        }
        if (batch.length === BATCH_KEYS_MAX || bytes >= BATCH_BYTES_MAX) {
          yield batch;
          batch = [];
          bytes = 0;
        }
        batch.push(keyValue);
        bytes += valueBytes;
      }
    }
    if (batch.length > 0) yield batch;
  } finally {
    await sorter.close();
    await values.close();
  }
}

/**
 * Appends the index of its file to a key, because the sorter would fuse the same key of two files.
 * The keys keep their order: two zero bytes end the key, and a zero byte inside it is followed by 1.
 */
function sortKeyOf(key: Uint8Array, fileIndex: number): Buffer {
  const escaped = key.includes(0) ? replaceBytes(key, "\0", "\0\x01") : key;
  const sortKey = Buffer.allocUnsafe(escaped.length + SORT_SUFFIX_BYTES);
  sortKey.set(escaped);
  sortKey.writeUIntBE(fileIndex, escaped.length, SORT_SUFFIX_BYTES);
  return sortKey;
}

function keyOfSortKey(sortKey: Uint8Array): Uint8Array {
  const escaped = sortKey.slice(0, -SORT_SUFFIX_BYTES);
  return escaped.includes(0) ? replaceBytes(escaped, "\0\x01", "\0") : escaped;
}

/** @param from the bytes to replace, in Latin-1, as is `to` */
function replaceBytes(bytes: Uint8Array, from: string, to: string): Uint8Array {
  return Buffer.from(Buffer.from(bytes).toString("latin1").replaceAll(from, to), "latin1");
}
