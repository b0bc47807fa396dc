/**
 * The rules of RFC 9113 that a frame must obey whatever the state of its stream is: its size, its
 * padding, and whether it belongs to a stream or to the connection. Clients and servers share these
 * checks. Each violation ends the connection.
 */
import {
  DEFAULT_FRAME_BYTES_MAX,
  ErrorCode,
  Flag,
  FRAME_BYTES_MAX,
  FRAME_HEADER_BYTES,
  FrameType,
  SettingId,
  uint31At,
  WINDOW_BYTES_MAX,
} from "./frames.ts";
import { GOAWAY_FIXED_BYTES, SETTING_BYTES } from "./payloads.ts";

/** The reason for the end of a connection. */
export interface Http2Fault {
  readonly code: ErrorCode;
  readonly text: string;
}

/** The size of a priority, in a PRIORITY or HEADERS frame. */
const PRIORITY_BYTES = 5;

/** The error text for a flow-control window above the protocol's maximum. */
export const WINDOW_TOO_LARGE = `a window larger than ${WINDOW_BYTES_MAX} bytes`;

const protocolError = (text: string): Http2Fault => ({ code: ErrorCode.protocolError, text });
const sizeError = (text: string): Http2Fault => ({ code: ErrorCode.frameSizeError, text });

/**
 * Returns why the complete frame at `at` is invalid, or undefined if it is valid. The reader of a
 * valid frame can rely on its length and its padding.
 *
 * @param length the size of the frame's payload
 * @param blockStreamId the stream whose field block awaits a CONTINUATION frame, or 0
 * @param hasSettings whether the other side's SETTINGS have arrived
 */
export function findFrameFault(
  bytes: Uint8Array,
  at: number,
  length: number,
  blockStreamId: number,
  hasSettings: boolean,
): Http2Fault | undefined {
  const type = bytes[at + 3]!;
  const flags = bytes[at + 4]!;
  const streamId = uint31At(bytes, at + 5);

  if (blockStreamId !== 0) {
    const continuesBlock = type === FrameType.continuation && streamId === blockStreamId;
    if (!continuesBlock) return protocolError("another frame within a field block");
  }
  if (!hasSettings) {
    const isSettings = type === FrameType.settings && (flags & Flag.ack) === 0;
    if (!isSettings) return protocolError("the first frame must be SETTINGS");
  }

  if (type === FrameType.headers || type === FrameType.data) {
    return findContentFrameFault(type, flags, streamId, bytes, at + FRAME_HEADER_BYTES, length);
  }
  if (type === FrameType.continuation && blockStreamId === 0) {
    return protocolError("CONTINUATION without a field block");
  }
  return findControlFrameFault(type, flags, streamId, length);
}

/** Checks a DATA or HEADERS frame. */
function findContentFrameFault(
  type: number,
  flags: number,
  streamId: number,
  bytes: Uint8Array,
  payloadStart: number,
  length: number,
): Http2Fault | undefined {
  const name = type === FrameType.data ? "DATA" : "HEADERS";
  if (streamId === 0) return protocolError(`${name} on stream 0`);

  // The usual frame has neither padding nor a priority.
  const leading = leadingBytes(type, flags);
  if (leading === 0) return undefined;

  if (length === 0 && (flags & Flag.padded) !== 0) {
    return sizeError(`${name} without a padding length`);
  }
  if (length < leading) return sizeError("HEADERS too short for its priority");
  if (leading + paddingBytes(flags, bytes, payloadStart) > length) {
    return protocolError("padding exceeds the frame");
  }
  return undefined;
}

/** Checks a frame of any other type. A frame of an unknown type is always valid. */
function findControlFrameFault(
  type: number,
  flags: number,
  streamId: number,
  length: number,
): Http2Fault | undefined {
  switch (type) {
    case FrameType.windowUpdate:
      if (length !== 4) return sizeError(`WINDOW_UPDATE of ${length} bytes`);
      return undefined;

    case FrameType.rstStream:
      if (length !== 4) return sizeError(`RST_STREAM of ${length} bytes`);
      if (streamId === 0) return protocolError("RST_STREAM on stream 0");
      return undefined;

    case FrameType.ping:
      if (streamId !== 0) return protocolError("PING on a stream");
      if (length !== 8) return sizeError(`PING of ${length} bytes`);
      return undefined;

    case FrameType.settings:
      if (streamId !== 0) return protocolError("SETTINGS on a stream");
      if ((flags & Flag.ack) !== 0 && length > 0) {
        return sizeError("an acknowledgement of SETTINGS with a payload");
      }
      if (length % SETTING_BYTES !== 0) return sizeError(`SETTINGS of ${length} bytes`);
      return undefined;

    case FrameType.priority:
      if (streamId === 0) return protocolError("PRIORITY on stream 0");
      if (length !== PRIORITY_BYTES) return sizeError(`PRIORITY of ${length} bytes`);
      return undefined;

    case FrameType.goaway:
      if (streamId !== 0) return protocolError("GOAWAY on a stream");
      if (length < GOAWAY_FIXED_BYTES) return sizeError(`GOAWAY of ${length} bytes`);
      return undefined;

    default:
      return undefined;
  }
}

/**
 * Returns the number of bytes before the content in the payload of a DATA or HEADERS frame. They
 * hold the length of the padding and the priority, if the flags announce them.
 */
export function leadingBytes(type: number, flags: number): number {
  const hasPriority = type === FrameType.headers && (flags & Flag.priority) !== 0;
  const isPadded = (flags & Flag.padded) !== 0;
  return (hasPriority ? PRIORITY_BYTES : 0) + (isPadded ? 1 : 0);
}

/** Returns the number of bytes after the content in the payload of a DATA or HEADERS frame. */
export function paddingBytes(flags: number, bytes: Uint8Array, payloadStart: number): number {
  return (flags & Flag.padded) === 0 ? 0 : bytes[payloadStart]!;
}

/** Returns why a setting is invalid (section 6.5.2), or undefined if it is valid or unknown. */
export function findSettingFault(
  sentBy: "client" | "server",
  id: number,
  value: number,
): Http2Fault | undefined {
  switch (id) {
    case SettingId.enablePush: {
      // Only a client may enable server push.
      const valueMax = sentBy === "client" ? 1 : 0;
      if (value > valueMax) return protocolError(`SETTINGS_ENABLE_PUSH of ${value}`);
      return undefined;
    }

    case SettingId.initialWindowSize:
      if (value <= WINDOW_BYTES_MAX) return undefined;
      return { code: ErrorCode.flowControlError, text: WINDOW_TOO_LARGE };

    case SettingId.maxFrameSize:
      if (value >= DEFAULT_FRAME_BYTES_MAX && value <= FRAME_BYTES_MAX) return undefined;
      return protocolError(`SETTINGS_MAX_FRAME_SIZE of ${value}`);

    default:
      return undefined;
  }
}
