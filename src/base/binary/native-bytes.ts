/**
 * Node's `Buffer` decodes and compares long byte strings at least ten times as fast as a loop. It does no I/O, so pure modules may use it where it
 * exists. They get the same results without it.
 */
interface NativeBytes {
  from(buffer: ArrayBufferLike, offset: number, length: number): { toString(encoding: "latin1"): string };
  compare(a: Uint8Array, b: Uint8Array): number;
}

declare const Buffer: NativeBytes | undefined;

export const nativeBytes: NativeBytes | undefined = typeof Buffer === "undefined" ? undefined : Buffer;

/** Below this size, a call into `Buffer` costs more than a loop. */
export const NATIVE_BYTES_MIN = 128;
