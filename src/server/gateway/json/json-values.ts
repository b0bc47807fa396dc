/**
 * Parses the integers and the bytes in a request's JSON. It accepts exactly what Go's `protojson`
 * accepts, with all its oddities, so that a request that works with etcd also works here.
 */

/**
 * The most digits that a number may have once its exponent is applied, so that `1e999999999` is
 * never written out. The largest 64-bit integer has 20 digits.
 */
const DIGITS_MAX = 21;

/**
 * Parses a JSON number whose value is an integer, including `1.0` and `1e3`. Returns undefined if
 * the value is no integer, or far exceeds 64 bits. An empty exponent, as in `1e`, counts as 0. An
 * exponent that has only a sign is invalid.
 */
export function integerFromNumber(text: string): bigint | undefined {
  if (/^-?\d{1,20}$/.test(text)) return BigInt(text);

  const parts = /^(-?)(\d+)(?:\.(\d+))?(?:[eE]([+-]?\d*))?$/.exec(text);
  if (parts === null) return undefined;
  const [, sign = "", whole = "", fraction = "", exponent = "0"] = parts;
  if (exponent === "+" || exponent === "-") return undefined;

  // Reduce the number to its significant digits, and the count of zeros after them.
  const digits = `${whole}${fraction}`.replace(/^0+/, "");
  if (digits === "") return 0n;
  // The lookbehind keeps the search linear.
  const significant = digits.replace(/(?<!0)0+$/, "");
  const zeroCount = digits.length - significant.length - fraction.length + Number(exponent);

  const hasFraction = zeroCount < 0;
  if (hasFraction || significant.length + zeroCount > DIGITS_MAX) return undefined;
  return BigInt(`${sign}${significant}${"0".repeat(zeroCount)}`);
}

/** Matches a number at the start of a text, if no character follows that could be a part of it. */
const LEADING_NUMBER = /^-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE](?=[^])(?:[+-](?=[^]))?\d*)?(?![-+.\w])/;

/**
 * Parses an integer that is given as a JSON string. Returns undefined if it is invalid, or if the
 * string begins or ends with whitespace.
 *
 * As in Go, text after the number is ignored if it begins with a delimiter, such as a space or a
 * comma. Before such text, an exponent needs no digits, so `1e,` is 1.
 */
export function integerFromString(text: string): bigint | undefined {
  if (text.trim() !== text) return undefined;
  const numberText = LEADING_NUMBER.exec(text)?.[0];
  return numberText === undefined ? undefined : integerFromNumber(numberText);
}

/**
 * Decodes base64 in the standard or the URL-safe alphabet, but not a mix of both. Returns undefined
 * if the text is invalid.
 *
 * A text whose length is a multiple of four is read as padded base64, and any other text must have
 * no padding. Line breaks count for that length, but are ignored apart from that.
 */
export function bytesFromBase64Text(text: string): Uint8Array | undefined {
  const isPadded = text.length % 4 === 0;
  const withoutLineBreaks = text.replaceAll(/[\r\n]/g, "");
  const digits = isPadded ? withoutLineBreaks.replace(/={1,2}$/, "") : withoutLineBreaks;

  const hasWrongPadding = isPadded && withoutLineBreaks.length % 4 !== 0;
  // The last group needs two digits for one byte.
  const hasLoneDigit = digits.length % 4 === 1;
  if (hasWrongPadding || hasLoneDigit) return undefined;

  const isUrlSafe = /[-_]/.test(text);
  const invalidDigit = isUrlSafe ? /[^A-Za-z0-9_-]/ : /[^A-Za-z0-9+/]/;
  if (invalidDigit.test(digits)) return undefined;
  return Buffer.from(digits, "base64");
}

/**
 * How many digits of base64 are decoded at a time, so that a large value never becomes one string.
 * It must be a multiple of four.
 */
const PIECE_DIGITS = 65_536;

/**
 * Decodes `[start, end)` of a text, if that is base64 exactly as standard encoders write it. This
 * is the fast path. If it returns undefined, `bytesFromBase64Text` may still accept the value.
 */
export function bytesFromPlainBase64(
  text: Buffer,
  start: number,
  end: number,
): Uint8Array | undefined {
  const bytes = Buffer.allocUnsafe(Math.ceil((end - start) / 4) * 3);
  let length = 0;
  for (let at = start; at < end; at += PIECE_DIGITS) {
    const digits = text.toString("latin1", at, Math.min(end, at + PIECE_DIGITS));
    // Only the last piece may have padding.
    const followsPadding = length % 3 !== 0;
    if (followsPadding) return undefined;

    // Node's decoder skips invalid characters. Encoding the result again detects them.
    const pieceStart = length;
    length += bytes.write(digits, pieceStart, "base64");
    if (bytes.toString("base64", pieceStart, length) !== digits) return undefined;
  }
  return bytes.subarray(0, length);
}
