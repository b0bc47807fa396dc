/** Checks what a server says about itself: its settings, or that it is no HTTP/2 server at all. */
import type { Http2Fault } from "./connection.js";
import { DEFAULT_FRAME_BYTES_MAX, ErrorCode, FRAME_BYTES_MAX, SettingId, WINDOW_BYTES_MAX } from "./frames.js";

/** Why a setting is invalid (section 6.5.2); undefined if it is valid or unknown. */
export function settingFlaw(id: number, value: number): Http2Fault | undefined {
  if (id === SettingId.enablePush && value !== 0) {
    return { code: ErrorCode.protocolError, text: `SETTINGS_ENABLE_PUSH of ${value}` };
  }
  if (id === SettingId.initialWindowSize && value > WINDOW_BYTES_MAX) {
    return { code: ErrorCode.flowControlError, text: `a window larger than ${WINDOW_BYTES_MAX} bytes` };
  }
  if (id === SettingId.maxFrameSize && (value < DEFAULT_FRAME_BYTES_MAX || value > FRAME_BYTES_MAX)) {
    return { code: ErrorCode.protocolError, text: `SETTINGS_MAX_FRAME_SIZE of ${value}` };
  }
  return undefined;
}

/** First byte of the answer of a TLS server. */
const TLS_ALERT = 0x15;

/** What answers when the first bytes, at `at`, are no HTTP/2 frame. */
export function describeStranger(bytes: Uint8Array, at: number): string {
  const start = String.fromCharCode(...bytes.subarray(at, at + 5));
  if (bytes[at] === TLS_ALERT && bytes[at + 1] === 3) return "the server needs TLS";
  if (start === "HTTP/") return "the server speaks HTTP/1.1 only, or needs TLS";
  return "the server does not speak HTTP/2";
}
