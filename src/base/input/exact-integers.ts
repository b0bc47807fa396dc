/**
 * Converts the IDs and revisions that JavaScript programs pass to Walnut. JSON has no `bigint`, so
 * these values often come back as strings or numbers. A value is converted only if it is exact,
 * because a rounded value would name the wrong lease, member or revision.
 */

const INT64_MIN = -(2n ** 63n);
const UINT64_MAX = 2n ** 64n - 1n;

/** Matches the texts that `BigInt` accepts, except the empty text, which `BigInt` takes for 0. */
const INTEGER_TEXT = /^\s*(?:[-+]?\d+|0x[\da-f]+|0o[0-7]+|0b[01]+)\s*$/i;

/**
 * Converts a value to an integer of 64 bits, which may be signed or unsigned.
 *
 * @param what Names the value in the error.
 * @throws TypeError
 */
export function exactBigint(value: unknown, what: string): bigint {
  const integer = typeof value === "bigint" ? value : toBigint(value, what);
  if (integer >= INT64_MIN && integer <= UINT64_MAX) return integer;
  throw new TypeError(`${what} must fit into 64 bits, found ${integer}`);
}

/**
 * Converts a revision, an index or a count to a safe integer.
 *
 * @param what Names the value in the error.
 * @throws TypeError
 */
export function exactNumber(value: unknown, what: string): number {
  if (Number.isSafeInteger(value)) return value as number;
  const integer = Number(exactBigint(value, what));
  if (Number.isSafeInteger(integer)) return integer;
  throw new TypeError(`${what} must be below 2^53, found ${String(value)}`);
}

function toBigint(value: unknown, what: string): bigint {
  if (typeof value === "number") {
    if (Number.isSafeInteger(value)) return BigInt(value);
    const advice = Number.isInteger(value) ? ", which may have lost digits: store it as text" : "";
    throw new TypeError(`${what} must be an exact integer, found the number ${value}${advice}`);
  }

  // The objects of number libraries, such as `Long`, give their digits through `toString`.
  const mayHaveDigits =
    typeof value === "string" || (typeof value === "object" && !Array.isArray(value));
  const text = mayHaveDigits
    ? (value as { toString?: () => string } | null)?.toString?.()
    : undefined;
  if (text !== undefined && INTEGER_TEXT.test(text)) return BigInt(text);
  throw new TypeError(
    `${what} must be an integer, or its digits as text (with 0x if hexadecimal), found ${describeValue(value)}`,
  );
}

function describeValue(value: unknown): string {
  if (typeof value === "string") return JSON.stringify(value.slice(0, 50));
  return value === null ? "null" : typeof value;
}
