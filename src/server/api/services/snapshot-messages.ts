/**
 * The response stream of `Maintenance.Snapshot`. As in etcd, it has the bytes of `db` in small
 * messages, and then their SHA-256 in a last message.
 *
 * All messages are encoded into one ring buffer. New buffers for gigabytes of data would keep the
 * garbage collector busy, and its pauses grow with the number of keys.
 */
import { createHash } from "node:crypto";
import { invariant } from "../../../base/errors.ts";
import { kibibytes } from "../../../base/units.ts";
import { UNSENT_BYTES_MAX } from "../../../net/grpc/handler.ts";
import { BackgroundPacer } from "../../../base/platform/background-pacer.ts";
import type { Clock } from "../../../base/platform/clock.ts";
import {
  bytesFieldSize,
  varintSize,
  writeBytesField,
  writeVarint,
} from "../../../base/proto/fast/varint.ts";
import type { DatabaseStream } from "../../member/contract.ts";

/**
 * The bytes of `db` in one message. With etcd's 32 KiB, the encoded message is just above 32 KiB,
 * and that costs `etcdctl` a quarter more CPU time.
 */
const BLOB_BYTES = kibibytes(31);
/** The bytes of `db` that are read and hashed at once. That takes less than a millisecond. */
export const SNAPSHOT_CHUNK_BYTES = 16 * BLOB_BYTES;

// The protobuf tags of the fields of `SnapshotResponse`.
const REMAINING_BYTES_TAG = 0x10;
const BLOB_TAG = 0x1a;
const VERSION_TAG = 0x22;

/**
 * Only the hashing of a chunk is timed. The whole work for the chunk, with reading, encoding and
 * sending, takes about this many times as long.
 */
const WORK_PER_HASHING = 4;

/**
 * Yields the encoded messages of a snapshot. It pauses after each chunk, so that it uses only the
 * time that other calls leave free. Later messages overwrite the bytes of earlier messages.
 *
 * @param database may reuse one buffer, because each chunk is used before the next is requested
 * @param version the storage version that each message carries, or the empty string for none
 */
export async function* snapshotMessages(
  database: DatabaseStream,
  version: string,
  clock: Clock,
): AsyncGenerator<Uint8Array> {
  const { totalBytes, chunks, writes } = database;
  const hash = createHash("sha256");
  const ring = new MessageRing(Buffer.from(version));
  const pacer = new BackgroundPacer(clock, { writes });

  let sentBytes = 0;
  for await (const chunk of chunks) {
    const startedAt = clock.now();
    hash.update(chunk);
    const hashingMs = clock.now() - startedAt;

    for (let offset = 0; offset < chunk.length; offset += BLOB_BYTES) {
      const blob = chunk.subarray(offset, offset + BLOB_BYTES);
      sentBytes += blob.length;
      yield ring.encode(blob, totalBytes - sentBytes);
    }

    // Let this event loop iteration end first. The messages are sent in it, and the pacer would
    // take that time for the work of other calls.
    await clock.yield();
    await pacer.pauseAfter(hashingMs * WORK_PER_HASHING);
  }

  invariant(
    sentBytes === totalBytes,
    () => `the snapshot has ${sentBytes} bytes, expected ${totalBytes}`,
  );
  yield ring.encode(hash.digest(), 0);
}

/**
 * Encodes messages one after the other into a ring buffer. The transport holds at most
 * `UNSENT_BYTES_MAX` of the latest messages. The ring is more than twice as large, so it overwrites
 * only messages that have been sent.
 */
class MessageRing {
  readonly #bytes = new Uint8Array(2 * UNSENT_BYTES_MAX + 4 * BLOB_BYTES);
  readonly #version: Uint8Array;
  /** The offset after the latest message. */
  #end = 0;

  constructor(version: Uint8Array) {
    this.#version = version;
  }

  /** Encodes a `SnapshotResponse`, and returns a view of it. Empty fields are left out. */
  encode(blob: Uint8Array, remainingBytes: number): Uint8Array {
    const bytes = this.#bytes;
    const version = this.#version;
    const remainingSize = remainingBytes === 0 ? 0 : 1 + varintSize(remainingBytes);
    const versionSize = version.length === 0 ? 0 : bytesFieldSize(version.length);
    const size = remainingSize + bytesFieldSize(blob.length) + versionSize;

    // A message never wraps around. If it does not fit, it begins at the start of the buffer.
    const start = this.#end + size > bytes.length ? 0 : this.#end;

    let offset = start;
    if (remainingBytes > 0) {
      bytes[offset] = REMAINING_BYTES_TAG;
      offset = writeVarint(bytes, offset + 1, remainingBytes);
    }
    offset = writeBytesField(bytes, offset, BLOB_TAG, blob);
    if (versionSize > 0) offset = writeBytesField(bytes, offset, VERSION_TAG, version);

    this.#end = offset;
    return bytes.subarray(start, offset);
  }
}
