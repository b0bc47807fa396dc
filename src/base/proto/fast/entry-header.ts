/**
 * Encodes and decodes the header of a request in a log entry, for the fast codecs of puts and
 * transactions.
 *
 * The header is field 100 of `InternalRaftRequest`, so it comes last in the entry of a put or a
 * transaction. It has the request's `ID` (field 1). With authentication, it also has the `username`
 * (2) and the `auth_revision` (3) of the caller. Without, it may have a `certificate_name` (1000).
 * Applying an entry never needs that name, so the decoders here skip it.
 */
import type { RequestId } from "../request-id.ts";
import {
  requestIdSize,
  varintEnd,
  varintSize,
  readWholeRequestId,
  writeRequestId,
  writeVarint,
} from "./varint.ts";

/** The tag of field 100 has two bytes. */
const TAG_HEADER_LOW = 0xa2;
const TAG_HEADER_HIGH = 0x06;
const TAG_ID = 0x08;
const TAG_USERNAME = 0x12;
const TAG_REVISION = 0x18;
const TAG_CERTIFICATE_LOW = 0xc2;
const TAG_CERTIFICATE_HIGH = 0x3e;

/** The size of the header's tag and length. */
const PREFIX_BYTES = 3;

/**
 * The header's length must fit into one byte. A name of this size leaves enough space for the ID
 * and the revision.
 */
const USERNAME_BYTES_MAX = 64;

/** The user who sent a request. */
export interface EntryCaller {
  readonly username: string;
  /** The auth revision at which the user was authenticated. */
  readonly revision: number;
}

/** Who has sent a request: a user, or else the name in the client's certificate. */
export type EntrySender = EntryCaller | string;

/** Returns the bytes that a certificate's name of this size takes in a header. */
export function certificateFieldSize(nameBytes: number): number {
  return 2 + varintSize(nameBytes) + nameBytes;
}

/**
 * Whether this codec supports the name of a user or a certificate. Any other name needs the
 * generated codec.
 */
export function isShortAsciiName(username: string): boolean {
  if (username.length === 0 || username.length > USERNAME_BYTES_MAX) return false;
  for (let i = 0; i < username.length; i++) {
    if (username.charCodeAt(i) > 0x7f) return false;
  }
  return true;
}

/**
 * Returns the size of the header, including its tag and length. The sender's name must pass
 * `isShortAsciiName`.
 */
export function entryHeaderSize(id: RequestId, sender?: EntrySender): number {
  const idBytes = isZero(id) ? 0 : 1 + requestIdSize(id);
  if (sender === undefined) return PREFIX_BYTES + idBytes;
  if (typeof sender === "string") {
    return PREFIX_BYTES + idBytes + certificateFieldSize(sender.length);
  }
  const usernameBytes = 2 + sender.username.length;
  const revisionBytes = sender.revision === 0 ? 0 : 1 + varintSize(sender.revision);
  return PREFIX_BYTES + idBytes + usernameBytes + revisionBytes;
}

/** Writes the header at `start`, as the last field of the entry. */
export function writeEntryHeader(
  data: Uint8Array,
  start: number,
  id: RequestId,
  sender?: EntrySender,
): void {
  data[start] = TAG_HEADER_LOW;
  data[start + 1] = TAG_HEADER_HIGH;
  data[start + 2] = entryHeaderSize(id, sender) - PREFIX_BYTES;
  let offset = start + PREFIX_BYTES;
  if (!isZero(id)) {
    data[offset] = TAG_ID;
    offset = writeRequestId(data, offset + 1, id);
  }
  if (typeof sender === "string") {
    data[offset] = TAG_CERTIFICATE_LOW;
    data[offset + 1] = TAG_CERTIFICATE_HIGH;
    writeName(data, offset + 2, sender);
  } else if (sender !== undefined) {
    writeCaller(data, offset, sender);
  }
}

/** Writes a name with its length, and returns the offset after it. */
function writeName(data: Uint8Array, start: number, name: string): number {
  data[start] = name.length;
  let offset = start + 1;
  for (let i = 0; i < name.length; i++) data[offset++] = name.charCodeAt(i);
  return offset;
}

function writeCaller(data: Uint8Array, start: number, { username, revision }: EntryCaller): void {
  data[start] = TAG_USERNAME;
  const offset = writeName(data, start + 1, username);
  if (revision === 0) return;
  data[offset] = TAG_REVISION;
  writeVarint(data, offset + 1, revision);
}

/**
 * Reads the ID from a header that has no user, begins at `start`, and ends with the entry. Returns
 * undefined for any other bytes.
 */
export function readEntryHeader(data: Uint8Array, start: number): RequestId | undefined {
  if (!isHeaderWithId(data, start)) return undefined;
  const idStart = start + PREFIX_BYTES + 1;
  const idEnd = varintEnd(data, idStart, data.length);
  if (idEnd !== data.length && !endsWithCertificateName(data, idEnd)) return undefined;
  return readWholeRequestId(data, idStart, idEnd);
}

/** Whether the rest of an entry, from `start` on, is a short `certificate_name`. */
function endsWithCertificateName(data: Uint8Array, start: number): boolean {
  if (data[start] !== TAG_CERTIFICATE_LOW || data[start + 1] !== TAG_CERTIFICATE_HIGH) return false;
  const nameBytes = data[start + 2]!;
  return nameBytes <= USERNAME_BYTES_MAX && start + certificateFieldSize(nameBytes) === data.length;
}

/** Like `readEntryHeader`, for a header that also has a user. */
export function readCallerHeader(
  data: Uint8Array,
  start: number,
): { readonly id: RequestId; readonly caller: EntryCaller } | undefined {
  const hasOneByteLength = data[start + 2]! < 0x80;
  if (!hasOneByteLength || !isHeaderWithId(data, start)) return undefined;

  const idStart = start + PREFIX_BYTES + 1;
  const idEnd = varintEnd(data, idStart, data.length);
  const id = readWholeRequestId(data, idStart, idEnd);
  if (id === undefined || data[idEnd] !== TAG_USERNAME) return undefined;

  const nameEnd = idEnd + 2 + data[idEnd + 1]!;
  const username = readName(data, idEnd + 2, nameEnd);
  if (username === undefined) return undefined;
  if (nameEnd === data.length) return { id, caller: { username, revision: 0 } };

  if (data[nameEnd] !== TAG_REVISION) return undefined;
  const halves = readWholeRequestId(data, nameEnd + 1, data.length);
  // Encoders do not write a revision of 0, and this codec supports no revision from 2^53 on.
  if (halves === undefined || isZero(halves) || halves.high >>> 0 >= 0x20_0000) return undefined;
  const revision = (halves.high >>> 0) * 2 ** 32 + (halves.low >>> 0);
  return { id, caller: { username, revision } };
}

/** Whether the rest of an entry, from `start` on, is a header whose first field is the ID. */
function isHeaderWithId(data: Uint8Array, start: number): boolean {
  if (data[start] !== TAG_HEADER_LOW || data[start + 1] !== TAG_HEADER_HIGH) return false;
  const end = start + PREFIX_BYTES + data[start + 2]!;
  return end === data.length && data[start + PREFIX_BYTES] === TAG_ID;
}

/**
 * Reads a user name. Returns undefined if the name is cut off, or would not pass
 * `isShortAsciiName`.
 */
function readName(data: Uint8Array, start: number, end: number): string | undefined {
  if (end === start || end - start > USERNAME_BYTES_MAX || end > data.length) return undefined;
  let name = "";
  for (let offset = start; offset < end; offset++) {
    const byte = data[offset]!;
    if (byte > 0x7f) return undefined;
    name += String.fromCharCode(byte);
  }
  return name;
}

function isZero({ high, low }: RequestId): boolean {
  return high === 0 && low === 0;
}
