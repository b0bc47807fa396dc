/**
 * Converts what a program passes for a field of a request into the field's type. npm `etcd3`
 * accepts many types, such as text for a number, and these functions accept them, too.
 *
 * These functions differ from `etcd3` for a value that makes no sense for the field. `etcd3` would
 * send a zero or a placeholder. These functions return undefined, and their caller rejects the
 * request.
 */

const INT64_MAX = 2n ** 63n - 1n;
const UINT64_MAX = 2n ** 64n - 1n;

/** Matches a decimal number, and captures its sign and its digits before the point. */
const DECIMAL_NUMBER = /^\s*([-+]?\d+)(?:\.\d*)?\s*$/;

/**
 * Converts a value into a 64-bit integer, and drops a fraction. `NaN` becomes 0, which most fields
 * take as "not set". A `number` beyond the range becomes the nearest integer in the range.
 */
export function integerOf(value: unknown, isUnsigned = false): bigint | number | undefined {
  if (typeof value === "bigint") return value;

  if (typeof value === "number") {
    if (Number.isNaN(value)) return 0;
    const integer = Math.trunc(value);
    if (Number.isSafeInteger(integer)) return integer;
    const max = isUnsigned ? UINT64_MAX : INT64_MAX;
    if (integer > max) return max;
    if (integer < -INT64_MAX) return -INT64_MAX;
    return BigInt(integer);
  }

  // Besides strings, this accepts objects whose text is a number, as in libraries for big numbers.
  const digits = DECIMAL_NUMBER.exec(textOf(value) ?? "")?.[1];
  return digits === undefined ? undefined : BigInt(digits);
}

/**
 * Converts a value into text with its `toString`. A number is accepted, because a password from a
 * YAML file may be a number. A plain object is not accepted.
 */
export function textOf(value: unknown): string | undefined {
  if (value === undefined || value === null) return undefined;
  const text = (value as { toString?: () => string }).toString?.();
  const isPlaceholder = text === "[object Object]" && typeof value !== "string";
  return isPlaceholder ? undefined : text;
}

/**
 * Converts a value into bytes. Text becomes UTF-8. Everything else that `Buffer.from` takes is also
 * accepted, such as an array of bytes or the JSON form of a buffer.
 */
export function bytesOf(value: unknown): Uint8Array | undefined {
  if (value instanceof Uint8Array) return value;
  // `Buffer.from` would silently turn any other item of an array into some byte.
  if (Array.isArray(value) && !value.every(isByte)) return undefined;

  try {
    return Buffer.from(value as string);
  } catch {
    // The caller reports the value, with the name of its field.
    return undefined;
  }
}

function isByte(item: number): boolean {
  return Number.isInteger(item) && item >= 0 && item <= 255;
}
