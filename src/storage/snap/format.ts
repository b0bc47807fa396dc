/**
 * The names of snapshot files, and the bytes of a `.snap` file (docs/internals/formats/snap.md).
 *
 * A `.snap` file is an envelope of two protobuf fields: a checksum, and an encoded raft snapshot.
 * The checksum covers the snapshot, but not the envelope around it. So the decoder also encodes the
 * envelope again, and requires the same bytes. That way it rejects every flipped bit and every
 * truncation with an error code.
 */
import { checkBytes, concatBytes, equalBytes } from "../../base/binary/bytes.ts";
import { WireError } from "../../base/binary/wire.ts";
import { crc32c } from "../../base/binary/crc32c.ts";
import { hexText } from "../../base/binary/text.ts";
import { describeError, invariant } from "../../base/errors.ts";
import { decodeSnapshot, encodeSnapshot, type Snapshot } from "../../base/proto/raft.ts";
import {
  decodeSnapshotEnvelope,
  encodeEnvelopeHead,
  type SnapshotEnvelope,
} from "../../base/proto/wal.ts";
import { SnapshotError } from "./errors.ts";

/** The name of a `.snap` file, with the term and the index that the name contains. */
export interface SnapshotName {
  readonly name: string;
  readonly term: number;
  readonly index: number;
}

/** Returns the name of a `.snap` file, `%016x-%016x.snap`. Sorting such names sorts them by age. */
export function snapshotName(term: number, index: number): string {
  return `${hexText(term, 16)}-${hexText(index, 16)}.snap`;
}

/** Parses the name of a `.snap` file. Returns undefined for any other name. */
export function parseSnapshotName(name: string): SnapshotName | undefined {
  const match = /^([0-9a-f]{16})-([0-9a-f]{16})\.snap$/.exec(name);
  if (match === null) return undefined;

  const term = parseInt(match[1]!, 16);
  const index = parseInt(match[2]!, 16);
  if (!Number.isSafeInteger(term) || !Number.isSafeInteger(index)) return undefined;
  return { name, term, index };
}

/** Returns the name, `%016x.snap.db`, of a database that a leader has sent with a snapshot. */
export function databaseName(index: number): string {
  return `${hexText(index, 16)}.snap.db`;
}

/** Returns the index in the name of a `.snap.db` file, or undefined for any other name. */
export function parseDatabaseName(name: string): number | undefined {
  const match = /^([0-9a-f]{16})\.snap\.db$/.exec(name);
  if (match === null) return undefined;

  const index = parseInt(match[1]!, 16);
  return Number.isSafeInteger(index) ? index : undefined;
}

/** Returns the bytes of a `.snap` file. */
export function encodeSnapshotFile(snapshot: Snapshot): Uint8Array {
  return concatBytes(encodeSnapshotFileParts(snapshot));
}

/** Returns the bytes of a `.snap` file in consecutive parts, which saves a copy of the snapshot. */
export function encodeSnapshotFileParts(snapshot: Snapshot): Uint8Array[] {
  checkBytes(snapshot.data, "the data of a snapshot");
  const data = encodeSnapshot(snapshot);
  return [encodeEnvelopeHead({ crc: crc32c(0, data), data }), data];
}

/**
 * Decodes a complete `.snap` file.
 *
 * @param path the file's path, which is only used in errors
 * @throws SnapshotError `SNAP_EMPTY`, `SNAP_MALFORMED` or `SNAP_CRC_MISMATCH`
 */
export function decodeSnapshotFile(bytes: Uint8Array, path: string): Snapshot {
  const envelope = decodeEnvelope(bytes, path);
  const snapshotOffset = bytes.length - envelope.data.length;

  const computedCrc = crc32c(0, envelope.data);
  // The stored checksum follows the tag of its field, so the error locates it at offset 1.
  if (computedCrc !== envelope.crc) {
    throw new SnapshotError(
      "SNAP_CRC_MISMATCH",
      `${path}: bytes [${snapshotOffset}, ${bytes.length}) have the checksum ` +
        `${hexText(computedCrc, 8)}, expected ${hexText(envelope.crc, 8)} (offset 1)`,
    );
  }

  try {
    return decodeSnapshot(envelope.data);
  } catch (error) {
    throw malformedError(path, snapshotOffset, "the snapshot inside cannot be read", error);
  }
}

/** Decodes the envelope, and checks that it has exactly the bytes that a writer produces. */
function decodeEnvelope(bytes: Uint8Array, path: string): SnapshotEnvelope {
  if (bytes.length === 0) {
    throw new SnapshotError("SNAP_EMPTY", `${path}: the file has no bytes (offset 0)`);
  }

  let envelope: SnapshotEnvelope;
  try {
    envelope = decodeSnapshotEnvelope(bytes);
  } catch (error) {
    throw malformedError(path, 0, "the envelope cannot be read", error);
  }

  // As in etcd, a checksum of 0 counts as missing, because an absent field also decodes as 0.
  if (envelope.data.length === 0 || envelope.crc === 0) {
    const missingField = envelope.crc === 0 ? "checksum" : "snapshot";
    throw new SnapshotError(
      "SNAP_EMPTY",
      `${path}: there is no ${missingField} in its ${bytes.length} bytes (offset 0)`,
    );
  }

  // Protobuf accepts repeated, reordered and unknown fields. Here they mean that bytes have
  // changed.
  const head = bytes.subarray(0, bytes.length - envelope.data.length);
  if (!equalBytes(encodeEnvelopeHead(envelope), head)) {
    throw malformedError(path, 0, "the envelope is not valid");
  }
  return envelope;
}

/**
 * Creates a `SNAP_MALFORMED` error.
 *
 * @param cause what a decoder has thrown. Anything but a `WireError` is a bug in Walnut, and fails
 *   an invariant.
 */
function malformedError(
  path: string,
  offset: number,
  problem: string,
  cause?: unknown,
): SnapshotError {
  const detail = `${path}: at offset ${offset} ${problem}`;
  if (cause === undefined) return new SnapshotError("SNAP_MALFORMED", detail);

  invariant(cause instanceof WireError, () => `${path}: ${describeError(cause)}`);
  return new SnapshotError("SNAP_MALFORMED", `${detail} (${cause.message})`, { cause });
}
