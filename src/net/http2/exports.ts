/**
 * HTTP/2 for servers: frames, HPACK and the state of a connection, without I/O. Independent of
 * gRPC. The public exports of `walnut/http2`.
 */
export type { Http2Fault } from "./frame-rules.ts";
export { Http2Connection } from "./connection.ts";
export { FieldBlock, type OutgoingField, OutgoingFields } from "./fields.ts";
export {
  DEFAULT_FRAME_BYTES_MAX,
  DEFAULT_HEADER_TABLE_BYTES,
  DEFAULT_WINDOW_BYTES,
  ErrorCode,
  FRAME_BYTES_MAX,
  FRAME_HEADER_BYTES,
  Flag,
  FrameType,
  PREFACE,
  STREAM_ID_MAX,
  SettingId,
  WINDOW_BYTES_MAX,
  frameLengthAt,
  uint31At,
  writeFrameHeader,
} from "./frames.ts";
export { HpackDecoder, type HpackDecoderLimits, HpackError } from "./hpack-decoder.ts";
export { encodedFieldsBytesMax, HpackEncoder } from "./hpack-encoder.ts";
export { HTTP2_LIMITS, type Http2Limits } from "./limits.ts";
export type { Http2Listener } from "./listener.ts";
export { type BodyInParts, type BodyOnDemand, Http2Stream } from "./stream.ts";
