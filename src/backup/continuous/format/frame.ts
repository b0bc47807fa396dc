/**
 * A frame is the unit in which the backup uploads the log: consecutive entries, normally those of a
 * second. Its header is not encrypted, so frames can be merged, checked and continued without a
 * key. An object below `log/` is one frame, and an object below `merged/` is several frames in a
 * row.
 *
 * | bytes | content                                              |
 * | ----- | ---------------------------------------------------- |
 * | 4     | `WLB1`                                               |
 * | 4     | the size of the header, big-endian                   |
 * | 4     | the size of the payload, big-endian                  |
 * |       | the header, as JSON (`FrameHeader`)                  |
 * |       | the payload (`entries.ts`), compressed and encrypted |
 * | 32    | the SHA-256 of all bytes before it                   |
 */
import {
  concatBytes,
  equalBytes,
  readUint32BE,
  writeUint32BE,
} from "../../../base/binary/bytes.ts";
import { bytesFromLatin1, latin1FromBytes } from "../../../base/binary/text.ts";
import { ENTRIES_BYTES_MAX } from "../../../base/limits.ts";
import type { Digest } from "../../../recovery/restore/snapshot-file.ts";
import { BackupError } from "../../service/errors.ts";
import { decodeFrameHeader, encodeRecord, RECORD_BYTES_MAX, type FrameHeader } from "./records.ts";

/** The prefix of a frame consists of the magic bytes and the two sizes. */
const MAGIC = bytesFromLatin1("WLB1");
const HEADER_SIZE_OFFSET = 4;
const PAYLOAD_SIZE_OFFSET = 8;
const PREFIX_BYTES = 12;

/** The size of a SHA-256. */
export const DIGEST_BYTES = 32;
/**
 * The limit of a payload, packed or unpacked. A writer ends a frame after a few megabytes, so only
 * one huge entry comes near the limit.
 */
export const PAYLOAD_BYTES_MAX = ENTRIES_BYTES_MAX;

/** A frame that was read, and whose SHA-256 matches. */
export interface Frame {
  readonly header: FrameHeader;
  /** The payload, still packed: compressed, and possibly encrypted. */
  readonly payload: Uint8Array;
  /** The whole frame, as it is stored. */
  readonly bytes: Uint8Array;
}

/**
 * Returns the bytes of a frame.
 *
 * @param payload is already packed
 * @param digest a SHA-256 that has had no input yet
 */
export function encodeFrame(header: FrameHeader, payload: Uint8Array, digest: Digest): Uint8Array {
  // These two fields come first, because `splitFramesFrom` searches for their text.
  const { timelineId, sequence, ...otherFields } = header;
  const json = encodeRecord({ timelineId, sequence, ...otherFields });

  const prefix = new Uint8Array(PREFIX_BYTES);
  prefix.set(MAGIC);
  writeUint32BE(prefix, HEADER_SIZE_OFFSET, json.length);
  writeUint32BE(prefix, PAYLOAD_SIZE_OFFSET, payload.length);

  const parts = [prefix, json, payload];
  for (const part of parts) digest.update(part);
  return concatBytes([...parts, digest.digest()]);
}

/**
 * Yields the frames of an object, which arrives as a stream of parts.
 *
 * @throws BackupError `BACKUP_DAMAGED`, with a clause as its detail
 */
export async function* splitFrames(
  parts: AsyncIterable<Uint8Array>,
  sha256: () => Digest,
): AsyncGenerator<Frame> {
  let pendingParts: Uint8Array[] = [];
  let pendingBytes = 0;
  let neededBytes = PREFIX_BYTES;
  for await (const part of parts) {
    pendingParts.push(part);
    pendingBytes += part.length;
    if (pendingBytes < neededBytes) continue;

    let rest = concatBytes(pendingParts);
    neededBytes = bytesNeededFor(rest);
    while (rest.length >= neededBytes) {
      yield decodeFrame(rest.subarray(0, neededBytes), sha256());
      rest = rest.subarray(neededBytes);
      neededBytes = bytesNeededFor(rest);
    }
    pendingParts = [rest];
    pendingBytes = rest.length;
  }

  if (pendingBytes > 0) {
    throw damaged(
      `it is truncated: ${pendingBytes} bytes of a frame are there, of at least ${neededBytes}`,
    );
  }
}

/**
 * Yields the frames of an object like `splitFrames`, but begins with the given frame. That frame is
 * found by the text with which its header begins, so damage in earlier frames does not matter.
 */
export function splitFramesFrom(
  parts: AsyncIterable<Uint8Array>,
  sha256: () => Digest,
  firstFrame: Pick<FrameHeader, "timelineId" | "sequence">,
): AsyncGenerator<Frame> {
  return splitFrames(skipToFrame(parts, firstFrame), sha256);
}

/** Yields the bytes of an object from the prefix of the given frame on. */
async function* skipToFrame(
  parts: AsyncIterable<Uint8Array>,
  { timelineId, sequence }: Pick<FrameHeader, "timelineId" | "sequence">,
): AsyncGenerator<Uint8Array> {
  const headerStart = `${JSON.stringify({ timelineId, sequence }).slice(0, -1)},`;
  let isFound = false;
  // The prefix and that text may straddle two parts, so the end of a part is searched again.
  let overlap: Uint8Array = new Uint8Array(0);

  for await (const part of parts) {
    if (isFound) {
      yield part;
      continue;
    }
    const bytes = concatBytes([overlap, part]);
    const headerOffset = latin1FromBytes(bytes).indexOf(headerStart, PREFIX_BYTES);
    if (headerOffset < 0) {
      overlap = bytes.subarray(-(PREFIX_BYTES + headerStart.length));
    } else {
      isFound = true;
      yield bytes.subarray(headerOffset - PREFIX_BYTES);
    }
  }
  if (!isFound) throw damaged(`it lacks frame ${sequence}`);
}

/**
 * Returns the size of the frame that begins at `start`. While the frame's prefix is incomplete, it
 * returns the size of a prefix.
 */
function bytesNeededFor(start: Uint8Array): number {
  if (start.length < PREFIX_BYTES) return PREFIX_BYTES;

  const headerBytes = readUint32BE(start, HEADER_SIZE_OFFSET);
  const payloadBytes = readUint32BE(start, PAYLOAD_SIZE_OFFSET);
  const hasMagic = equalBytes(start.subarray(0, MAGIC.length), MAGIC);
  const isTooLarge = headerBytes > RECORD_BYTES_MAX || payloadBytes > PAYLOAD_BYTES_MAX;
  if (!hasMagic || isTooLarge) throw damaged("it is not a part of a log");
  return PREFIX_BYTES + headerBytes + payloadBytes + DIGEST_BYTES;
}

function decodeFrame(bytes: Uint8Array, digest: Digest): Frame {
  digest.update(bytes.subarray(0, -DIGEST_BYTES));
  if (!equalBytes(digest.digest(), bytes.subarray(-DIGEST_BYTES))) {
    throw damaged("its SHA-256 does not match");
  }

  const payloadOffset = PREFIX_BYTES + readUint32BE(bytes, HEADER_SIZE_OFFSET);
  const header = decodeFrameHeader(bytes.subarray(PREFIX_BYTES, payloadOffset));
  if (header.plainBytes > PAYLOAD_BYTES_MAX || header.first > header.position.index + 1) {
    throw damaged("its header is out of range");
  }
  return { header, payload: bytes.subarray(payloadOffset, -DIGEST_BYTES), bytes };
}

/**
 * Returns a `BACKUP_DAMAGED` error for code that reads one object and does not know its name. A
 * caller puts the object's URL before the clause.
 */
export function damaged(clause: string): BackupError {
  return new BackupError("BACKUP_DAMAGED", clause);
}
