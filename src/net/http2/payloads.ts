/** The payloads of SETTINGS and GOAWAY frames (RFC 9113, sections 6.5.1 and 6.8). */
import { type ErrorCode, uint31At } from "./frames.ts";

/** The size of one setting: an ID of 16 bits, and a value of 32 bits. */
export const SETTING_BYTES = 6;

/** The size of a GOAWAY payload without its debug data: the last stream ID, and the error code. */
export const GOAWAY_FIXED_BYTES = 8;

/** Encodes the payload of a SETTINGS frame. */
export function settingsPayload(
  settings: readonly (readonly [id: number, value: number])[],
): Uint8Array {
  const payload = new Uint8Array(settings.length * SETTING_BYTES);
  const view = new DataView(payload.buffer);
  for (const [i, [id, value]] of settings.entries()) {
    view.setUint16(i * SETTING_BYTES, id);
    view.setUint32(i * SETTING_BYTES + 2, value);
  }
  return payload;
}

/** Decodes the setting at offset `at`. */
export function settingAt(
  bytes: Uint8Array,
  at: number,
): { readonly id: number; readonly value: number } {
  const id = (bytes[at]! << 8) | bytes[at + 1]!;
  const highestBit = bytes[at + 2]! >= 0x80 ? 0x8000_0000 : 0;
  return { id, value: highestBit + uint31At(bytes, at + 2) };
}

/** Encodes the payload of a GOAWAY frame. `text` becomes its debug data, and must be ASCII. */
export function goawayPayload(lastStreamId: number, code: ErrorCode, text: string): Uint8Array {
  const payload = new Uint8Array(GOAWAY_FIXED_BYTES + text.length);
  const view = new DataView(payload.buffer);
  view.setUint32(0, lastStreamId);
  view.setUint32(4, code);
  for (let i = 0; i < text.length; i++) payload[GOAWAY_FIXED_BYTES + i] = text.charCodeAt(i);
  return payload;
}
