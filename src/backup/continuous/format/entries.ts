/**
 * The payload of a frame (`frame.ts`), before it is compressed and encrypted. Numbers are
 * big-endian.
 *
 * | bytes | content                      |
 * | ----- | ---------------------------- |
 * | 32    | the timeline's ID, as text   |
 * | 8     | the index of the first entry |
 *
 * These two fields bind the payload to the frame's header. For each entry there follow:
 *
 * | bytes | content              |
 * | ----- | -------------------- |
 * | 1     | its type             |
 * | 8     | its term             |
 * | 4     | the size of its data |
 * |       | its data             |
 */
import {
  readUint32BE,
  readUint64BE,
  writeUint32BE,
  writeUint64BE,
} from "../../../base/binary/bytes.ts";
import { WireError } from "../../../base/binary/wire.ts";
import { bytesFromLatin1, hexText, latin1FromBytes } from "../../../base/binary/text.ts";
import { decodeRaftRequest } from "../../../base/proto/raft-request.ts";
import { decodeConfChange, EntryType, type Entry } from "../../../base/proto/raft.ts";
import { damaged } from "./frame.ts";
import type { FrameHeader, RequestMark } from "./records.ts";

const TIMELINE_ID_BYTES = 32;
const PAYLOAD_HEADER_BYTES = TIMELINE_ID_BYTES + 8;

/** The offsets within an entry's header, and that header's size. */
const TERM_OFFSET = 1;
const SIZE_OFFSET = 9;
const ENTRY_HEADER_BYTES = 13;

/** Returns the number of bytes that an entry adds to a payload. */
export const bytesOfEntry = ({ data }: Entry): number => ENTRY_HEADER_BYTES + data.length;

/** Returns the payload for consecutive entries. There must be at least one entry. */
export function encodeEntries(timelineId: string, entries: readonly Entry[]): Uint8Array {
  const size = entries.reduce((total, entry) => total + bytesOfEntry(entry), PAYLOAD_HEADER_BYTES);
  const bytes = new Uint8Array(size);
  bytes.set(bytesFromLatin1(timelineId));
  writeUint64BE(bytes, TIMELINE_ID_BYTES, entries[0]!.index);

  let offset = PAYLOAD_HEADER_BYTES;
  for (const { type, term, data } of entries) {
    bytes[offset] = type;
    writeUint64BE(bytes, offset + TERM_OFFSET, term);
    writeUint32BE(bytes, offset + SIZE_OFFSET, data.length);
    bytes.set(data, offset + ENTRY_HEADER_BYTES);
    offset += ENTRY_HEADER_BYTES + data.length;
  }
  return bytes;
}

/**
 * Returns the entries of a payload, after checking them against the frame's header. Their data are
 * views into `bytes`.
 *
 * @throws BackupError `BACKUP_DAMAGED`, with a clause as its detail
 */
export function decodeEntries(
  { timelineId, first, position }: FrameHeader,
  bytes: Uint8Array,
): Entry[] {
  const belongsToHeader =
    bytes.length >= PAYLOAD_HEADER_BYTES &&
    latin1FromBytes(bytes, 0, TIMELINE_ID_BYTES) === timelineId &&
    readUint64BE(bytes, TIMELINE_ID_BYTES) === first;
  if (!belongsToHeader) throw damaged("its entries belong to another header");

  const entries: Entry[] = [];
  let offset = PAYLOAD_HEADER_BYTES;
  while (offset + ENTRY_HEADER_BYTES <= bytes.length) {
    const type = bytes[offset]!;
    if (type > EntryType.confChangeV2) break;
    const dataStart = offset + ENTRY_HEADER_BYTES;
    const dataEnd = dataStart + readUint32BE(bytes, offset + SIZE_OFFSET);
    entries.push({
      type: type as EntryType,
      term: readUint64BE(bytes, offset + TERM_OFFSET),
      index: first + entries.length,
      data: bytes.subarray(dataStart, dataEnd),
    });
    offset = dataEnd;
  }

  const isComplete = offset === bytes.length && first + entries.length === position.index + 1;
  if (!isComplete) throw damaged(`it does not hold the entries ${first} to ${position.index}`);
  return entries;
}

/** Returns the index and the request ID of the last entry that has such an ID, if there is one. */
export function maybeMarkOf(entries: readonly Entry[]): RequestMark | undefined {
  const lastRequest = entries.findLast((entry) => requestIdOf(entry) !== 0n);
  if (lastRequest === undefined) return undefined;
  return { index: lastRequest.index, request: hexText(requestIdOf(lastRequest)) };
}

/** Returns the ID of the entry's request, or 0 if the entry has none or cannot be decoded. */
function requestIdOf({ type, data }: Entry): bigint {
  if (data.length === 0 || type === EntryType.confChangeV2) return 0n;
  try {
    if (type === EntryType.confChange) return decodeConfChange(data).id;
    // Both kinds of requests have two fields that may carry the ID.
    const decoded = decodeRaftRequest(data);
    if (decoded.kind === "v2") return decoded.id || decoded.request.id;
    return decoded.request.ID || (decoded.request.header?.ID ?? 0n);
  } catch (error) {
    if (error instanceof WireError) return 0n;
    throw error;
  }
}
