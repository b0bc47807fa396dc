/**
 * HTTP/2 frames as bytes (RFC 9113, sections 4 and 6): types, flags, settings, error codes, and the
 * frame header.
 *
 *     +-----------------------------------------------+
 *     |                 Length (24)                   |
 *     +---------------+---------------+---------------+
 *     |   Type (8)    |   Flags (8)   |
 *     +-+-------------+---------------+-------------------------------+
 *     |R|                 Stream Identifier (31)                      |
 *     +=+=============================================================+
 *     |                   Frame Payload (0...)                      ...
 *     +---------------------------------------------------------------+
 */

/** The first bytes from a client (section 3.4). */
export const PREFACE: Uint8Array = Uint8Array.from(
  "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n",
  (character) => character.charCodeAt(0),
);

/** Size of a frame header. */
export const FRAME_HEADER_BYTES = 9;

/** The types of frames (section 6). */
export const FrameType = {
  data: 0,
  headers: 1,
  priority: 2,
  rstStream: 3,
  settings: 4,
  pushPromise: 5,
  ping: 6,
  goaway: 7,
  windowUpdate: 8,
  continuation: 9,
} as const;

/** The flags of frames. `ack` is for SETTINGS and PING, the rest for DATA, HEADERS and CONTINUATION. */
export const Flag = {
  none: 0,
  ack: 0x1,
  endStream: 0x1,
  endHeaders: 0x4,
  padded: 0x8,
  priority: 0x20,
} as const;

/** The settings that each side can send (section 6.5.2). */
export const SettingId = {
  headerTableSize: 1,
  enablePush: 2,
  maxConcurrentStreams: 3,
  initialWindowSize: 4,
  maxFrameSize: 5,
  maxHeaderListSize: 6,
} as const;

/** Reasons to end a stream or the connection (section 7). */
export const ErrorCode = {
  noError: 0,
  protocolError: 1,
  internalError: 2,
  flowControlError: 3,
  settingsTimeout: 4,
  streamClosed: 5,
  frameSizeError: 6,
  refusedStream: 7,
  cancel: 8,
  compressionError: 9,
  connectError: 10,
  enhanceYourCalm: 11,
  inadequateSecurity: 12,
  http11Required: 13,
} as const;
export type ErrorCode = (typeof ErrorCode)[keyof typeof ErrorCode];

/** Flow-control window of each side before SETTINGS (section 6.5.2). */
export const DEFAULT_WINDOW_BYTES = 65_535;
/** Largest frame payload that each side may send before SETTINGS allow more (section 6.5.2). */
export const DEFAULT_FRAME_BYTES_MAX = 16_384;
/** Largest frame payload that SETTINGS can allow. */
export const FRAME_BYTES_MAX = 0xff_ffff;
/** Size of the HPACK table before SETTINGS (section 6.5.2). */
export const DEFAULT_HEADER_TABLE_BYTES = 4_096;
/** Largest flow-control window (section 6.9.1). */
export const WINDOW_BYTES_MAX = 0x7fff_ffff;
/** Largest stream identifier (section 5.1.1). */
export const STREAM_ID_MAX = 0x7fff_ffff;

/** Writes a frame header at offset `at`. `length` is the size of the frame's payload. */
export function writeFrameHeader(
  buffer: Uint8Array,
  at: number,
  length: number,
  type: number,
  flags: number,
  streamId: number,
): void {
  buffer[at] = length >>> 16;
  buffer[at + 1] = length >>> 8;
  buffer[at + 2] = length;
  buffer[at + 3] = type;
  buffer[at + 4] = flags;
  buffer[at + 5] = (streamId >>> 24) & 0x7f;
  buffer[at + 6] = streamId >>> 16;
  buffer[at + 7] = streamId >>> 8;
  buffer[at + 8] = streamId;
}

/** Returns the size of the payload of the frame at offset `at`. */
export function frameLengthAt(bytes: Uint8Array, at: number): number {
  return (bytes[at]! << 16) | (bytes[at + 1]! << 8) | bytes[at + 2]!;
}

/** Reads 31 bits, big-endian; the reserved bit before them is ignored. */
export function uint31At(bytes: Uint8Array, at: number): number {
  return (
    ((bytes[at]! & 0x7f) << 24) | (bytes[at + 1]! << 16) | (bytes[at + 2]! << 8) | bytes[at + 3]!
  );
}
